/* child.c: see base/child.h. Output goes to a file in memory: with a pipe, a daemon that the child
 * starts would get SIGPIPE later. */
#include "base/child.h"

#include "base/env.h"

#include <fcntl.h>
#include <glib.h>
#include <poll.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <unistd.h>

#define REAP_MS 2000 /* a process in state D outlasts SIGKILL */

void child_init(void) {
        (void)signal(SIGCHLD, SIG_DFL); /* cannot fail */
}

static int add_descriptors(const struct child *c, posix_spawn_file_actions_t *actions) {
        int r = 0;

        for (int i = 0; r == 0 && i < (int)ARRAY_LEN(c->fds); i++)
                if (c->fds[i] == CHILD_NULL)
                        r = posix_spawn_file_actions_addopen(actions, i, "/dev/null", O_RDWR, 0);
                else if (c->fds[i] != 0)
                        r = posix_spawn_file_actions_adddup2(actions, c->fds[i], i);
        for (size_t i = 0; r == 0 && c->keep && i < c->keep->n; i++)
                r = posix_spawn_file_actions_adddup2(actions, c->keep->fds[i], c->keep->fds[i]);
        if (r == 0 && c->isolated)
                r = posix_spawn_file_actions_addclosefrom_np(actions, c->fds[3] ? 4 : 3);
        return r;
}

/* Unlike a fork, this copies no page tables of a large daemon. The ignored calls cannot fail. */
static errint_t spawn(const struct child *c, const char *const *argv, pid_t *ret) {
        posix_spawn_file_actions_t actions;
        posix_spawnattr_t attr;
        sigset_t all;

        (void)posix_spawn_file_actions_init(&actions);
        (void)posix_spawnattr_init(&attr); /* with an empty signal mask */
        (void)sigfillset(&all);
        (void)posix_spawnattr_setsigdefault(&attr, &all);
        const int signals = c->isolated ? POSIX_SPAWN_SETSIGDEF | POSIX_SPAWN_SETSIGMASK : 0;
        (void)posix_spawnattr_setflags(
                &attr, (short)(signals | (c->own_session ? POSIX_SPAWN_SETSID : 0)));
        int r = add_descriptors(c, &actions);
        if (r == 0)
                r = posix_spawnp(ret, c->program ?: argv[0], &actions, &attr,
                                 (char **)(uintptr_t)argv, c->env ?: environ);
        (void)posix_spawnattr_destroy(&attr);
        (void)posix_spawn_file_actions_destroy(&actions);
        return -r;
}

/* As with execvp(3), a script needs no "#!" line. */
static errint_t spawn_script(const struct child *c, pid_t *ret) {
        g_autoptr(GStrvBuilder) words = g_strv_builder_new();

        g_strv_builder_add_many(words, "/bin/sh", "-c", "exec \"$0\" \"$@\"", NULL);
        g_strv_builder_addv(words, (const char **)(uintptr_t)c->argv);
        g_auto(GStrv) argv = g_strv_builder_end(words);
        return spawn(c, (const char *const *)argv, ret);
}

/* Returns the exit code. 126 and 127 mean what they do in a shell. */
static int run_forked(const struct child *c, pid_t parent) {
        if (c->own_group)
                (void)setpgid(0, 0); /* the parent does it too: either may come first */
        if (c->death_signal &&
            (prctl(PR_SET_PDEATHSIG, c->death_signal) < 0 || getppid() != parent))
                return 126;
        for (int i = 0; i < (int)ARRAY_LEN(c->fds); i++) {
                int fd =
                        c->fds[i] == CHILD_NULL ? open("/dev/null", O_RDWR | O_CLOEXEC) : c->fds[i];
                if (fd < 0 || (c->fds[i] != 0 && (dup2(fd, i) < 0 || fcntl(i, F_SETFD, 0) < 0)))
                        return 126;
        }
        const int code = c->run(c->ctx);
        if (code != 0 || !c->argv)
                return code;
        (void)execvpe(c->program ?: c->argv[0], (char **)(uintptr_t)c->argv, c->env ?: environ);
        return 127;
}

errint_t child_start(const struct child *c, pid_t *ret) {
        PRE(c->run ? !c->keep && !c->isolated && !c->own_session
                   : !c->own_group && !c->death_signal);
        if (!c->run) {
                errint_t r = spawn(c, c->argv, ret);
                return r == -ENOEXEC && !c->program ? spawn_script(c, ret) : r;
        }
        const pid_t parent = getpid(), pid = fork();
        if (pid == 0)
                _exit(run_forked(c, parent));
        if (pid < 0)
                return -errno;
        if (c->own_group)
                (void)setpgid(pid, pid);
        *ret = pid;
        return 0;
}

int child_wait(pid_t pid) {
        int status = 0;

        return TEMP_FAILURE_RETRY(waitpid(pid, &status, 0)) == pid ? status : -1;
}

bool child_has_ended(pid_t pid, int *ret_status) {
        return waitpid(pid, ret_status, WNOHANG) != 0;
}

void child_signal(pid_t pid, int number) {
        if (kill(pid, number) == 0 && number == SIGTERM)
                (void)kill(pid, SIGCONT);
}

static errint_t supervise(const struct child *c, pid_t pid, int *ret_status) {
        const uint64_t deadline_ms = c->timeout_ms ? env_now_ms() + c->timeout_ms : UINT64_MAX;
        cleanup_fd int pidfd = pidfd_open(pid, 0); /* without it, each poll takes its full time */
        struct pollfd end = {.fd = pidfd, .events = POLLIN};

        while (!child_has_ended(pid, ret_status)) {
                const bool late = env_now_ms() >= deadline_ms;
                if (late || (c->tick && !c->tick(c->ctx))) {
                        (void)kill(c->own_group ? -pid : pid, SIGKILL); /* not reaped, so ours */
                        (void)TEMP_FAILURE_RETRY(poll(&end, 1, REAP_MS));
                        (void)child_has_ended(pid, NULL);
                        return late ? -ETIMEDOUT : -ECANCELED;
                }
                if (c->output && lseek(c->fds[1], 0, SEEK_CUR) > (off_t)c->output_size)
                        (void)!ftruncate(c->fds[1], (off_t)c->output_size); /* frees the rest */
                (void)poll(&end, 1, CHILD_TICK_MS);
        }
        return 0;
}

errint_t child_run(const struct child *c, int *ret_status) {
        cleanup_fd int output = c->output ? memfd_create("output", MFD_CLOEXEC) : -1;
        struct child redirected = *c;
        pid_t pid = 0;

        if (c->output && output < 0)
                return -errno;
        if (c->output)
                redirected.fds[1] = redirected.fds[2] = output;
        errint_t r = child_start(&redirected, &pid) ?: supervise(&redirected, pid, ret_status);
        if (c->output) {
                const ssize_t n = pread(output, c->output, c->output_size - 1, 0);
                c->output[MAX_OF(n, 0)] = '\0';
        }
        return r;
}
