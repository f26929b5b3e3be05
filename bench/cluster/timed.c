/* timed.c: see timed.h. */
#include "timed.h"

#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define SAMPLES_MAX 8192u

/* Every stride-th latency. When the array is full, every other one is dropped. */
struct samples {
        double us[SAMPLES_MAX];
        size_t n, stride, count;
};

double timed_now(void) {
        struct timespec t;
        (void)clock_gettime(CLOCK_MONOTONIC, &t); /* this clock always exists */
        return (double)t.tv_sec + (double)t.tv_nsec / 1e9;
}

static void samples_add(struct samples *s, double seconds) {
        if (s->count++ % s->stride != 0)
                return;
        if (s->n == SAMPLES_MAX) {
                s->n /= 2;
                s->stride *= 2;
                for (size_t i = 0; i < s->n; i++)
                        s->us[i] = s->us[2 * i];
        }
        s->us[s->n++] = seconds * 1e6;
}

int timed_run(const struct timed_load *load, double seconds) {
        static struct samples samples = {.stride = 1};

        if (puts("ready") == EOF || fflush(stdout) != 0 || getchar() == EOF)
                return 1;
        double began = timed_now(), ended = began;
        do {
                double before = ended;
                if (load->prepare) {
                        load->prepare();
                        before = timed_now();
                }
                if (!load->step()) {
                        perror("an operation failed");
                        return 1;
                }
                ended = timed_now();
                samples_add(&samples, ended - before);
        } while (ended - began < seconds);

        printf("{\"count\": %zu, \"began\": %.6f, \"ended\": %.6f, \"samples_us\": [",
               samples.count, began, ended);
        for (size_t i = 0; i < samples.n; i++)
                printf("%s%.2f", i > 0 ? "," : "", samples.us[i]);
        puts("]}");
        return fflush(stdout) != 0;
}

void timed_fill(void *buffer, size_t size) {
        static uint64_t x; /* xorshift64 */

        if (x == 0)
                x = (uint64_t)(timed_now() * 1e9) | 1;
        for (size_t at = 0; at < size; at += sizeof x) {
                x ^= x << 13;
                x ^= x >> 7;
                x ^= x << 17;
                if (size - at >= sizeof x)
                        memcpy((char *)buffer + at, &x, sizeof x);
                else
                        memcpy((char *)buffer + at, &x, size - at);
        }
}

double timed_number(const char *text) {
        char *end;
        double value = strtod(text, &end);

        if (end == text || *end != '\0' || !(value >= 0)) {
                (void)fprintf(stderr, "expected a number of 0 or more, got \"%s\"\n", text);
                exit(2);
        }
        return value;
}
