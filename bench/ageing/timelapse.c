/* timelapse.c: for LD_PRELOAD: lets days pass for a daemon, and notes what its checkpoints cost.
 *
 * COTERIE_CLOCK_FILE holds seconds as an int64_t. They are added to the wall clock and to the
 * uptime, because the history takes a change of only the former for a wrong clock.
 *
 * Every checkpoint and every step of pruning ends with malloc_trim(). At each such call, a line
 * with the thread's processor seconds since its previous one is appended to COTERIE_COSTS_FILE. */
#include <dlfcn.h>
#include <err.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <time.h>
#include <unistd.h>

#define THREAD_PREFIX "store" /* also matches the thread that wrote checkpoints up to 0.7.0 */

static const volatile int64_t *elapsed_s;

static int open_named_by(const char *variable, int flags) {
        const char *path = getenv(variable);

        if (!path)
                errx(1, "%s is not set", variable);
        int fd = open(path, flags | O_CLOEXEC);
        if (fd < 0)
                err(1, "cannot open %s", path);
        return fd;
}

__attribute__((constructor)) static void map_clock(void) {
        int fd = open_named_by("COTERIE_CLOCK_FILE", O_RDONLY);
        void *mapping = mmap(NULL, sizeof(*elapsed_s), PROT_READ, MAP_SHARED, fd, 0);

        if (mapping == MAP_FAILED)
                err(1, "cannot map the clock");
        elapsed_s = mapping;
        (void)close(fd); /* only read */
}

int clock_gettime(clockid_t clock_id, struct timespec *tp) {
        static int (*real)(clockid_t, struct timespec *);

        if (!real)
                *(void **)&real = dlsym(RTLD_NEXT, "clock_gettime");
        if (real(clock_id, tp) < 0)
                return -1;
        if (elapsed_s && (clock_id == CLOCK_REALTIME || clock_id == CLOCK_BOOTTIME))
                tp->tv_sec += *elapsed_s;
        return 0;
}

static void note_cost(void) {
        static thread_local double noted_s;
        struct timespec used = {0};

        (void)clock_gettime(CLOCK_THREAD_CPUTIME_ID, &used); /* the clock exists */
        const double used_s = (double)used.tv_sec + (double)used.tv_nsec / 1e9;
        int fd = open_named_by("COTERIE_COSTS_FILE", O_WRONLY | O_APPEND);
        if (dprintf(fd, "%f\n", used_s - noted_s) < 0 || close(fd) < 0)
                err(1, "cannot note the cost of a checkpoint");
        noted_s = used_s;
}

int malloc_trim(size_t pad) {
        int (*real)(size_t) = NULL;
        char name[16] = "";

        *(void **)&real = dlsym(RTLD_NEXT, "malloc_trim");
        const int released = real(pad);
        if (prctl(PR_GET_NAME, name) == 0 &&
            strncmp(name, THREAD_PREFIX, strlen(THREAD_PREFIX)) == 0)
                note_cost();
        return released;
}
