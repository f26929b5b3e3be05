/* runner_steps.c: see runner_private.h. */
#include "runner_private.h"

#include "base/env.h"
#include "common/author.h"
#include "common/interrupt.h"
#include "past.h"
#include "rollback.h"
#include "rollout/differences.h"
#include "rollout/target_memory.h"
#include "turn.h"

#include <inttypes.h>
#include <string.h>
#include <unistd.h>

#define JOURNAL_LINES 2000U /* journald drops what follows a flood */
#define CUT_SHORT     "[the lines before are in `journalctl -u coterie-service` on that node]\n..."

/* --- the steps of a turn */

static bool tick(void *worker) {
        return runner_tick(&((struct worker *)worker)->runner);
}

/* A slow disk keeps the turn in this way, and one that hangs loses it. */
static void pulse(void *worker) {
        struct worker *w = worker;

        if (env_now_ms() - w->pulsed_ms < RUNNER_BUSY_MS)
                return;
        (void)tick(w); /* the next command notices an end */
        w->pulsed_ms = env_now_ms();
}

static bool notice_withdrawal(void *worker) {
        struct worker *w = worker;

        return w->runner.report.findings.survey == SURVEY_COMPLETE &&
               withdrawal_notice(&w->withdrawal, w->runner.asked);
}

static bool enter_preview(void *worker) {
        const struct worker *w = worker;
        g_autofree char *problem = target_preview(w->definition->name, w->files);

        if (problem)
                (void)dprintf(STDERR_FILENO, "%s\n", problem);
        return !problem;
}

static const char *command_of(const struct definition *d, enum step step) {
        switch (step) {
        case STEP_PREVIEW:
        case STEP_CHECK:
                return d->check;
        case STEP_STANDBY:
                return d->standby;
        case STEP_HEALTH:
                return d->health;
        case STEP_RELOAD:
                return d->reload;
        default:
                return NULL;
        }
}

static void unstage(void *worker) {
        g_clear_pointer(&((struct worker *)worker)->files, g_tree_unref);
}

static char *install(struct worker *w) {
        TARGET_OUTCOME(outcome);
        char *problem = target_install(w->definition->name, w->files, &outcome);

        reporter_say(&w->reporter, "warning", outcome.note, NULL);
        w->conflicts.count = outcome.conflicts ? outcome.conflicts->len : 0;
        REPORT_SET(w->conflicts.path, w->conflicts.count ? outcome.conflicts->pdata[0] : NULL);
        w->reowned.count = outcome.n_reowned;
        REPORT_SET(w->reowned.path, outcome.reowned);
        REPORT_SET(w->saved, w->conflicts.count ? outcome.saved : NULL);
        return problem;
}

/* A turn that fails puts the local files back, so only now have they lost to the tree. */
static char *keep(struct worker *w) {
        struct findings *f = &w->runner.report.findings;
        char *problem = target_confirm(w->definition->name);

        if (!problem) {
                f->conflicts = w->conflicts;
                f->reowned = w->reowned;
                REPORT_SET(f->saved, w->saved);
        }
        return problem;
}

static char *restore(struct worker *w) {
        g_autofree char *note = NULL;
        char *problem = target_restore(w->definition->name, &note);

        reporter_say(&w->reporter, "warning", note, NULL);
        return problem;
}

static char *work_on_files(struct worker *w, enum step step) {
        w->survey.wanted |= step != STEP_PREPARE && step != STEP_STAGE;
        switch (step) {
        case STEP_PREPARE:
                return target_obstacle(w->definition, w->view.mountpoint);
        case STEP_STAGE:
                unstage(w);
                return target_take(w->definition, w->view.mountpoint, &w->view.recall, false,
                                   &w->files);
        case STEP_INSTALL:
                return install(w);
        case STEP_KEEP:
                return keep(w);
        default:
                return restore(w);
        }
}

static bool is_publisher(void *worker) {
        const struct worker *w = worker;
        g_autoptr(GTree) ahead = target_published_ahead(w->definition->name, w->files);

        return g_tree_nnodes(ahead) > 0;
}

