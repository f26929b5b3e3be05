/* disk_wait.c: see base/disk_wait.h. */
#include "base/disk_wait.h"

#include "base/env.h"

#include <stdatomic.h>

#define SLOTS      128u /* further calls count in the total only */
#define CALLS_BITS 12u
#define CALLS_MASK ((UINT64_C(1) << CALLS_BITS) - 1)

static _Atomic uint64_t began_us[SLOTS]; /* 0: free */
/* The low bits count the calls in progress. The others hold the total in microseconds; the clock is
 * subtracted from it when the first call begins, and added when the last one ends. */
static _Atomic uint64_t busy;
static _Atomic uint64_t reported_ms;
static thread_local bool avoided;

static uint64_t now_us(void) {
        return env_monotonic_ns(env_system()) / 1000u;
}

unsigned disk_wait_begin(void) {
        uint64_t was = atomic_load(&busy), now = 0;
        unsigned slot = 0;

        do
                now = now_us();
        while (!atomic_compare_exchange_weak(&busy, &was,
                                             was + 1 - (was & CALLS_MASK ? 0 : now << CALLS_BITS)));
        while (slot < SLOTS &&
               !atomic_compare_exchange_strong(&began_us[slot], &(uint64_t){0}, now))
                slot++;
        return slot;
}

void disk_wait_end(const unsigned *slot) {
        uint64_t was = atomic_load(&busy);

        if (*slot < SLOTS)
                atomic_store_explicit(&began_us[*slot], 0, memory_order_release);
        while (!atomic_compare_exchange_weak(
                &busy, &was, was - 1 + ((was & CALLS_MASK) == 1 ? now_us() << CALLS_BITS : 0)))
                ;
}

uint64_t disk_wait_oldest_ms(void) {
        const uint64_t now = now_us();
        uint64_t oldest = now;

        for (size_t i = 0; i < SLOTS; i++) {
                const uint64_t began = atomic_load(&began_us[i]);
                if (began != 0)
                        oldest = MIN_OF(oldest, began);
        }
        return (now - oldest) / 1000u;
}

uint64_t disk_wait_total_ms(void) {
        uint64_t word = atomic_load(&busy), was = atomic_load(&reported_ms);

        if (word & CALLS_MASK)
                word += now_us() << CALLS_BITS;
        /* A call that is just ending may have read the clock before an earlier caller did. */
        const uint64_t total = (word >> CALLS_BITS) / 1000u;
        while (was < total && !atomic_compare_exchange_weak(&reported_ms, &was, total))
                ;
        return MAX_OF(was, total);
}

void disk_wait_avoid(bool on) {
        avoided = on;
}

bool disk_wait_is_avoided(void) {
        return avoided;
}
