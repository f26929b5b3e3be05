/* A machine that is busy: see fixture.h. */
#include "fixture.h"

#include <ctype.h>
#include <sched.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

static void *hog(void *arg) {
        struct fixture *f = arg;
        cpu_set_t first;
        CPU_ZERO(&first);
        CPU_SET(0, &first);
        ck_assert_int_eq(sched_setaffinity(0, sizeof(first), &first), 0);
        ck_assert_int_eq(sched_setscheduler(0, SCHED_FIFO, &(struct sched_param){.sched_priority = 10}), 0);
        atomic_store(&f->hogs, true);
        while (atomic_load(&f->hogging))
                ;
        return NULL;
}

bool fixture_can_hog(void) {
        cpu_set_t may;
        return unit_needs(sched_getaffinity(0, sizeof(may), &may) == 0 && CPU_ISSET(0, &may) && CPU_COUNT(&may) >= 2, "two processors");
}

void fixture_hog(struct fixture *f) {
        atomic_store(&f->hogging, true);
        atomic_store(&f->hogs, false);
        ck_assert_int_eq(pthread_create(&f->hog, NULL, hog, f), 0);
        while (!atomic_load(&f->hogs))
                usleep(1000);
}

void fixture_hog_no_more(struct fixture *f) {
        atomic_store(&f->hogging, false);
        pthread_join(f->hog, NULL);
}

static void read_of(pid_t pid, const char *file, char *ret, size_t size) {
        char path[64];
        (void)snprintf(path, sizeof(path), "/proc/%d/%s", pid, file);
        FILE *p = fopen(path, "re");
        size_t n = p ? fread(ret, 1, size - 1, p) : 0;
        ret[n] = '\0';
        if (p)
                fclose(p);
}

/* The state alone would not do: who reads a program from a disk waits like that as well. */
void fixture_wait_blocked(pid_t pid, long syscall_number) {
        char text[512];
        const char *end;
        do {
                do {
                        ck_assert_int_eq(fixture_wait_exit(pid, 1), -1);
                        read_of(pid, "syscall", text, sizeof(text));
                } while (!isdigit((unsigned char)text[0]) || strtol(text, NULL, 10) != syscall_number);
                read_of(pid, "stat", text, sizeof(text));
                end = strrchr(text, ')');
        } while (!end || end[1] == '\0' || end[2] != 'D');
}
