/* launch.c: running a daemon: signals, the loop, foreground and background. */
#include "daemon/daemon.h"
#include "admin/owner_names.h"
#include "admin/holders.h"
#include "base/disk_wait.h"
#include "wiring.h"

#include "admin/caller.h"
#include "base/env.h"
#include "base/failpoint.h"
#include "base/io.h"
#include "base/log.h"
#include "base/waker.h"
#include "engine/note.h"
#include "engine/scrub.h"
#include "guardian/crash.h"
#include "service.h"
#include "status_text.h"
#include "restart/standby.h"
#include <fcntl.h>
#include <limits.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/signalfd.h>
#include <unistd.h>

/* --- running */

static void reload(struct daemon *d, const struct signalfd_siginfo *info) {
        struct op_caller sender = {.uid = info->ssi_uid, .pid = (int32_t)info->ssi_pid};

        caller_identify(&sender);
        mount_settings_reload(d->admin.settings, &sender);
}

static void handle_signal(struct daemon *d, int fd) {
        struct signalfd_siginfo info;

        while (read(fd, &info, sizeof(info)) == (ssize_t)sizeof(info)) {
                if (info.ssi_signo == SIGHUP)
                        reload(d, &info);
                else
                        daemon_request_stop(d, 0);
        }
}

static int sooner(int a_ms, int b_ms) { /* -1: never */
        return a_ms < 0 || (b_ms >= 0 && b_ms < a_ms) ? b_ms : a_ms;
}

static void begin_liveness(struct daemon *d) {
        liveness_enter(&d->liveness, (struct liveness_phase){.kind = PHASE_SERVING,
                                                             .engine = d->engine,
                                                             .ctl = d->ctl,
                                                             .edge = atomic_load(&d->edge),
                                                             .wake = d->wake});
}

static void run(struct daemon *d, int signals) {
        const struct conflict_listener listener = {.raised = extension_alarm, .ctx = &d->extension};
        struct status_text status = {0};
        struct owner_lookup *lookup = NULL;
        uint64_t review_ms = 0;

        while (!atomic_load(&d->stop)) {
                struct pollfd fds[] = {{.fd = signals, .events = POLLIN}, {.fd = d->wake, .events = POLLIN}, {.fd = d->note_watch, .events = POLLIN}};
                int due_ms = sooner(images_tick(d->admin.images), conflict_alarm_tick(d->admin.alarm, &listener));
                if (!d->cluster.standalone) {
                        due_ms = sooner(due_ms, conf_installer_tick(d->admin.installer));
                        due_ms = sooner(due_ms, daemon_heal(d));
                        due_ms = sooner(due_ms, slow_tick(d->report.slow));
                        due_ms = sooner(due_ms, owner_names_tick(&lookup, d->admin.nodekeys));
                        mount_settings_follow_ring(d->admin.settings, &d->cluster);
                        pong_answer(d->admin.nodekeys);
                        founding_announce_import(&d->cluster, d->state, d->admin.nodekeys);
                        if (nodekeys_follow_name(d->admin.nodekeys))
                                fs_node_renamed(d->fs);
                }
                due_ms = sooner(due_ms, daemon_resume_finish(d));
                due_ms = sooner(due_ms, write_rate_tick(d->report.write_rate, d->engine));
                due_ms = sooner(due_ms, eraser_tick(d->admin.eraser));
                due_ms = sooner(due_ms, audit_tick(d->admin.audit));
                due_ms = sooner(due_ms, holders_tick(d->fs, &review_ms));
                due_ms = sooner(due_ms, extension_tick(&d->extension));
                status_text_update(&status, &d->cluster, d->fs);
                daemon_follow_group(d);
                liveness_step(&d->liveness);
                int n = poll(fds, ARRAY_LEN(fds), due_ms);
                if (n > 0 && fds[0].revents)
                        handle_signal(d, signals);
                if (n > 0 && fds[1].revents)
                        waker_clear(d->wake); /* only the flags count */
                if (n > 0 && fds[2].revents) {
                        note_watch_clear(d->note_watch);
                        engine_renew_note(d->engine);
                }
                daemon_restart(d);
        }
        owner_lookup_release(lookup);
}

