/* lock.c: `coterie lock`: runs a command under a lease. The daemon has the lease for a connection; we keep it, and know by our own clock
 * how long it surely is ours: its time to live from when we sent what it was kept by. The command is ended before that is over.
 *
 * Two processes do this, so that one is left to end the job if the other is killed. The front, which the user has started, takes the
 * lease and passes signals on. Its child, the keeper, renews the lease and runs the command. Both adopt orphans. They and the command
 * share the connection, and the daemon gives the lease up when the last of them has closed it.
 *
 * On a terminal, the command stays in the front's process group, so job control is left to the shell. The keeper leaves the session, so
 * nothing that stops or kills that group reaches it. */
#include "base/child.h"
#include "commands.h"
#include "common/progress.h"
#include "ctl/user_lease.h"
#include "descendants.h"
#include "txn/tree_path.h"

#include <fcntl.h>
#include <inttypes.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define TTL_MIN_MS   1000u
#define TTL_MAX_MS   (24u * 3600u * 1000u)
#define WAIT_MAX_MS  (UINT64_C(365) * 24u * 3600u * 1000u)
#define GRACE_MAX_MS 10000u
#define DROP_MS      5000u /* for the daemon to give it up */
#define RETRY_MS     500u
#define SWEEP_MS     200u /* between two looks at what the command has left */
#define LATE_MS      500u /* how long the command may have had a signal when the keeper learns of it */
#define NEVER        UINT64_MAX

struct lock {
        struct cli *cli;
        const char *name;
        const char *path; /* in the tree, if a user other than root has given one as the name; else NULL */
        uint64_t ttl_ms, grace_ms;
        char **command;
        char token[24], why[CTL_MESSAGE_MAX]; /* why: it was lost, or was not kept last */
        int fd, signals, death_pipe[2], to_witness[2];
        sigset_t before, caught, received;
        pid_t front, witness, group; /* group: the one in which the command starts */
        pid_t child; /* the front's is the keeper, the keeper's is the command */
        struct descendants descendants;
        bool own_group, swept, may_retry, keeping, lost, ended;
        bool stopped;      /* by SIGTERM, or by a signal that has ended the command */
        int group_signal;  /* SIGTERM or Ctrl-C's SIGINT, if all of `group` has got it */
        int status;        /* of the child */
        uint64_t sent_ms;  /* the keep that is under way */
        uint64_t until_ms; /* it surely is ours */
        uint64_t keep_ms;  /* when to keep it */
        uint64_t kill_ms;  /* SIGKILL */
        uint64_t sweep_ms; /* when sweep() began; 0: not yet */
};

/* It goes on while the machine sleeps, as the others' clocks do. */
static uint64_t now_ms(void) {
        struct timespec ts;
        (void)clock_gettime(CLOCK_BOOTTIME, &ts); /* cannot fail for this clock */
        return (uint64_t)ts.tv_sec * 1000u + (uint64_t)ts.tv_nsec / 1000000u;
}

/* --- the lease */

static void kept(struct lock *k, uint64_t sent) {
        k->until_ms = sent + k->ttl_ms;
        k->keep_ms = sent + k->ttl_ms / 3;
        k->why[0] = '\0';
}

/* Who has it meanwhile. */
static void tell_holder(void *ctx, char buf[PROGRESS_TOLD]) {
        const struct lock *k = ctx;
        json_auto_t *locks = cli_ask_quietly(k->cli, 500, 1, (const char *const[]){"locks"});
        g_autofree char *name = k->path ? user_lease_name(geteuid(), k->path) : g_strdup(k->name);

        for (size_t i = 0; i < json_array_size(locks); i++) {
                const json_t *l = json_array_get(locks, i);
                if (strcmp(cli_text(l, "lease"), name) != 0)
                        continue;
                cleanup_free char *command = cli_shown(cli_text(l, "command"));
                if (strcmp(cli_text(l, "state"), "held") == 0)
                        (void)snprintf(buf, PROGRESS_TOLD, "held by %s (process %" PRIu64 ", %s) for %" PRIu64 " s", cli_text(l, "name"),
                                       cli_number(l, "pid"), command, cli_number(l, "age"));
        }
}

