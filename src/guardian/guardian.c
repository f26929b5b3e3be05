/* guardian.c: the daemon's side: starting it, and what it is told. */
#include "guardian_process.h"

#include "base/attachment.h"
#include "base/log.h"
#include "base/resolve.h"
#include "base/thread.h"
#include "keeper_socket.h"
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

struct guardian {
        struct guardian_config config;
        pthread_t thread;
        int fd, theirs; /* both ends; theirs is closed here once it runs */
        pthread_mutex_t lock;
        pthread_cond_t changed;
        pid_t pid;      /* protected by lock; 0: not forked yet, or ended */
        errint_t error; /* protected by lock: why not */
        _Atomic bool told_end;
        char *mountpoint;
        char *run_dir; /* has its socket; NULL: there is none */
};

static int crash_fd = -1; /* set before there are threads, cleared after they ended; read by the signal handler */

/* One that does not listen is missed, not waited for; false: it has ended. Async-signal-safe. */
static bool tell(int fd, enum guardian_message type, uint8_t detail) {
        const uint8_t message[2] = {(uint8_t)type, detail};
        return send(fd, message, sizeof(message), MSG_DONTWAIT | MSG_NOSIGNAL) >= 0 || (errno != EPIPE && errno != ECONNRESET);
}

/* --- the thread whose end it hears of. It must not log, for the log's descriptor is another table's. */

static void forked(struct guardian *g, pid_t pid, errint_t error) {
        (void)pthread_mutex_lock(&g->lock);
        g->pid = pid;
        g->error = error;
        (void)pthread_cond_signal(&g->changed);
        (void)pthread_mutex_unlock(&g->lock);
}

/* Looked at before it is reaped: until then its number is not used again, so that guardian_stop kills nobody else. */
static void await_end(struct guardian *g, pid_t pid) {
        siginfo_t info = {0};

        while (waitid(P_PID, (id_t)pid, &info, WEXITED | WNOWAIT) < 0 && errno == EINTR)
                ;
        (void)pthread_mutex_lock(&g->lock);
        g->pid = 0;
        (void)pthread_mutex_unlock(&g->lock);
        (void)waitpid(pid, NULL, 0); /* does not wait */
}

/* What the table held when it became this thread's own would stay open here when the daemon closes it. */
static void close_all_but(int fd) {
        (void)close_range(0, (unsigned)fd - 1, 0);
        (void)close_range((unsigned)fd + 1, UINT_MAX, 0);
}

static void *life_main(void *arg) {
        struct guardian *g = arg;
        pid_t daemon = getpid(), pid = -1;
        int life[2];

        if (unshare(CLONE_FILES) == 0 && pipe2(life, O_CLOEXEC) == 0 && (pid = fork()) == 0) {
                (void)close(life[1]);
                guardian_process(&g->config, g->theirs, life[0], daemon);
        }
        forked(g, pid < 0 ? 0 : pid, pid < 0 ? -errno : 0);
        if (pid > 0) {
                close_all_but(life[1]);
                await_end(g, pid);
        }
        return NULL;
}

/* --- */

static errint_t start_thread(struct guardian *g) {
        errint_t error = thread_start("guardian-link", life_main, g, &g->thread);

        if (error < 0)
                return error;
        (void)pthread_mutex_lock(&g->lock);
        while (g->pid == 0 && g->error == 0)
                (void)pthread_cond_wait(&g->changed, &g->lock);
        error = g->error;
        (void)pthread_mutex_unlock(&g->lock);
        if (error < 0)
                (void)pthread_join(g->thread, NULL);
        return error;
}

static void release(struct guardian *g) {
        cleanup_fdp_(&g->fd);
        cleanup_fdp_(&g->theirs);
        (void)pthread_mutex_destroy(&g->lock);
        (void)pthread_cond_destroy(&g->changed);
        free(g->mountpoint);
        free(g);
}

errint_t guardian_start(const struct guardian_config *config, struct guardian **ret) {
        struct guardian *g;
        char ready, why[RESOLVE_WHY];
        int fds[2];

        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, fds) < 0)
                return -errno;
        g = NEW(struct guardian);
        g->config = *config;
        if (resolve_path(config->mountpoint, (struct resolve_options){0}, &g->mountpoint, why) == 0)
                g->config.mountpoint = g->mountpoint; /* "." and ".." on the mount would ask its daemon */
        g->fd = fds[0];
        g->theirs = fds[1];
        (void)pthread_mutex_init(&g->lock, NULL);
        (void)pthread_cond_init(&g->changed, NULL);
        errint_t error = start_thread(g);
        if (error < 0) {
                release(g);
                return error;
        }
        cleanup_fdp_(&g->theirs);
        (void)recv(g->fd, &ready, 1, 0); /* from here on no signal ends it; or it has ended already, which the first beat tells */
        crash_fd = g->fd;
        *ret = g;
        return 0;
}

void guardian_stop(struct guardian *g) {
        if (!g)
                return;
        (void)pthread_mutex_lock(&g->lock);
        if (g->pid > 0)
                (void)kill(g->pid, SIGKILL); /* it has nothing to do any more, and so it cannot hold us up */
        (void)pthread_mutex_unlock(&g->lock);
        (void)pthread_join(g->thread, NULL);
        crash_fd = -1;
        if (g->run_dir)
                keeper_unlink(g->run_dir);
        free(g->run_dir);
        release(g);
}

/* EPIPE: it has ended, which the next beat tells. */
static errint_t pass(struct guardian *g, enum guardian_message type, unsigned detail, int fd) {
        const uint8_t message[2] = {(uint8_t)type, (uint8_t)detail};

        return attachment_send(g->fd, message, sizeof(message), fd) < 0 ? -errno : 0;
}

void guardian_mounted(struct guardian *g, int abort_fd) {
        (void)pass(g, GUARDIAN_MOUNTED, 0, abort_fd);
}

errint_t guardian_keep(struct guardian *g, const char *run_dir, int connection, int table, unsigned crashes) {
        cleanup_fd int listener = -1;
        errint_t error = keeper_listen(run_dir, &listener);

        if (error < 0)
                return error;
        g->run_dir = xstrdup(run_dir);
        error = pass(g, GUARDIAN_LISTENER, 0, listener);
        if (error == 0)
                error = pass(g, GUARDIAN_TABLE, 0, table);
        return error < 0 ? error : pass(g, GUARDIAN_CONNECTION, crashes, connection);
}

bool guardian_beat(struct guardian *g, uint32_t late) {
        if (tell(g->fd, GUARDIAN_BEAT, (uint8_t)late))
                return true;
        if (!atomic_exchange(&g->told_end, true))
                log_warning("the guardian process has exited: nothing keeps %s mounted if this daemon crashes; run `coterie restart`",
                            g->config.mountpoint);
        return false;
}

void guardian_rest(struct guardian *g) {
        (void)tell(g->fd, GUARDIAN_REST, 0);
}

/* --- crashes */

void guardian_crashed(int signal) {
        if (crash_fd >= 0)
                (void)tell(crash_fd, GUARDIAN_CRASH, (uint8_t)signal);
}