static bool stage_at(void *worker, struct position at, struct command_result *ret) {
        struct worker *w = worker;

        unstage(w);
        g_autofree char *problem = past_take(w, at, &w->files);
        *ret = (struct command_result){problem ? COMMAND_FAILED : COMMAND_SUCCEEDED,
                                       .reason = "failed"};
        REPORT_SET(ret->output, problem);
        if (problem)
                return false;
        g_autoptr(GTree) installed = target_installed(w->definition->name);
        FOR_FILES (f, w->files) {
                const struct target_file *old = g_tree_lookup(installed, f->path);
                if (!old || !target_digest_equal(&f->digest, &old->digest) ||
                    f->source_mode != old->source_mode || f->source_uid != old->source_uid ||
                    f->source_gid != old->source_gid)
                        return true;
        }
        return g_tree_nnodes(installed) != g_tree_nnodes(w->files);
}

/* A report has room only for the end of an output. The journal gets all of it, but once for each
 * change, since failed steps are repeated. */
static void run_command(struct worker *w, enum step step, struct command_result *ret) {
        g_autofree char *whole = NULL;

        command_run(&(struct command){command_of(w->definition, step), w->definition->timeout_ms,
                                      step == STEP_PREVIEW ? enter_preview : NULL, tick, w, &whole},
                    ret);
        w->survey.wanted |= ret->end == COMMAND_FAILED && step == STEP_CHECK;
        if (ret->end != COMMAND_FAILED || !ret->answered || step == STEP_STANDBY ||
            strlen(whole) <= COMMAND_OUTPUT_MAX)
                return;
        g_auto(GStrv) lines = g_strsplit(whole, "\n", -1);
        const guint n = g_strv_length(lines);
        for (char **line = lines + n - MIN_OF(n, JOURNAL_LINES);
             *line && strcmp(w->logged[step], w->runner.report.change) != 0; line++)
                reporter_say(&w->reporter, NULL, "output", *line);
        REPORT_SET(w->logged[step], w->runner.report.change);
        g_autofree char *text = g_strconcat(
                CUT_SHORT, g_utf8_find_next_char(ret->output + strlen(CUT_SHORT), NULL), NULL);
        REPORT_SET(ret->output, text);
}

static void run(void *worker, enum step step, struct command_result *ret) {
        struct worker *w = worker;

        if (step == STEP_RELOAD) {
                w->survey.wanted = true;
                w->pulsed_ms = env_now_ms();
                target_on_progress(pulse, w);
                withdrawal_on_reload(&w->withdrawal, w->definition);
                target_on_progress(NULL, NULL);
        }
        if (command_of(w->definition, step)) {
                run_command(w, step, ret);
                return;
        }
        *ret = (struct command_result){.end = COMMAND_FAILED, .reason = "failed"};
        if (step == STEP_CONFIRM) {
                if (turn_reaches_cluster(&w->view))
                        ret->end = COMMAND_SUCCEEDED;
                return;
        }
        target_on_progress(pulse, w);
        g_autofree char *problem = work_on_files(w, step);
        target_on_progress(NULL, NULL);
        if (step == STEP_KEEP || step == STEP_RESTORE)
                withdrawal_on_turn_end(&w->withdrawal, w->definition->name);
        REPORT_SET(ret->output, problem);
        if (!problem)
                ret->end = COMMAND_SUCCEEDED;
}

/* --- what goes into the report */

static struct author last_author(struct worker *w) {
        (void)changes_wait(&w->changes, 0);
        const json_t *e = w->changes.last;
        if (!e)
                return (struct author){0};
        struct author a = {
                .known = true, .node = cli_number(e, "node"), .uid = cli_number(e, "uid")};
        g_autofree char *node = g_strdup_printf("node %" PRIu64, a.node);
        REPORT_SET(a.name, view_node_name(&w->view, a.node) ?: node);
        REPORT_SET(a.user, user_text((uint32_t)a.uid, (char[USER_TEXT]){0}));
        a.login = login_from_json(e);
        if (a.login.known)
                REPORT_SET(a.login_user, user_text(a.login.uid, (char[USER_TEXT]){0}));
        REPORT_SET(a.program, cli_text(e, "program"));
        REPORT_SET(a.position, cli_text(e, "position"));
        return a;
}