/* k->may_retry tells whether a failure can pass by itself. */
static struct cli_problem try_take(struct lock *k, uint64_t wait_ms) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        g_autofree char *ttl = g_strdup_printf("%" PRIu64, k->ttl_ms), *wait = g_strdup_printf("%" PRIu64, wait_ms);
        cleanup_fd int fd = -1;
        uint64_t sent = now_ms();
        errint_t error = ctl_connect(k->cli->run_dir, k->cli->timeout_ms, &fd);

        if (error == 0)
                error = ctl_ask(fd, 4, (const char *const[]){"lease", k->path ?: k->name, ttl, wait_ms == NEVER ? "forever" : wait}, &r);
        const bool granted = error == 0 && r.status == CTL_OK;
        if (granted)
                (void)snprintf(k->token, sizeof(k->token), "%s", r.message);
        if (granted && now_ms() >= sent + k->ttl_ms / 8) { /* we have waited, and do not know since when it is ours */
                sent = now_ms();
                ctl_result_done(&r);
                error = ctl_ask(fd, 1, (const char *const[]){"keep"}, &r);
        }
        k->may_retry = granted || error == -ETIMEDOUT || r.status == CTL_NO_QUORUM;
        if (error < 0)
                return cli_asking_problem(k->cli->run_dir, k->cli->timeout_ms, error);
        if (r.status != CTL_OK)
                return cli_problem((int)r.status, "%s", r.message);
        k->fd = steal_fd(&fd);
        kept(k, sent);
        return CLI_NO_PROBLEM;
}

/* Returns the time that is left, or 0. Asking for the lease instead would fill the daemon's table: it keeps each refused request until it
 * can tell the cluster. */
static uint64_t await_writable(const struct lock *k, uint64_t end_ms) {
        for (uint64_t now; (now = now_ms()) < end_ms;) {
                (void)poll(NULL, 0, (int)MIN_OF(end_ms - now, (uint64_t)RETRY_MS));
                json_auto_t *status = cli_ask_quietly(k->cli, k->cli->timeout_ms, 1, (const char *const[]){"status"});
                now = now_ms();
                if (cli_flag(status, "writable") && now < end_ms)
                        return end_ms - now;
        }
        return 0;
}

static int take(struct lock *k, uint64_t wait_ms) {
        /* Without a limit, waiting for a quorum would hang scripts that rely on the failure. */
        const uint64_t end_ms = wait_ms == NEVER || wait_ms == 0 ? 0 : now_ms() + wait_ms;
        /* Only a daemon that has answered once is waited for: the run directory or the user may be wrong. */
        const int exit = end_ms ? cli_ask(k->cli, 1, (const char *const[]){"status"}, NULL) : 0;

        (void)prctl(PR_SET_NAME, basename(k->command[0])); /* by which others see who holds it */
        for (bool told = false; exit == 0; told = true) {
                struct cli_problem p = try_take(k, wait_ms);
                if (p.exit == 0 || !(k->may_retry || p.exit == CTL_NO_DAEMON) || now_ms() >= end_ms)
                        return cli_tell(k->cli, p);
                if (!told)
                        (void)cli_fail(k->cli, 0, "still waiting for the lease: %s", p.exit == CTL_NO_DAEMON ? "the daemon exited" : p.text);
                if ((wait_ms = await_writable(k, end_ms)) == 0)
                        return cli_tell(k->cli, p);
                (void)cli_drop(p);
        }
        return exit;
}

/* SIGKILL goes to all its processes. A group that may hold the caller's too is signalled one by one. Returns whether any was left. */
static bool signal_command(struct lock *k, int number) {
        const bool to_group = !isatty(STDIN_FILENO); /* also after a hangup */
        g_autofree pid_t *list = descendants_list(&k->descendants, k->child);

        if (!k->ended || (k->own_group && !k->descendants.known))
                child_signal(k->own_group ? -k->child : k->child, number);
        for (const pid_t *p = list; *p; p++)
                if (number == SIGKILL || (to_group && !k->own_group && *p != k->child && getpgid(*p) == k->group))
                        child_signal(*p, number);
        if (to_group && number == SIGTERM)
                k->group_signal = number;
        return list[0] != 0;
}

