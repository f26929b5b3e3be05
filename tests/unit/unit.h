/* unit.h: what the unit test programs share. A file of tests registers its suite with UNIT_SUITE(function); main.c runs all of them.
 * A program that must prepare something first has a main.c of its own, which calls unit_run. One thread. */
#pragma once

#include <check.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#define HANGS_MS 60000 /* of one wait, and TIMEOUT_S of each test: against hanging only, for a machine may be slow */

void unit_add(Suite *(*make)(void));
#define UNIT_SUITE(make)                                                                                                                   \
        __attribute__((constructor)) static void make##_register(void) { unit_add(make); }
/* Returns the exit code: 1 also when nothing is registered, so that a program without tests is noticed. */
int unit_run(void);
/* The same for a runner that the caller has filled. Frees it. */
int unit_run_suites(SRunner *runner);

/* Returns `met`. If that is false, reports the running test as skipped because it needs `what`;
 * the test must then return. */
bool unit_needs(bool met, const char *what);

/* `large` in the nightly entries, which set COTERIE_LONG, and else `small`. For amounts only. */
int unit_volume(int small, int large);

/* A suite with one case of these tests. */
Suite *suite_of(const char *name, const TTest *const *tests, size_t n);
/* splitmix64 (Steele, Lea, Flood 2014): the same seed, the same sequence. */
uint64_t next_random(uint64_t *seed);

/* The path of a file below tests/data. The caller does not free it. */
const char *unit_data(const char *name);