static void describe(void *worker, struct failure *f) {
        struct worker *w = worker;
        json_auto_t *paths = path_set_list(&f->paths);

        REPORT_SET(f->name, view_node_name(&w->view, f->node));
        f->author = last_author(w);
        f->not_to_revert = (uint64_t)paths_not_to_revert(w->definition, w->view.mountpoint, paths,
                                                         w->reporter.good_links);
}

static void note_good(void *worker) {
        struct worker *w = worker;

        json_decref(w->reporter.good_links);
        w->reporter.good_links = paths_linked(w->definition, w->view.mountpoint, &w->view.recall);
}

/* One path that exists shows that the definition is about this tree; the others may be optional. */
static void find_missing(struct worker *w, struct findings *f) {
        const GPtrArray *paths = w->definition->paths;
        json_t *seen = json_object();
        const char *never_seen = NULL;
        bool any_exists = false;

        for (guint i = 0; i < paths->len; i++) {
                const char *path = paths->pdata[i];
                const bool exists = access(path, F_OK) == 0;
                any_exists |= exists;
                if (exists || cli_flag(w->reporter.seen, path))
                        (void)json_object_set_new(seen, path, json_true());
                else
                        never_seen = path;
        }
        json_decref(w->reporter.seen);
        w->reporter.seen = seen;
        REPORT_SET(f->missing, any_exists ? NULL : never_seen);
}

static void survey(void *worker, struct findings *f) {
        struct worker *w = worker;
        const uint64_t began_ms = env_now_ms();

        find_missing(w, f);
        if (!chore_is_due(&w->survey))
                return;
        w->pulsed_ms = began_ms;
        target_on_progress(worker_on_reading, w);
        g_autoptr(GArray) differences = differences_survey(w->definition, true, f);
        f->withheld = f->survey == SURVEY_COMPLETE &&
                      withdrawal_on_survey(&w->withdrawal, w->definition->name, differences) &&
                      !w->runner.report.standby;
        target_on_progress(NULL, NULL);
        chore_done(&w->survey, began_ms);
}

/* --- the rest of the host */

static uint64_t now_ms(void *worker) {
        (void)worker;
        return env_now_ms();
}

static void sleep_ms(void *worker, unsigned ms) {
        (void)worker;
        g_usleep((gulong)ms * 1000);
}

static bool is_stopping(void *worker) {
        (void)worker;
        return interrupted();
}

static const struct paths_digests *read_paths(void *worker, const struct path_set *paths) {
        const struct tree_reader tree = view_tree(&((struct worker *)worker)->view);

        return tree.read(tree.ctx, paths);
}

/* What this reads is newer than the position of the look, so the next look does not keep it. */
static void read_again(void *worker) {
        struct worker *w = worker;

        w->pulsed_ms = env_now_ms();
        view_follow(&w->view, &w->paths);
        w->reading.wanted = true;
}

static enum attempt revert(void *worker, struct position to, char **ret_problem) {
        struct worker *w = worker;

        w->reading.wanted = true;
        return rollback(&w->reporter, to, ret_problem);
}

static bool take_turn(void *worker, uint64_t ttl_ms) {
        struct worker *w = worker;

        w->reading.wanted = true; /* the feed may lag behind the lease */
        return turn_take(&w->turn, &w->view, ttl_ms);
}

static enum renewal renew_turn(void *worker) {
        return turn_renew(((struct worker *)worker)->turn);
}

static void release_turn(void *worker) {
        turn_release(&((struct worker *)worker)->turn);
}

static bool publish(void *worker) {
        return reporter_publish(&((struct worker *)worker)->reporter);
}

static void say(void *worker, const char *severity, const char *text, const char *detail) {
        reporter_say(&((struct worker *)worker)->reporter, severity, text, detail);
}

const struct runner_host worker_host = {.now_ms = now_ms,
                                        .sleep = sleep_ms,
                                        .is_stopping = is_stopping,
                                        .read = read_paths,
                                        .read_again = read_again,
                                        .revert = revert,
                                        .take_turn = take_turn,
                                        .renew_turn = renew_turn,
                                        .release_turn = release_turn,
                                        .run = run,
                                        .stage_at = stage_at,
                                        .is_publisher = is_publisher,
                                        .unstage = unstage,
                                        .publish = publish,
                                        .say = say,
                                        .describe = describe,
                                        .note_good = note_good,
                                        .survey = survey,
                                        .notice_withdrawal = notice_withdrawal};
