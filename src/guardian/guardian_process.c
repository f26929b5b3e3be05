/* guardian_process.c: what the guardian does. See guardian.h. */
#include "guardian_process.h"

#include "base/attachment.h"
#include "base/env.h"
#include "base/fusermount.h"
#include "base/io.h"
#include "base/log.h"
#include "base/proc.h"
#include "keeper.h"
#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <syslog.h>
#include <unistd.h>

#define COMM        "mount-guardian" /* no part of it is the daemon's: who ends that one by name must not end this one first */
#define SLOW_END_MS 5000u            /* a daemon that was cut off and does not end even so is worth a line */
#define ABORT_MS    5000u            /* for a hung daemon to react to SIGABRT */
#define CRASH_MS    30000u           /* for a crashed one to write its trace and its core */

struct place { /* which mount lies at a path */
        unsigned major, minor;
        uint64_t mount;
};

struct watch {
        uint64_t alive_ms; /* when it answered last */
        bool reported;
};

struct guard {
        struct guardian_config config;
        pid_t daemon;
        int fd, life; /* messages; ends with the daemon's life */
        int abort_fd; /* of the connection; -1: none was handed over */
        bool mounted, cut, told_slow;
        struct keeper keeper;
        struct place place;
        uint64_t cut_ms;
        uint64_t awake_ms; /* the watchdog's clock: see wait_awake */
        uint64_t kill_ms;  /* by that clock, when a daemon that has not ended gets SIGKILL; 0: never */
        bool beating, aborted, told_stopped;
        struct watch loops[LOOP_COUNT];
};

static const char *const loop_names[LOOP_COUNT] = {"main loop", "engine", "control socket", "request handling"};

/* --- cutting */

/* Asks no filesystem: opening the root of a mount as a path only and attributes that are not synchronised reach no daemon. */
static errint_t place_of(const char *path, struct place *ret) {
        cleanup_fd int fd = open(path, O_PATH | O_CLOEXEC);
        struct statx st;

        if (fd < 0 || statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_MNT_ID, &st) < 0)
                return -errno;
        *ret = (struct place){st.stx_dev_major, st.stx_dev_minor, st.stx_mnt_id};
        return 0;
}

static bool place_is_ours(const struct guard *g) {
        struct place now;

        return place_of(g->config.mountpoint, &now) == 0 && now.major == g->place.major && now.minor == g->place.minor &&
               now.mount == g->place.mount;
}

static void cut(struct guard *g) {
        bool done = false;

        if (g->cut || !g->mounted)
                return;
        g->cut = true;
        g->cut_ms = env_monotonic_ms(env_system());
        keeper_end(&g->keeper);
        if (g->abort_fd >= 0)
                done = write(g->abort_fd, "1", 1) == 1;
        if (!done && place_is_ours(g))
                (void)umount2(g->config.mountpoint, MNT_FORCE | UMOUNT_NOFOLLOW); /* EBUSY: cut all the same */
}

static _Noreturn void finish(struct guard *g) {
        cut(g); /* does nothing to a connection that has ended with the daemon */
        if (g->mounted && g->config.detach && place_is_ours(g))
                (void)fusermount_unmount(g->config.mountpoint, MNT_DETACH | UMOUNT_NOFOLLOW);
        _exit(0);
}

/* --- what is heard */

static bool is_keeping(const struct guard *g) {
        return g->keeper.died_ms != 0;
}

static void died(struct guard *g, int signal) { /* 0: unknown */
        char how[64] = "was killed";

        g->beating = false;
        if (g->cut || !g->mounted || is_keeping(g))
                return;
        if (signal)
                (void)snprintf(how, sizeof(how), "crashed (signal %d, %s)", signal, strsignal(signal));
        if (keeper_begin(&g->keeper)) {
                log_error("coteried (pid %d) %s: calls on %s wait up to %llu ms for the next daemon", (int)g->daemon, how,
                          g->config.mountpoint, (unsigned long long)g->config.keep_ms);
                return;
        }
        bool again = g->keeper.offer.crashes >= KEEPER_CRASHES_MAX;
        cut(g);
        if (again)
                log_error("coteried (pid %d) %s: its mount at %s is disconnected after three crashes in quick succession", (int)g->daemon, how,
                          g->config.mountpoint);
        else
                log_error("coteried (pid %d) %s: its mount at %s is disconnected", (int)g->daemon, how, g->config.mountpoint);
}

static enum keeper_daemon daemon_state(const struct guard *g) {
        return g->fd < 0 ? DAEMON_EXITED : g->life < 0 ? DAEMON_EXITING : DAEMON_CRASHING;
}

static void keep_mount(struct guard *g) {
        enum keeper_state state = keeper_step(&g->keeper, daemon_state(g));

        if (state == KEEPER_TAKEN_OVER)
                _exit(0);
        if (state == KEEPER_WAITING)
                return;
        cut(g);
        if (state == KEEPER_TIMED_OUT)
                log_error("no daemon has taken over within %llu ms: the mount at %s is disconnected", (unsigned long long)g->config.keep_ms,
                          g->config.mountpoint);
}