static void lose(struct lock *k, const char *why) {
        uint64_t now = now_ms();

        if (k->lost)
                return;
        descendants_note(&k->descendants, k->child, NEVER);
        k->lost = true;
        k->sweep_ms = 0;
        if (!k->why[0])
                (void)snprintf(k->why, sizeof(k->why), "%s", why);
        k->kill_ms = MAX_OF(MIN_OF(now + k->grace_ms, k->until_ms), now + 1);
        if (!k->ended)
                (void)signal_command(k, SIGTERM);
}

/* Reads an answer. False: there will be none any more. */
static bool hear(struct lock *k) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};

        if (ctl_next(k->fd, &r) < 0 || strcmp(r.message, "dropped") == 0)
                return false;
        k->keeping = false;
        (void)snprintf(k->why, sizeof(k->why), "%s", r.message);
        k->keep_ms = now_ms() + k->ttl_ms / 10;
        if (r.status == CTL_OK)
                kept(k, k->sent_ms);
        else if (r.status == CTL_FAILED)
                lose(k, r.message);
        return !k->lost;
}

static void keep(struct lock *k) {
        k->sent_ms = now_ms();
        k->keeping = true;
        if (ctl_send(k->fd, 1, (const char *const[]){"keep"}) < 0)
                lose(k, "the daemon exited");
}

/* The command has ended: others need not wait. That it was lost before shows here at the latest. */
static void drop(struct lock *k) {
        uint64_t end = MIN_OF(k->until_ms, now_ms() + DROP_MS), now;
        bool open = !k->lost && ctl_send(k->fd, 1, (const char *const[]){"drop"}) >= 0;

        while (open && (now = now_ms()) < end)
                if (poll(&(struct pollfd){.fd = k->fd, .events = POLLIN}, 1, (int)(end - now)) == 1)
                        open = hear(k);
}

/* --- the command */

static const int forwarded[] = {SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1, SIGUSR2};

static int catch_signals(struct lock *k) {
        (void)sigaddset(&k->caught, SIGCHLD);
        (void)sigaddset(&k->caught, SIGCONT); /* tells the keeper, even a paused one, that the front has died */
        for (size_t i = 0; i < ARRAY_LEN(forwarded); i++)
                (void)sigaddset(&k->caught, forwarded[i]);
        (void)sigprocmask(SIG_BLOCK, &k->caught, &k->before);
        k->signals = signalfd(-1, &k->caught, SFD_CLOEXEC | SFD_NONBLOCK);
        return k->signals >= 0 ? 0 : cli_fail(k->cli, CTL_FAILED, "signalfd: %s", strerror(errno));
}

/* The kernel clears the parent-death signal of a command that changes its user. So the parent also holds both ends of a pipe: when it
 * dies, the end that closes first makes the other one send SIGKILL. These calls fail only for lack of memory. */
static void arm_death_pipe(const struct lock *k) {
        for (size_t i = 0; i < ARRAY_LEN(k->death_pipe); i++) {
                (void)fcntl(k->death_pipe[i], F_SETOWN, getpid());
                (void)fcntl(k->death_pipe[i], F_SETSIG, SIGKILL);
                (void)fcntl(k->death_pipe[i], F_SETFL, O_ASYNC);
        }
}

static int run_child(void *lock) {
        const struct lock *k = lock;

        while (getsid(getppid()) == getsid(0)) /* until the keeper has left */
                (void)poll(NULL, 0, 1);
        arm_death_pipe(k);
        (void)setenv("COTERIE_LOCK_NAME", k->name, 1);
        (void)setenv("COTERIE_LOCK_TOKEN", k->token, 1);
        (void)fcntl(k->fd, F_SETFD, 0);
        (void)sigprocmask(SIG_SETMASK, &k->before, NULL);
        (void)execvp(k->command[0], k->command);
        int error = errno;
        char quoted[256];
        (void)cli_fail(k->cli, CTL_FAILED, "%s: %s", log_quote(k->command[0], strlen(k->command[0]), quoted, sizeof(quoted)),
                       strerror(error));
        return error == ENOENT ? 127 : 126; /* as shells do */
}

static int start(struct lock *k, int (*run)(void *lock), int death_signal) {
        descendants_adopt(&k->descendants);
        const struct child c = {.run = run, .ctx = k, .own_group = k->own_group && run == run_child, .death_signal = death_signal};
        errint_t r = run == run_child && pipe2(k->death_pipe, O_CLOEXEC) < 0 ? -errno : child_start(&c, &k->child);
        return r < 0 ? cli_fail(k->cli, CTL_FAILED, "the command could not be started: %s", strerror(-r)) : 0;
}

