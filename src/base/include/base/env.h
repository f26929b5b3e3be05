/* env.h: clocks and random numbers as an interface, so that the simulator can stand in for them. Implementations: env_system() for
 * programs, the simulator's own for tests. Nothing fails. env_system: any thread. */
#pragma once

#include "base/base.h"

#include <pthread.h>
#include <time.h>

struct env {
        uint64_t (*monotonic_ns)(void *ctx);                                /* as CLOCK_MONOTONIC: stands still while the machine sleeps */
        void (*realtime)(void *ctx, int64_t *ret_sec, uint32_t *ret_nsec); /* since 1970, UTC */
        uint64_t (*random64)(void *ctx);
        void *ctx;
};
const struct env *env_system(void);
void env_random_bytes(void *p, size_t n); /* from the system; n is at most 256 */
static inline uint64_t env_monotonic_ns(const struct env *e) { return e->monotonic_ns(e->ctx); }
static inline uint64_t env_monotonic_ms(const struct env *e) { return env_monotonic_ns(e) / 1000000u; }
static inline uint64_t env_now_ms(void) { return env_monotonic_ms(env_system()); }
static inline double env_seconds(void) { return (double)env_monotonic_ns(env_system()) / 1e9; }
/* A time of CLOCK_MONOTONIC, as timed waits that go by it take it. */
static inline struct timespec env_until(uint64_t ns) {
        return (struct timespec){.tv_sec = (time_t)(ns / 1000000000u), .tv_nsec = (long)(ns % 1000000000u)};
}
void env_cond_init(pthread_cond_t *cond); /* for such waits */
static inline uint64_t env_random64(const struct env *e) { return e->random64(e->ctx); }
