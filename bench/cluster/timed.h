/* timed.h: the measuring loop of compare.py's clients. One client is one process. */
#pragma once

#include <stddef.h>

struct timed_load {
        void (*prepare)(void); /* before each step, outside its latency; may be NULL */
        bool (*step)(void);    /* false: it failed, and errno says why */
};

/* Prints "ready", waits for a line on standard input, and repeats the step for `seconds`. Then
 * prints one line of JSON: count, began and ended (CLOCK_MONOTONIC seconds), and samples_us, an
 * evenly spaced sample of the latencies. The first failure ends the run. Returns an exit status. */
int timed_run(const struct timed_load *load, double seconds);

/* CLOCK_MONOTONIC in seconds. */
double timed_now(void);

/* Fills the buffer with bytes that do not compress and differ from call to call. */
void timed_fill(void *buffer, size_t size);

/* Parses a number from the command line; exits if it is none, or negative. */
double timed_number(const char *text);