static int block_signals(void) {
        sigset_t set;

        (void)sigemptyset(&set);
        (void)sigaddset(&set, SIGTERM);
        (void)sigaddset(&set, SIGINT);
        (void)sigaddset(&set, SIGHUP);
        (void)sigprocmask(SIG_BLOCK, &set, NULL); /* threads inherit it */
        (void)signal(SIGPIPE, SIG_IGN);
        return signalfd(-1, &set, SFD_CLOEXEC | SFD_NONBLOCK);
}

/* What a daemon is started with. */
struct launch {
        struct options *options;
        struct origin origin;
        struct resume *resume; /* NULL: it mounts anew */
        const struct extension *extension;
};

static void init(struct daemon *d, const struct launch *l) {
        struct options *o = l->options;

        *d = (struct daemon){.options = o,
                             .origin = &l->origin,
                             .resume = l->resume,
                             .extension.ops = l->extension,
                             .network = -1,
                             .note_watch = -1,
                             .restart.client = -1,
                             .started_ms = env_monotonic_ms(env_system()),
                             .metrics = NEW(struct metrics),
                             .trace = trace_ring_new(),
                             .state = shared_state_new(env_random64(env_system()))};
        d->feed = feed_new(o->feed_size.number, d->metrics);
        (void)waker_open(&d->wake); /* -1, which poll(2) passes over, where there is none */
        (void)pthread_mutex_init(&d->lock, NULL);
        env_cond_init(&d->changed);
}

static void done(struct daemon *d) {
        crash_forget();
        cleanup_fdp_(&d->wake);
        cleanup_fdp_(&d->note_watch);
        (void)pthread_mutex_destroy(&d->lock);
        (void)pthread_cond_destroy(&d->changed);
        free(d->reason);
        group_lookup_free(d->group);
        extension_free(&d->extension);
        scrubber_free(d->admin.scrubber);
        eraser_free(d->admin.eraser);
        images_free(d->admin.images);
        feed_free(d->feed);
        free(d->report.slow);
        free(d->report.write_rate);
        service_metrics_free(d->report.services);
        conflict_alarm_free(d->admin.alarm);
        conf_installer_free(d->admin.installer);
        audit_free(d->admin.audit);
        messages_free(d->admin.messages);
        nodekeys_free(d->admin.nodekeys);
        mount_settings_free(d->admin.settings);
        free(d->metrics);
        trace_ring_free(d->trace);
}

static void log_mounted(struct daemon *d) {
        char level[OPTION_TEXT_MAX];
        const struct state *state = shared_state_read(d->state);
        struct position pos = state->pos;

        shared_state_done_read(d->state);
        mount_setting_text(d->admin.settings, "sync_level", level, sizeof(level));
        log_info("mounted %s, database %s, position (%llu, %llu), level %s", d->options->mountpoint, d->options->db.text,
                 (unsigned long long)pos.epoch, (unsigned long long)pos.seq, level);
}

/* announce: tells whoever started us, once: "" when the mount answers, else why not. */
static int run_daemon(const struct launch *l, void (*announce)(void *ctx, int exit, const char *text), void *ctx) {
        struct fault f = {.exit = 1};
        struct daemon d;
        int signals = block_signals(), status;

        init(&d, l);
        errint_t error = l->resume ? daemon_resume(&d, &f) : daemon_start(&d, &f);
        if (error < 0) {
                (void)daemon_stop(&d, !l->resume);
                announce(ctx, f.exit, f.text);
                done(&d);
                return f.exit;
        }
        log_mounted(&d);
        (void)nodekeys_set(d.admin.nodekeys, "version", COTERIE_VERSION,
                           strlen(COTERIE_VERSION)); /* fits; for `coterie doctor` elsewhere */
        begin_liveness(&d);
        service_notify("READY=1\nMAINPID=%ld", (long)getpid());
        announce(ctx, 0, "");
        disk_wait_avoid(true);
        run(&d, signals);
        disk_wait_avoid(false);
        error = daemon_stop(&d, false);
        log_info("stopped");
        status = atomic_load(&d.exit_status);
        done(&d);
        (void)close(signals);
        return error < 0 && status == 0 ? 1 : status;
}

/* --- foreground and background */

static void announce_stderr(void *ctx, int exit, const char *text) {
        (void)ctx;
        if (exit != 0)
                (void)fprintf(stderr, "coteried: %s\n", text);
}

static void announce_log(void *ctx, int exit, const char *text) {
        (void)ctx;
        if (exit != 0)
                log_error("cannot take over the mount: %s", text);
}

struct background {
        int fd;
};

