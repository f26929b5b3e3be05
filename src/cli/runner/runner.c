/* runner.c: see runner.h. The paths are read again when the change feed reports an event, when
 * `wait` asks, and otherwise at a slow pace if anything in the tree has changed. */
#include "runner.h"

#include "base/env.h"
#include "common/interrupt.h"
#include "rollout/definition_digest.h"
#include "rollout/target_memory.h"
#include "runner_private.h"
#include "service/roster.h"
#include "turn.h"

#include <string.h>

#define LONG_READ_MS       2000U
#define CHECKED_MS         3000U /* between reports that differ only in `checked` */
#define CHORE_PAUSE_FACTOR 200U  /* so each takes 0.5 % of the time at most */

bool chore_is_due(const struct chore *c) {
        return c->wanted || env_now_ms() - c->done_ms >= MAX_OF((uint64_t)RUNNER_IDLE_MS,
                                                                c->took_ms * CHORE_PAUSE_FACTOR);
}

void chore_done(struct chore *c, uint64_t began_ms) {
        *c = (struct chore){.done_ms = began_ms, .took_ms = env_now_ms() - began_ms};
}

void worker_on_reading(void *worker) {
        struct worker *w = worker;

        if (env_now_ms() - w->pulsed_ms < LONG_READ_MS)
                return;
        reporter_beat(&w->reporter);
        w->pulsed_ms = env_now_ms();
}

/* A symlink outside the tree can change without an event, so the named paths are always resolved.
 */
static char *update_paths(struct worker *w) {
        const struct definition *d = w->definition;
        struct view *v = &w->view;
        json_auto_t *named = NULL, *all = NULL;
        char *problem = paths_resolve_named(d, v->mountpoint, &named);
        const uint64_t began_ms = env_now_ms();

        if (problem)
                return problem;
        (void)changes_wait(&w->changes, 0);
        if (!w->changes.stirred && !w->reading.wanted && json_equal(named, w->named) &&
            (position_cmp(v->position, v->read_at) == 0 || !chore_is_due(&w->reading)))
                return NULL;
        changes_refresh_kernel(&w->changes, v->mountpoint);
        /* The kernel's cache of a listing can lag behind that of the directory's ctime. */
        if (!w->changes.stirred && !w->reading.wanted)
                recall_forget_directories(&v->recall);
        problem = paths_resolve(d, v->mountpoint, &v->recall, &all);
        if (problem)
                return problem;
        json_decref(w->named);
        w->named = json_incref(named);
        w->paths = path_set_of(all, paths_direct(d, v->mountpoint, all));
        w->paths.is_private = paths_are_private(v->mountpoint, all, named);
        w->is_hidden = paths_are_private(v->mountpoint, all, NULL);
        /* After a new subscription, what was read is from before it. */
        w->changes.stirred = !changes_follow(&w->changes, w->cli, all);
        w->pulsed_ms = env_now_ms();
        v->memory.restarts_list = !w->runner.settling.pending_ms;
        view_follow(v, &w->paths);
        w->checked = w->changes.told;
        w->checked_ms = env_now_ms();
        const bool is_readable = view_tree(v).read(v, &w->paths)->state[0];
        chore_done(&w->reading, began_ms);
        w->reading.wanted = !is_readable;
        return NULL;
}

/* A user who cannot compute the digests takes them from the reports, and must know how recent they
 * are. Without an event they still hold, unless a file has a further name outside the paths.
 * Returns when to look again at the latest. */
static int advance_checked(struct worker *w, const struct paths_digests *digests) {
        if (position_cmp(w->checked, w->changes.told) == 0 || w->changes.fd < 0)
                return RUNNER_IDLE_MS;
        if (env_now_ms() - w->checked_ms < CHECKED_MS)
                return RUNNER_RETRY_MS;
        if (digests->has_hard_links) {
                w->reading.wanted = true;
                return 0;
        }
        w->checked = w->changes.told;
        w->checked_ms = env_now_ms();
        return RUNNER_IDLE_MS;
}

/* Reading many files takes long, and `wait` gives up on a service without a report. */
static int begin(struct worker *w) {
        view_read_reports(&w->view);
        reporter_recall(&w->reporter);
        if (target_awaits_turn(w->definition->name)) /* as with another definition */
                w->runner.report.targets[0] = w->runner.report.commands[0] = '\0';
        runner_begin(&w->runner);
        w->runner.report.definition = w->definition->problem
                                              ? (struct definition_id){0}
                                              : definition_id_of(w->definition, w->view.mountpoint);
        w->has_begun = true;
        return 0;
}

/* The runner does not follow the file, because nothing tells a finished definition from one that is
 * half written, or that waits for `service adopt` to give it a target. It only reports the edit. */
