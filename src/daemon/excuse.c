/* excuse.c: see excuse.h.
 *
 * Waiting for the disk is excused without a limit, because another daemon would wait as well.
 * Work cannot be told from an endless loop, so it has an allowance that grows with the tree. */
#include "excuse.h"

#include "base/disk_wait.h"
#include "base/env.h"

#include <sys/resource.h>

#define WORK_MS_PER_MIB 250u
#define WORK_SHARE      100u /* less than a hundredth of the time is no work */
#define CHARGED_SHARE   4u   /* so that a trickle of other work uses the allowance up, too */

static uint64_t clock_us(clockid_t clock) {
        struct timespec t = {0};

        (void)clock_gettime(clock, &t); /* the caller's own clocks exist */
        return ((uint64_t)t.tv_sec * 1000000u) + ((uint64_t)t.tv_nsec / 1000u);
}

struct excuse_sample excuse_sample(void) {
        const uint64_t own_us = clock_us(CLOCK_THREAD_CPUTIME_ID);
        struct rusage usage = {0};

        (void)getrusage(RUSAGE_SELF, &usage); /* cannot fail */
        return (struct excuse_sample){.now_ms = env_now_ms(),
                                      .cpu_ms =
                                              (clock_us(CLOCK_PROCESS_CPUTIME_ID) - own_us) / 1000u,
                                      .disk_ms = disk_wait_total_ms(),
                                      .disk_call_ms = disk_wait_oldest_ms(),
                                      .memory_mib = (uint64_t)usage.ru_maxrss / 1024u};
}

bool excuse_holds(struct excuse *e, struct excuse_sample now, bool engine_runs) {
        const uint64_t passed_ms = now.now_ms - e->last.now_ms;
        const uint64_t cpu_ms = now.cpu_ms - MIN_OF(now.cpu_ms, e->last.cpu_ms);
        const uint64_t disk_ms = now.disk_ms - e->last.disk_ms;

        e->last = now;
        if ((engine_runs ? now.disk_call_ms : disk_ms) > passed_ms / 2)
                return true;
        if (cpu_ms + disk_ms <= passed_ms / WORK_SHARE)
                return false;
        e->spent_ms += MAX_OF(MIN_OF(cpu_ms, passed_ms), passed_ms / CHARGED_SHARE);
        return e->spent_ms <= now.memory_mib * WORK_MS_PER_MIB;
}