static int exit_status(const struct lock *k) {
        return WIFSIGNALED(k->status) ? 128 + WTERMSIG(k->status) : WEXITSTATUS(k->status);
}

static void reap(struct lock *k) {
        for (int pid, status; (pid = waitpid(-1, &status, WNOHANG)) > 0;)
                if (pid == k->child && !k->ended) {
                        k->ended = true;
                        k->status = status;
                }
        /* A wrapper dies of a signal that its job may take as a request to reload. */
        if (k->ended && sigismember(&k->received, exit_status(k) - 128) == 1)
                k->stopped = true;
}

/* A signal does not show whether it was sent to the whole group, as by Ctrl-C or `kill %1`. So a witness stays in a group that the front
 * shares with the command, and tells the keeper whether it has that signal pending too. */
static int run_witness(void *lock) {
        const int fd = ((struct lock *)lock)->to_witness[1];

        for (sigset_t set; read(fd, &set, sizeof(set)) > 0;)
                (void)!write(fd, &(bool){sigtimedwait(&set, NULL, &(struct timespec){0}) > 0}, 1);
        return 0;
}

static bool witness_saw(const struct lock *k, int number) {
        struct pollfd p = {.fd = k->to_witness[0], .events = POLLIN};
        sigset_t set = {0};
        bool saw = false;

        (void)sigaddset(&set, number);
        if (!k->witness || send(p.fd, &set, sizeof(set), MSG_NOSIGNAL) < 0)
                return false;
        while (poll(&p, 1, CHILD_TICK_MS) == 0)
                (void)kill(k->witness, SIGCONT);
        return read(p.fd, &saw, 1) == 1 && saw;
}

static void take_signal(struct lock *k, int number, bool group_has_it) {
        if (!k->stopped && !k->lost)
                descendants_note(&k->descendants, k->child, group_has_it ? now_ms() - LATE_MS : NEVER);
        k->stopped = k->stopped || number == SIGTERM;
        (void)sigaddset(&k->received, number);
        if (group_has_it && (number == SIGTERM || number == SIGINT))
                k->group_signal = number;
        else if (k->group_signal == SIGINT && number != SIGINT) { /* Ctrl-C was not enough */
                k->group_signal = 0;
                k->swept = false;
        }
        if (!k->ended && (!group_has_it || getpgid(k->child) != k->group))
                (void)signal_command(k, number);
        reap(k);
}

static void take_signals(struct lock *k) {
        for (struct signalfd_siginfo s; read(k->signals, &s, sizeof(s)) > 0;)
                if (s.ssi_signo != SIGCHLD && s.ssi_signo != SIGCONT)
                        take_signal(k, (int)s.ssi_signo, (pid_t)s.ssi_pid == k->front && witness_saw(k, (int)s.ssi_signo));
        reap(k);
        for (size_t i = 0; k->ended && i < ARRAY_LEN(forwarded); i++)
                if (witness_saw(k, forwarded[i])) /* the command has ended before the front could pass it on */
                        take_signal(k, forwarded[i], true);
        if (getppid() != k->front) {
                descendants_note(&k->descendants, k->child, NEVER);
                k->lost = true;
                k->kill_ms = k->sweep_ms = 0;
        }
}

/* After the command's end. If the lease is lost, kills what it has left. If it was stopped, asks those that ran then to end, but not what
 * its clean-up has started. True while we have to wait for them. */
static bool sweep(struct lock *k) {
        if (!k->lost && !k->stopped)
                return false;
        k->sweep_ms = k->sweep_ms ?: now_ms();
        if (k->lost) /* a process in state D outlasts SIGKILL */
                return signal_command(k, SIGKILL) && now_ms() < k->sweep_ms + DROP_MS;
        g_autofree pid_t *list = descendants_list(&k->descendants, k->child);
        const bool ask = !k->swept && now_ms() >= k->sweep_ms + SWEEP_MS; /* a new daemon has to detach first */
        bool any = false;
        for (const pid_t *p = list; *p; p++)
                if (descendants_is_noted(&k->descendants, *p)) {
                        any = true;
                        if (ask && (!k->group_signal || getpgid(*p) != k->group || proc_ignores(*p, k->group_signal)))
                                child_signal(*p, SIGTERM);
                }
        k->swept = k->swept || ask;
        return any;
}