static void compare_definition_file(struct worker *w) {
        const uint64_t began_ms = env_now_ms();
        struct report *report = &w->runner.report;

        if (!chore_is_due(&w->comparison))
                return;
        CLEANUP(definition_freep) struct definition *now = definition_load(w->definition->name);
        report->findings.edit = definition_edit_of(report->definition, now, w->view.mountpoint);
        chore_done(&w->comparison, began_ms);
}

static void share_outputs(struct worker *w) {
        g_autofree char *problem = check_outputs_share(&w->outputs, &w->view, &w->runner.report);

        reporter_say(&w->reporter, "warning", problem, nullptr);
}

static int look(struct worker *w) {
        struct view *v = &w->view;
        const uint64_t asked = view_asked(v);
        const char *obstacle = view_open(v);

        if (obstacle) {
                reporter_complain(&w->reporter, obstacle);
                runner_release_turn(&w->runner);
                return RUNNER_RETRY_MS;
        }
        reporter_refresh(&w->reporter);
        if (!w->has_begun)
                return begin(w);
        if (asked > w->runner.asked)
                w->reading.wanted = w->survey.wanted = w->comparison.wanted = true;
        compare_definition_file(w);
        g_autofree char *problem = g_strdup(w->definition->problem) ?: update_paths(w);
        if (!problem && w->changes.stirred && w->changes.fd >= 0)
                return 0;
        view_read_reports(v);
        share_outputs(w);
        roster_update(v, &w->runner.report);
        const struct paths_digests now =
                problem ? (struct paths_digests){} : *view_tree(v).read(v, &w->paths);
        const bool is_closed = !problem && (now.is_closed || w->is_hidden);
        const int due_ms = is_closed ? advance_checked(w, &now) : RUNNER_IDLE_MS;
        const struct sight sight = {.self = cli_number(json_array_get(v->members, 0), "node"),
                                    .writable = v->writable,
                                    .clustered = v->clustered,
                                    .tree = cli_text(v->status, "tree_id"),
                                    .position = v->position,
                                    .read_at = v->read_at,
                                    .patience_ms = view_patience_ms(v),
                                    .asked = asked,
                                    .paths = w->paths,
                                    .is_secret = w->is_hidden,
                                    .checked = is_closed ? w->checked : (struct position){},
                                    .problem = problem,
                                    .nodes = (void *)v->nodes->data,
                                    .n_nodes = v->nodes->len};
        const int rest_ms = runner_look(&w->runner, &sight);
        const int ms = MIN_OF(rest_ms, due_ms);
        if (w->reporter.delivered && !problem)
                reporter_complain(&w->reporter,
                                  v->writable ? NULL : "no quorum; nothing is reloaded meanwhile");
        if (!problem && w->changes.stirred && w->changes.fd >= 0)
                return 0; /* the turn has taken an event, which will not wake it again */
        return w->changes.fd >= 0 || problem ? ms : MIN_OF(ms, RUNNER_RETRY_MS);
}

/* A request of `wait` is no event of the feed, so it is polled for. */
static void sleep_for(struct worker *w, int ms) {
        if (ms <= RUNNER_BUSY_MS) { /* a stream of events would not let it sleep */
                g_usleep((gulong)ms * 1000);
                return;
        }
        for (; ms > 0 && !interrupted(); ms -= RUNNER_RETRY_MS)
                if (changes_wait(&w->changes, RUNNER_RETRY_MS) ||
                    view_asked(&w->view) > w->runner.asked)
                        return;
}

void runner_run(const struct cli *cli, const struct definition *d) {
        struct worker w = {
                .cli = cli,
                .definition = d,
                .runner = {.host = &worker_host, .ctx = &w, .definition = d},
                .view = {.cli = cli, .service = d->name, .memory = {worker_on_reading, &w}},
                .reporter = {.view = &w.view, .report = &w.runner.report},
                .changes.fd = -1,
                .turn = -1,
                .survey.wanted = true};
        g_autofree char *note = NULL, *problem = target_recover(d->name, &note);

        check_outputs_withdraw(cli, d->name); /* a runner that was killed has left them */
        reporter_say(&w.reporter, "warning", note, NULL);
        if (problem)
                reporter_say(&w.reporter, "err", "an interrupted turn cannot be undone", problem);
        while (!interrupted()) {
                const int ms = look(&w);
                view_close(&w.view);
                sleep_for(&w, ms);
        }
        runner_release_turn(&w.runner);
        reporter_done(&w.reporter);
        changes_done(&w.changes);
        view_done(&w.view);
        json_decref(w.named);
        withdrawal_done(&w.withdrawal);
        check_outputs_withdraw(cli, d->name);
        check_outputs_done(&w.outputs);
}