static void take_file(struct guard *g, int abort_fd) {
        g->mounted = true;
        (void)place_of(g->config.mountpoint, &g->place); /* else it is nobody's, and left alone */
        /* From here on it must outlive the daemon's process group. Outside that group, autofs would have kept it from the mount point. */
        (void)setsid();
        g->abort_fd = abort_fd;
}

static void take_beat(struct guard *g, uint8_t late) {
        uint64_t now = g->awake_ms;

        for (unsigned i = 0; i < LOOP_COUNT; i++) {
                struct watch *w = &g->loops[i];
                if (g->beating && late & 1u << i)
                        continue;
                if (w->reported)
                        log_notice("coteried (pid %d): the %s resumed after %llu s", (int)g->daemon, loop_names[i],
                                   (unsigned long long)(now - w->alive_ms) / 1000u);
                *w = (struct watch){.alive_ms = now};
        }
        g->beating = true;
        g->told_stopped = false;
}

static bool hear_message(struct guard *g) { /* false: there was none */
        uint8_t bytes[2] = {0};
        int attached = -1;

        if (g->fd < 0)
                return false;
        ssize_t n = attachment_receive(g->fd, bytes, sizeof(bytes), &attached);
        if (n < 0 && (errno == EAGAIN || errno == EINTR))
                return false;
        if (n <= 0) { /* its last thread has ended */
                died(g, 0);
                (void)close(steal_fd(&g->fd));
                return false;
        }
        switch (bytes[0]) {
        case GUARDIAN_MOUNTED:
                take_file(g, attached);
                break;
        case GUARDIAN_LISTENER:
                g->keeper.offer.socket = attached;
                break;
        case GUARDIAN_TABLE:
                g->keeper.offer.table = attached;
                break;
        case GUARDIAN_CONNECTION:
                g->keeper.offer.connection = attached;
                g->keeper.offer.crashes = bytes[1];
                keeper_arm(&g->keeper);
                break;
        case GUARDIAN_BEAT:
                if (!g->cut && !is_keeping(g)) /* beats go on while a crash is handled */
                        take_beat(g, bytes[1]);
                break;
        case GUARDIAN_REST:
                g->beating = false;
                break;
        case GUARDIAN_CRASH:
                died(g, bytes[1]);
                if (g->config.hang_kill_ms != UINT64_MAX)
                        g->kill_ms = g->awake_ms + CRASH_MS;
                break;
        default:
                break;
        }
        return true;
}

/* --- the watchdog */

static void report(struct guard *g, unsigned loop) {
        char state = proc_peek(g->daemon).state;
        bool stopped = state == 'T' || state == 't', told = stopped ? g->told_stopped : g->loops[loop].reported;

        g->loops[loop].reported = true;
        g->told_stopped |= stopped;
        if (told)
                return;
        if (stopped)
                log_error("coteried (pid %d) is stopped: %s; resume it with kill -CONT %d", (int)g->daemon,
                          state == 'T' ? "it received SIGSTOP" : "a debugger is attached", (int)g->daemon);
        else
                log_error("coteried (pid %d) hangs: its %s has made no progress for %llu ms; /proc/%d/task/*/stack shows where", (int)g->daemon,
                          loop_names[loop], (unsigned long long)(g->awake_ms - g->loops[loop].alive_ms), (int)g->daemon);
}

static void signal_daemon(const struct guard *g, int signal) {
        if (getppid() == g->daemon) /* else it has ended, and the number may be another's */
                (void)kill(g->daemon, signal);
}

/* SIGABRT comes first, because the trace and the core show where it hung. */
static void abort_hanging(struct guard *g) {
        if (g->aborted)
                return;
        g->aborted = true;
        g->kill_ms = g->awake_ms + ABORT_MS;
        log_error("coteried (pid %d) has hung for too long; killing it", (int)g->daemon);
        signal_daemon(g, SIGABRT);
        signal_daemon(g, SIGCONT);
}

static int watch_dying(struct guard *g, int timeout_ms) {
        if (g->kill_ms == 0)
                return timeout_ms;
        if (g->awake_ms >= g->kill_ms) {
                g->kill_ms = 0;
                signal_daemon(g, SIGKILL);
                return timeout_ms;
        }
        const int left_ms = (int)(g->kill_ms - g->awake_ms);
        return timeout_ms < 0 ? left_ms : MIN_OF(timeout_ms, left_ms);
}