static void watch_over(struct lock *k) {
        k->kill_ms = NEVER;
        while (!k->ended || sweep(k)) {
                uint64_t now = now_ms(), lose_ms = k->until_ms - k->grace_ms;
                if (!k->lost && now >= lose_ms)
                        lose(k, "the daemon did not respond");
                if (!k->lost && !k->keeping && now >= k->keep_ms)
                        keep(k);
                if (now >= k->kill_ms) {
                        (void)signal_command(k, SIGKILL);
                        k->kill_ms = NEVER;
                }
                uint64_t at = k->lost ? k->kill_ms : k->keeping ? lose_ms : MIN_OF(lose_ms, k->keep_ms);
                at = MIN_OF(at, k->ended ? now + SWEEP_MS : NEVER);
                struct pollfd fds[2] = {{.fd = k->signals, .events = POLLIN}, {.fd = k->lost ? -1 : k->fd, .events = POLLIN}};
                int timeout = at == NEVER ? -1 : at <= now ? 0 : (int)MIN_OF(at - now, (uint64_t)1000000);
                if (poll(fds, 2, timeout) <= 0)
                        continue;
                if (fds[1].revents && !hear(k))
                        lose(k, "the daemon exited");
                if (fds[0].revents)
                        take_signals(k);
                if (now_ms() >= k->until_ms)
                        lose(k, "the daemon did not respond");
        }
}

/* --- the two processes */

static int run_keeper(void *lock) {
        struct lock *k = lock;
        char quoted[1024];
        sigset_t all;

        (void)sigfillset(&all);
        (void)sigprocmask(SIG_BLOCK, &all, NULL); /* the witness inherits this */
        /* pkill(1) must find only the front: it would kill both, or have a signal forwarded twice. */
        k->cli->run_dir = g_strdup(k->cli->run_dir);
        k->name = g_strdup(k->name);
        k->command = g_strdupv(k->command);
        proc_set_title("lease-keeper", "lease-keeper");
        if (start(k, run_child, SIGKILL) != 0)
                return CTL_FAILED;
        k->group = k->own_group ? k->child : getpgrp();
        if (!k->own_group && socketpair(AF_UNIX, SOCK_SEQPACKET, 0, k->to_witness) == 0) { /* else signals may arrive twice */
                (void)child_start(&(struct child){.run = run_witness, .ctx = k, .death_signal = SIGKILL}, &k->witness);
                (void)close(k->to_witness[1]);
                (void)g_hash_table_add(k->descendants.others, GINT_TO_POINTER(k->witness));
        }
        (void)setsid(); /* cannot fail: we lead no group */
        watch_over(k);
        drop(k);
        if (k->witness && !child_has_ended(k->witness, NULL) && kill(k->witness, SIGKILL) == 0)
                (void)child_wait(k->witness);
        if (k->lost && getppid() == k->front)
                return cli_fail(k->cli, CTL_FAILED, "%s was lost: %s; the command was terminated",
                                log_quote(k->name, strlen(k->name), quoted, sizeof(quoted)), k->why);
        return exit_status(k);
}

static int run_front(struct lock *k) {
        cleanup_fd int terminal = open("/dev/tty", O_RDONLY | O_NONBLOCK | O_CLOEXEC);

        k->front = getpid();
        k->own_group = terminal < 0 && !isatty(STDIN_FILENO);
        (void)fflush(stdout);
        if (start(k, run_keeper, SIGCONT) != 0)
                return CTL_FAILED;
        for (int number; !k->ended && sigwait(&k->caught, &number) == 0; reap(k)) {
                (void)sigaddset(&k->received, number);
                child_signal(k->child, number);
        }
        if (WIFSIGNALED(k->status)) {
                lose(k, "the keeper was killed");
                watch_over(k);
                (void)raise(WTERMSIG(k->status));
        }
        /* After Ctrl-C, bash ends a script only if its child has died of SIGINT. */
        if (exit_status(k) == 128 + SIGINT && !k->own_group && getsid(0) != getpid()) {
                if (k->stopped) /* else it is still pending, or has not come */
                        (void)raise(SIGINT);
                (void)sigprocmask(SIG_SETMASK, &k->before, NULL);
        }
        return exit_status(k);
}

