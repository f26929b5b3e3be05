/* sizes_timers.c: see sizes_timers.h. */
#include "sizes_timers.h"

#include "common/interrupt.h"

#include "base/env.h"
#include "base/proc.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

constexpr uint64_t IDLE_WAIT_MS = 10'000;
constexpr uint64_t REFRESH_WAIT_MS = 120'000; /* the profile promises a minute */
constexpr unsigned WRITE_BACK_ROUNDS = 4;     /* beside other writers, the device never rests */

/* The node in /dev, unless that is missing, forbidden or another device. */
static int open_device(const struct meter *m) {
        cleanup_fd int fd = m->has_device ? open(m->device.name, O_RDONLY | O_CLOEXEC) : -1;
        struct stat node, below;

        if (fd < 0 || fstat(fd, &node) < 0 || stat(m->below, &below) < 0 ||
            node.st_rdev != below.st_dev)
                return -1;
        return steal_fd(&fd);
}

struct timers timers_for(const struct meter *m, const char *own_prefix, uint64_t pause_ms) {
        struct timers t = {.meter = m, .method = TIMERS_SYNCFS, .pause_ms = pause_ms};
        json_auto_t *status = meter_status(m);
        cleanup_free char *database = realpath(m->database, nullptr);
        cleanup_fd int device = strcmp(m->mount.fs_type, "ext4") == 0 ? open_device(m) : -1;

        if (pause_ms > 0)
                t.method = TIMERS_CLOCK;
        else if (device >= 0)
                t.method = TIMERS_EXT4;
        t.flushes_log = strcmp(cli_text(status, "sync_level"), "filesystem") == 0;
        (void)g_strlcpy(t.prefix, database ? strrchr(database, '/') + 1 : own_prefix,
                        sizeof(t.prefix));
        return t;
}

const char *timers_method_name(enum timers_method method) {
        static const char *const names[] = {
                [TIMERS_EXT4] = "ext4", [TIMERS_SYNCFS] = "syncfs", [TIMERS_CLOCK] = "clock"};

        return names[method];
}

void timers_sleep(uint64_t ms) {
        const uint64_t end_ms = env_now_ms() + ms;

        while (!interrupted() && env_now_ms() < end_ms)
                g_usleep(10'000);
}

/* --- the daemon */

static bool is_busy(pid_t thread) {
        const char state = proc_peek(thread).state;

        return state == 'R' || state == 'D';
}

void timers_wait_for_daemon(const struct meter *m) {
        const uint64_t end_ms = env_now_ms() + IDLE_WAIT_MS;

        /* It looks twice, because a thread can pass its work to one that was already looked at. */
        for (unsigned idle = 0;
             m->pid > 0 && idle < 2 && !interrupted() && env_now_ms() < end_ms;) {
                if (proc_any(m->pid, is_busy)) {
                        idle = 0;
                        g_usleep(500);
                } else {
                        idle++;
                }
        }
}

bool timers_ask_for_refresh(const struct meter *m) {
        const struct cli cli = {.run_dir = m->run_dir, .timeout_ms = CLI_TIMEOUT_MS};

        return cli_drop(cli_try(&cli, 1, (const char *const[]){"refresh"}, nullptr)) == 0;
}

/* A refresh may become a checkpoint. */
static errint_t refresh(const struct meter *m, const struct meter_reading *before) {
        const uint64_t end_ms = env_now_ms() + REFRESH_WAIT_MS;
        const bool asked = timers_ask_for_refresh(m);

        while (!interrupted()) {
                timers_wait_for_daemon(m);
                const struct meter_reading now = meter_read(m), since = meter_since(before, &now);
                if (!since.refreshes.known)
                        return -ESRCH;
                if (since.refreshes.value + since.checkpoints.value > 0)
                        return 0;
                if (env_now_ms() > end_ms)
                        return -ETIMEDOUT;
                g_usleep(asked ? 1000 : 20'000);
        }
        return -EINTR;
}

static errint_t flush_directory(const char *path) {
        cleanup_fd int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

/* --- the kernel */

/* As the kernel's write-back does it: without a flush, and without a commit of the journal. */
static void write_pages(int fd) {
        (void)sync_file_range(fd, 0, 0,
                              SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE |
                                      SYNC_FILE_RANGE_WAIT_AFTER); /* the owner hears of errors */
}

static void write_files(const struct timers *t, int dir) {
        struct dirent **entries = nullptr;
        const int n = scandirat(dir, ".", &entries, nullptr, nullptr);

        for (int i = 0; i < n; i++) {
                cleanup_free struct dirent *entry = entries[i];
                if (entry->d_type != DT_REG || !g_str_has_prefix(entry->d_name, t->prefix))
                        continue;
                cleanup_fd int fd =
                        openat(dir, entry->d_name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
                if (fd >= 0)
                        write_pages(fd);
        }
        free(entries);
}

/* Writing pages can allocate blocks, which takes another commit. The metadata lies in the cache of
 * the device. */
static errint_t run_ext4(const struct timers *t, int dir) {
        cleanup_fd int device = open_device(t->meter);
        uint64_t before = 0, after = 0;

        for (unsigned round = 0; round < WRITE_BACK_ROUNDS; round++) {
                (void)device_read_bytes(t->meter->device.bytes_at, &before); /* else one round */
                if (fsync(dir) < 0) /* of a directory: commits the running transaction, if any */
                        return -errno;
                write_files(t, dir);
                write_pages(device);
                if (!device_read_bytes(t->meter->device.bytes_at, &after) || after == before)
                        break;
        }
        return 0;
}

static errint_t run_kernel(const struct timers *t) {
        timers_wait_for_daemon(t->meter);
        if (t->method == TIMERS_CLOCK) {
                timers_sleep(t->pause_ms);
                return 0;
        }
        cleanup_fd int dir = open(t->meter->below, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        if (dir < 0)
                return -errno;
        if (t->method == TIMERS_EXT4)
                return run_ext4(t, dir);
        return syncfs(dir) < 0 ? -errno : 0;
}

/* Within one tick of the kernel's clock, a write leaves a file's times as they are, and the
 * filesystem has nothing to commit. */
void timers_before_edit(void) {
        struct timespec tick;

        if (clock_getres(CLOCK_REALTIME_COARSE, &tick) == 0)
                g_usleep((gulong)(tick.tv_nsec / 1000) + 100);
}

errint_t timers_after_edit(const struct timers *t, const struct meter_reading *before) {
        errint_t r = 0;

        if (t->method != TIMERS_CLOCK && t->meter->server == METER_PROFILE)
                r = refresh(t->meter, before);
        if (r == 0 && t->method != TIMERS_CLOCK && t->flushes_log)
                r = flush_directory(t->meter->mountpoint);
        return r < 0 ? r : run_kernel(t);
}

errint_t timers_checkpoint(const struct timers *t) {
        const errint_t r = meter_checkpoint(t->meter);

        return r < 0 ? r : run_kernel(t);
}