/* Who does not even beat has no loop that is known to live; the main loop's line says it all then. */
static int watch_loops(struct guard *g, int timeout_ms) {
        uint64_t now = g->awake_ms;

        for (unsigned i = 0; g->beating && i < LOOP_COUNT; i++) {
                uint64_t still = now - g->loops[i].alive_ms, next = UINT64_MAX;
                if (still < g->config.hang_report_ms) {
                        next = g->config.hang_report_ms - still;
                } else if (i == LOOP_MAIN) {
                        report(g, i);
                        next = g->config.hang_report_ms; /* a signal may stop it only later */
                } else if (!g->loops[i].reported && !g->loops[LOOP_MAIN].reported) {
                        report(g, i);
                }
                if (still < g->config.hang_kill_ms)
                        next = MIN_OF(next, MIN_OF(g->config.hang_kill_ms - still, g->config.hang_kill_ms / 4));
                else
                        abort_hanging(g);
                if (next < (uint64_t)INT32_MAX)
                        timeout_ms = timeout_ms < 0 ? (int)next : MIN_OF(timeout_ms, (int)next);
        }
        return timeout_ms;
}

static int watch_end(struct guard *g) {
        uint64_t since = env_monotonic_ms(env_system()) - g->cut_ms;

        if (!g->cut || g->told_slow)
                return -1;
        if (since < SLOW_END_MS)
                return (int)(SLOW_END_MS - since);
        g->told_slow = true;
        log_error("coteried (pid %d) does not exit: a thread is blocked in the kernel, perhaps on a disk; see /proc/%d/task/*/stack",
                  (int)g->daemon, (int)g->daemon);
        return -1;
}

/* --- becoming it */

/* All that the daemon had open is closed, so that nothing waits for the guardian. */
static void keep_only(const struct guard *g) {
        int keep[] = {g->fd, g->life, g->config.log_fd}, null = open("/dev/null", O_RDWR | O_CLOEXEC);
        unsigned from = STDERR_FILENO + 1;

        for (int i = STDIN_FILENO; i <= STDERR_FILENO && null >= 0; i++)
                if (i != STDERR_FILENO || !g->config.keep_stderr)
                        (void)dup2(null, i);
        closelog(); /* opened again when there is something to say */
        for (;;) {  /* the gaps between those that are kept, in ascending order */
                unsigned next = UINT32_MAX;
                for (size_t i = 0; i < ARRAY_LEN(keep); i++)
                        if (keep[i] >= 0 && (unsigned)keep[i] >= from && (unsigned)keep[i] < next)
                                next = (unsigned)keep[i];
                if (next > from)
                        (void)close_range(from, next - 1, 0);
                if (next == UINT32_MAX)
                        return;
                from = next + 1;
        }
}

static void become(struct guard *g) {
        char title[512];
        sigset_t all;

        (void)sigfillset(&all);
        (void)pthread_sigmask(SIG_SETMASK, &all, NULL);
        (void)signal(SIGCHLD, SIG_IGN); /* nobody waits for its children */
        (void)fcntl(g->fd, F_SETFL, O_NONBLOCK);
        keep_only(g);
        (void)snprintf(title, sizeof(title), "coteried: guardian of %s", g->config.mountpoint);
        proc_set_title(COMM, title);
        (void)!chdir("/"); /* else it holds a directory */
}

/* Returns the time that has passed, but no more than was asked for. If this process did not run for longer, as in a paused virtual
 * machine or a frozen container, the daemon did not either. */
static uint64_t wait_awake(struct pollfd *fds, size_t n, int timeout_ms, uint64_t *last_ms) {
        const uint64_t before_ms = *last_ms;

        (void)poll(fds, n, timeout_ms);
        *last_ms = env_now_ms();
        return MIN_OF(*last_ms - before_ms, timeout_ms < 0 ? UINT64_MAX : (uint64_t)timeout_ms);
}

void guardian_process(const struct guardian_config *config, int fd, int life, pid_t daemon) {
        struct guard g = {.config = *config, .daemon = daemon, .fd = fd, .life = life, .abort_fd = -1};

        g.keeper = keeper_new(&g.config, daemon);
        become(&g);
        (void)send(g.fd, "r", 1, MSG_NOSIGNAL); /* guardian_start waits for it */
        for (uint64_t last_ms = env_now_ms();;) {
                struct pollfd fds[2 + KEEPER_FDS] = {{.fd = g.fd, .events = POLLIN}, {.fd = g.life, .events = POLLIN}};
                const bool keeping = is_keeping(&g);
                const int timeout_ms = keeping ? keeper_poll(&g.keeper, daemon_state(&g), fds + 2) : watch_loops(&g, watch_end(&g));
                const uint64_t passed_ms = wait_awake(fds, keeping ? ARRAY_LEN(fds) : 2, watch_dying(&g, timeout_ms), &last_ms);
                g.awake_ms += passed_ms;
                if (keeping)
                        g.keeper.waited_ms += passed_ms;
                while (hear_message(&g)) /* all of them first: it may have been mounted just now, or say of what it dies */
                        ;
                if (fds[1].revents) {
                        died(&g, 0);
                        cleanup_fdp_(&g.life); /* heard */
                }
                if (is_keeping(&g))
                        keep_mount(&g);
                if (g.fd < 0 && !is_keeping(&g))
                        finish(&g);
        }
}