/* Root locks names. For a user's path, this says which. The daemon refuses any other path. */
static int refuse_users_path(const struct cli *cli, const char *given, struct tree_path_options options) {
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;
        struct stat st;

        if (cli_drop(tree_path_try(cli, given, options, &root, &path)) != 0 ||
            fstatat(root, path + 1, &st, AT_SYMLINK_NOFOLLOW) < 0 || st.st_uid == 0)
                return 0;
        g_autofree char *name = user_lease_name(st.st_uid, path);
        cleanup_free char *shown = cli_shown(name);
        return cli_fail(cli, CTL_USAGE,
                        "a lease name must contain no slash; to exclude the jobs of this path's owner that lock it, give the name %s", shown);
}

/* No symlink in the tree is followed, since the command may point it elsewhere while it holds the lease. */
static int find_path(const struct cli *cli, const char *name, char **ret) {
        cleanup_fd int root = -1;
        const struct tree_path_options options = {.follow = true, .literal = true};

        if (!strchr(name, '/'))
                return 0;
        if (geteuid() == 0)
                return refuse_users_path(cli, name, options);
        return tree_path_open(cli, name, options, &root, ret);
}

static int cli_lock(struct cli *cli) {
        struct lock k = {.cli = cli, .name = cli->args.words[0], .command = cli->args.rest, .fd = -1, .signals = -1};
        const uint64_t wait_ms = arg_number(&cli->args, "--wait");
        cleanup_free char *path = NULL;
        int exit = find_path(cli, k.name, &path);

        if (exit != 0)
                return exit;
        k.path = path;
        k.ttl_ms = arg_number(&cli->args, "--ttl");
        k.grace_ms = MIN_OF(k.ttl_ms / 4, (uint64_t)GRACE_MAX_MS);
        progress_step(cli, "waiting for the lease", 0, PROGRESS_SHARE);
        progress_ask(tell_holder, &k);
        exit = take(&k, wait_ms == 0 && arg_given(&cli->args, "--wait") ? NEVER : wait_ms);
        progress_end();
        if (exit == 0)
                exit = catch_signals(&k);
        if (exit == 0)
                exit = run_front(&k);
        descendants_done(&k.descendants);
        return exit;
}

const struct cli_command command_lock = COMMAND(
        "lock", "NAME", cli_lock, "run a command under a cluster-wide lock (a lease)",
        .help = "The lease is renewed while COMMAND runs and released when it exits. coterie exits with COMMAND's status, or 128 plus "
                "the signal number. If the lease cannot be renewed (no quorum for too long, or the daemon exited), COMMAND gets "
                "SIGTERM before the lease expires and SIGKILL when it does, and the exit status is 1. COMMAND's environment has "
                "COTERIE_LOCK_NAME and COTERIE_LOCK_TOKEN, a fencing token that increases with each grant, so that other systems can "
                "reject an earlier holder. SIGHUP, SIGINT, SIGQUIT, SIGTERM, SIGUSR1 and SIGUSR2 are forwarded to all processes of "
                "COMMAND, or only to COMMAND if standard input is a terminal. SIGTERM also resumes a paused COMMAND. If coterie is "
                "killed with SIGKILL, so are the processes of COMMAND, except for daemons.\n\n"
                "A user other than root gives as NAME a path in a directory that root has handed over to that user.\n\n"
                "Examples of a DURATION: 500ms, 30s, 5min, 1h.",
        .examples = "coterie lock backup -- /usr/local/sbin/backup --full\n"
                    "coterie lock deploy --ttl 1min --wait=5min -- sh -c 'echo $COTERIE_LOCK_TOKEN; make deploy'",
        .options = OPTIONS(OPTION("--ttl DURATION", "how long the lease lasts without renewal, 1s to 24h; others can take it at most an eighth later",
                                  .fallback = "30s", DURATION(TTL_MIN_MS, TTL_MAX_MS, "1s to 24h, like 500ms, 30s, 5min, 1h")),
                           OPTION("--wait[=DURATION]", "wait in line for the lease, instead of failing with exit status 1 if it is held",
                                  DURATION(1, WAIT_MAX_MS, "1ms to a year, like 500ms, 30s, 5min, 1h"))),
        .rest = "COMMAND");
