/* env.c: the real clocks and the real random numbers. For programs; pure layers get both inside events. */
#include "base/env.h"
#include <sys/random.h>
#include <unistd.h>

static uint64_t system_monotonic_ns(void *ctx) {
        (void)ctx;
        struct timespec ts;
        int r = clock_gettime(CLOCK_MONOTONIC, &ts);
        POST(r == 0); /* it fails for unknown clocks only */
        return (uint64_t)ts.tv_sec * 1000000000u + (uint64_t)ts.tv_nsec;
}

static void system_realtime(void *ctx, int64_t *ret_sec, uint32_t *ret_nsec) {
        (void)ctx;
        struct timespec ts;
        int r = clock_gettime(CLOCK_REALTIME, &ts);
        POST(r == 0);
        *ret_sec = ts.tv_sec;
        *ret_nsec = (uint32_t)ts.tv_nsec;
}

void env_random_bytes(void *p, size_t n) {
        ssize_t got = TEMP_FAILURE_RETRY(getrandom(p, n, 0));
        POST(got == (ssize_t)n); /* up to 256 bytes come whole */
}

static uint64_t system_random64(void *ctx) {
        (void)ctx;
        uint64_t v;
        env_random_bytes(&v, sizeof(v));
        return v;
}

const struct env *env_system(void) {
        static const struct env system = {
                .monotonic_ns = system_monotonic_ns,
                .realtime = system_realtime,
                .random64 = system_random64,
        };
        return &system;
}

void env_cond_init(pthread_cond_t *cond) {
        pthread_condattr_t attr;
        (void)pthread_condattr_init(&attr); /* none of these can fail with these arguments */
        (void)pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
        (void)pthread_cond_init(cond, &attr);
        (void)pthread_condattr_destroy(&attr);
}
