/* run.c: `coterie service run`: one process per service, so that none can hold up another. */
#include "base/child.h"
#include "common/interrupt.h"
#include "erasure.h"
#include "rollout/target_memory.h"
#include "runner.h"
#include "service/roster.h"
#include "service/service.h"
#include "service/view.h"

#include <fcntl.h>
#include <poll.h>
#include <signal.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#define LOOK_MS    500
#define LOCK_TRIES 6 /* for the processes of a killed runner to end */

struct service_run {
        const struct cli *cli;
        GPtrArray *definitions;
        pid_t *runners; /* per definition; 0: not running */
        int lock;
        struct erasure erasure;
};

static json_t *ask(const struct service_run *r, const char *command, const char *first,
                   const char *second) {
        return cli_ask_quietly(r->cli, r->cli->timeout_ms, second ? 3 : 2,
                               (const char *const[]){command, first, second});
}

/* A runner is meant to be started before the daemon, too. Returns this node's status values. */
static json_t *await_daemon(const struct service_run *r) {
        for (bool told = false; !interrupted(); told = true) {
                json_t *self = ask(r, "node", "get", "self");
                if (self)
                        return self;
                if (!told)
                        (void)cli_fail(r->cli, 0, "waiting for coteried (run directory %s)",
                                       r->cli->run_dir);
                (void)poll(NULL, 0, LOOK_MS);
        }
        return NULL;
}

static int lock(struct service_run *r) {
        g_autofree char *path = g_build_filename(r->cli->run_dir, RUNNER_LOCK, NULL);

        r->lock = open(path, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (r->lock < 0)
                return cli_fail(r->cli, CTL_FAILED, "%s: %s", path, strerror(errno));
        for (int i = 0; i < LOCK_TRIES; i++, (void)poll(NULL, 0, LOOK_MS))
                if (flock(r->lock, LOCK_EX | LOCK_NB) == 0)
                        return 0;
        return cli_fail(r->cli, CTL_FAILED,
                        "it is already running on this node; restart coterie-service.service");
}

static void report_problems(const struct service_run *r) {
        json_auto_t *history = ask(r, "get", "history", NULL);
        const bool off = history && cli_number(json_array_get(history, 0), "value") == 0;

        if (r->definitions->len == 0)
                (void)cli_fail(r->cli, 0, "%s has no NAME.conf, so there is nothing to do",
                               definitions_directory());
        for (guint i = 0; i < r->definitions->len; i++) {
                const struct definition *d = r->definitions->pdata[i];
                if (d->mistake)
                        (void)cli_fail(r->cli, 0, "warning: %s", d->mistake);
                if (d->problem)
                        (void)cli_fail(r->cli, 0, "%s", d->problem);
                else if (d->reverts && off)
                        (void)cli_fail(r->cli, 0,
                                       "%s: the history is off, so a failed change cannot be "
                                       "reverted; run `coterie set history=yes`",
                                       d->name);
        }
}

struct run_service {
        struct cli cli;
        const struct definition *definition;
};

static pid_t supervisor;

/* The supervisor's death sends SIGCONT, because SIGTERM would not reach a paused process. */
static void stop_if_orphaned(int number) {
        (void)number;
        if (getppid() != supervisor)
                (void)raise(SIGTERM);
}

static int run_service(void *service) {
        struct run_service *s = service;
        g_autofree char *label = g_strconcat("service ", s->definition->name, NULL);

        (void)signal(SIGCONT, stop_if_orphaned);
        stop_if_orphaned(SIGCONT); /* it may have died before the handler was set */
        s->cli.command = label;
        runner_run(&s->cli, s->definition);
        return 0;
}

static void supervise(struct service_run *r) {
        const guint n = r->definitions->len;

        supervisor = getpid();
        while (!interrupted()) {
                for (guint i = 0; i < n; i++) {
                        const struct definition *d = r->definitions->pdata[i];
                        if (r->runners[i] && child_has_ended(r->runners[i], NULL)) {
                                (void)cli_fail(r->cli, 0, "%s: its process has ended", d->name);
                                r->runners[i] = 0;
                        } else if (!r->runners[i] && definition_name_is_valid(d->name)) {
                                const struct child c = {.run = run_service,
                                                        .ctx = &(struct run_service){*r->cli, d},
                                                        .death_signal = SIGCONT};
                                (void)child_start(&c, &r->runners[i]); /* else in the next round */
                        }
                }
                erasure_serve(&r->erasure, LOOK_MS * 2);
        }
        for (guint i = 0; i < n; i++)
                if (r->runners[i])
                        child_signal(r->runners[i], SIGTERM);
        for (guint i = 0; i < n; i++)
                if (r->runners[i])
                        (void)child_wait(r->runners[i]);
}

int service_run(struct cli *cli) {
        g_autoptr(GPtrArray) definitions = definitions_load();
        struct service_run r = {
                .cli = cli,
                .definitions = definitions,
                .lock = -1,
                .erasure = {.cli = cli, .definitions = definitions, .bell = -1, .watch = -1}};

        if (!definitions)
                return cli_fail(cli, CTL_FAILED, "%s: %s", definitions_directory(),
                                strerror(errno));
        cli->json = true;               /* no progress */
        (void)signal(SIGTERM, SIG_DFL); /* the runners end by it, also if the caller ignored it */
        interrupt_catch();
        json_auto_t *self = await_daemon(&r);
        if (!self)
                return 0;
        g_autofree pid_t *runners = g_new0(pid_t, definitions->len);
        r.runners = runners;
        int exit = erasure_listen(&r.erasure) ?: lock(&r) ?: roster_publish(cli, definitions);
        if (exit == 0) {
                target_retire_undefined(definitions);
                report_problems(&r);
        }
        if (exit == 0 && definitions->len > 0)
                supervise(&r);
        else if (exit == 0)
                erasure_serve(&r.erasure, 0); /* for the services that it has had */
        cleanup_fdp_(&r.lock);
        erasure_done(&r.erasure);
        return exit;
}