/* A signal that our caller ignores can reach us through its process group, and stays pending because
 * we block it. The caller would then report success for a daemon that stops at once. */
static void discard_ignored(int number) {
        struct sigaction action;

        if (sigaction(number, NULL, &action) == 0 && action.sa_handler == SIG_IGN)
                (void)sigaction(number, &action, NULL); /* setting it anew discards the signal */
}

static void announce_parent(void *ctx, int exit, const char *text) {
        struct background *b = ctx;
        int null;

        /* Not earlier: until our parent has exited, autofs lets only the automounter's process group reach the mount point. */
        (void)setsid();
        discard_ignored(SIGINT);
        discard_ignored(SIGTERM);
        (void)dprintf(b->fd, "%c%s", (char)exit, text); /* a parent that was killed does not listen */
        null = open("/dev/null", O_RDWR | O_CLOEXEC);
        if (null >= 0) {
                (void)dup2(null, STDIN_FILENO);
                (void)dup2(null, STDOUT_FILENO);
                (void)dup2(null, STDERR_FILENO);
                if (null > STDERR_FILENO)
                        (void)close(null);
        }
        (void)close(b->fd);
}

static int wait_for_child(int fd) {
        char text[sizeof(((struct fault *)0)->text) + 2];
        size_t n = 0;

        (void)io_read_all(fd, text, sizeof(text) - 1, &n); /* else nothing was said */
        text[n] = '\0';
        if (n == 0) {
                (void)fprintf(stderr, "coteried: the daemon exited before the mount was ready; run it with -f to see why\n");
                return 1;
        }
        if (text[0] != 0)
                (void)fprintf(stderr, "coteried: %s\n", text + 1);
        return text[0];
}

/* What whoever started us has open beyond the standard files, a lock or a pipe perhaps, is not held for as long as we live. */
static void close_inherited_but(int fd) {
        if (fd > STDERR_FILENO + 1)
                (void)close_range(STDERR_FILENO + 1, (unsigned)fd - 1, 0);
        (void)close_range((unsigned)fd + 1, UINT_MAX, 0);
}

static int run_in_background(const struct launch *l) {
        int fds[2];
        pid_t pid;

        if (pipe2(fds, O_CLOEXEC) < 0 || (pid = fork()) < 0) {
                (void)fprintf(stderr, "coteried: cannot start in the background: %s\n", strerror(errno));
                return 1;
        }
        if (pid > 0) {
                (void)close(fds[1]);
                return wait_for_child(fds[0]);
        }
        struct background b = {.fd = fds[1]};
        close_inherited_but(b.fd);
        if (chdir("/") < 0)
                return 1;
        return run_daemon(l, announce_parent, &b);
}

static bool set_failpoints(void) {
        const char *failpoints = getenv("COTERIE_FAILPOINTS");

        if (!failpoints || failpoint_set(failpoints) == 0)
                return true;
        (void)fprintf(stderr, "coteried: invalid COTERIE_FAILPOINTS; the syntax is name=ERRNO@N[+];…\n");
        return false;
}

int daemon_main(struct options *o, char **argv, const struct extension *extension) {
        struct launch l = {.options = o, .extension = extension};

        if (!set_failpoints())
                return 2;
        origin_init(&l.origin, argv);
        origin_make_absolute(&l.origin, o);
        int status = o->foreground ? run_daemon(&l, announce_stderr, NULL) : run_in_background(&l);
        origin_done(&l.origin);
        return status;
}

static int run_successor(const struct successor_link *link, char **argv, const struct extension *extension) {
        CLEANUP(options_done) struct options o = {0};
        struct launch l = {.options = &o, .extension = extension};

        if (!set_failpoints())
                return 2;
        l.resume = resume_open(link, argv, &l.origin, &o);
        int status = run_daemon(&l, announce_log, NULL);
        origin_done(&l.origin);
        return status;
}

bool daemon_restart_main(int argc, char **argv, const struct extension *extension, int *ret_status) {
        struct successor_link link;

        if (argc == 3 && strcmp(argv[1], PROBE_ARGUMENT) == 0)
                *ret_status = daemon_can_resume(argv[2]);
        else if (successor_link_take(ENV_STANDBY, &link))
                *ret_status = standby_main(&link, argv);
        else if (successor_link_take(ENV_RESUME, &link))
                *ret_status = run_successor(&link, argv, extension);
        else
                return false;
        return true;
}
