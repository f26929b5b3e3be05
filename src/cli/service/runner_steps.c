/* runner_steps.c: see runner_private.h.
 *
 * A turn is: stage, check, standby, health, install, reload, health. The first health test tells a
 * node that is unhealthy anyway from one that the change breaks. From the installation to the end,
 * the report says that nothing known is loaded, so a death in between is no success, and `trial`
 * makes the next runner put the last good copy back. */
#include "runner_private.h"

#include "base/env.h"
#include "common/interrupt.h"
#include "rollout/command.h"
#include "rollout/target.h"

#include <inttypes.h>
#include <pwd.h>
#include <string.h>
#include <unistd.h>

#define HEALTH_MS 1000U /* before each try; a reload may return before it takes effect */
#define PROBE_MS  2000U /* for how long the health test is repeated without a reload */

struct steps {
        struct runner *runner;
        bool in_turn; /* the steps end with the turn */
        GTree *files;
        uint64_t pulsed_ms;
        const char *step; /* the last one */
        struct command_result result;
};

void runner_learn(struct runner *r, enum event e) {
        r->report.standing = decision_after(r->report.standing, &r->facts, e);
}

bool runner_is_unchanged(const struct runner *r) {
        char change[STATE_TEXT];

        return paths_change(r->view.root, json_object_get(r->report.json, "paths"), change) == 0 &&
               strcmp(change, cli_text(r->report.json, "change")) == 0;
}

static bool may_continue(const struct steps *s) {
        return !interrupted() && (turn_keep(&s->runner->turn) || !s->in_turn);
}

static bool tick(void *steps) {
        const struct steps *s = steps;

        (void)report_publish(&s->runner->report); /* the next look tries again */
        return may_continue(s);
}

/* A slow disk keeps the turn in this way, and one that hangs loses it. */
static void pulse(void *steps) {
        struct steps *s = steps;

        if (env_now_ms() - s->pulsed_ms < BUSY_MS)
                return;
        (void)tick(s); /* the next command notices an end */
        s->pulsed_ms = env_now_ms();
}

static bool enter_preview(void *steps) {
        const struct steps *s = steps;

        target_on_progress(NULL, NULL);
        g_autofree char *problem = target_preview(s->runner->definition->name, s->files);
        if (problem)
                (void)dprintf(STDERR_FILENO, "%s\n", problem);
        return !problem;
}

static bool is_at(const struct steps *s, const char *step) {
        return g_strcmp0(s->step, step) == 0;
}

/* --- Each of these returns whether to go on. If not, s->result says why. */

static bool go_on_if(struct steps *s, bool condition) {
        s->result.end = COMMAND_CANCELED;
        return condition;
}

/* Takes the result of a function of target.h. */
static bool went_well(struct steps *s, const char *step, char *problem) {
        if (!problem)
                return true;
        g_autofree char *valid = g_utf8_make_valid(problem, -1);
        s->step = step;
        s->result = (struct command_result){.end = COMMAND_FAILED, .reason = "failed"};
        (void)g_utf8_strncpy(s->result.output, valid,
                             COMMAND_OUTPUT_MAX / (g_str_is_ascii(valid) ? 1 : 4));
        g_free(problem);
        return false;
}

static bool run(struct steps *s, const char *step, const char *text) {
        if (!text)
                return true;
        if (!go_on_if(s, may_continue(s)))
                return false;
        s->step = step;
        command_run(&(struct command){text, s->runner->definition->timeout_ms,
                                      is_at(s, "check") && s->files ? enter_preview : NULL, tick,
                                      s},
                    &s->result);
        if (s->result.unprepared) /* the preview has met what would stop the installation */
                return went_well(s, "install", g_strdup(s->result.output));
        return s->result.end == COMMAND_SUCCEEDED;
}

static bool pause_before_health(struct steps *s) {
        for (const uint64_t end = env_now_ms() + HEALTH_MS; env_now_ms() < end;
             g_usleep(BUSY_MS * 1000))
                if (!go_on_if(s, tick(s)))
                        return false;
        return true;
}

static bool is_healthy(struct steps *s, uint64_t within_ms) {
        const struct definition *d = s->runner->definition;
        const uint64_t deadline = env_now_ms() + MIN_OF(within_ms, d->timeout_ms);

        while (!run(s, "health", d->health))
                if (s->result.end != COMMAND_FAILED || env_now_ms() >= deadline ||
                    (s->in_turn && !runner_is_unchanged(s->runner)) || !pause_before_health(s))
                        return false;
        return true;
}

/* A command that cannot answer must not get a stopped service started. */
static bool ask_standby(struct steps *s) {
        struct runner *r = s->runner;
        const char *text = r->definition->standby;

        const bool standby = text && run(s, "standby", text);
        if (text && s->result.end == COMMAND_CANCELED)
                return false;
        r->facts.standby = standby;
        report_put(&r->report, "standby", json_boolean(r->facts.standby));
        return !text || s->result.answered;
}

static bool reload(struct steps *s) {
        const struct definition *d = s->runner->definition;

        return s->runner->facts.standby ||
               (run(s, "reload", d->reload) &&
                (!d->health || (pause_before_health(s) && is_healthy(s, d->timeout_ms))));
}

static bool test_before_reload(struct steps *s) {
        struct runner *r = s->runner;

        if (r->facts.standby) {
                runner_learn(r, EVENT_ON_STANDBY);
                return go_on_if(s, !decision_yields(r->report.standing, &r->facts));
        }
        if (!r->definition->health || r->report.standing.first ||
            !view_latest(&r->view, r->report.json, "good", NULL))
                return true;
        const bool healthy = is_healthy(s, PROBE_MS);
        if (s->result.end == COMMAND_CANCELED)
                return false;
        runner_learn(r, healthy ? EVENT_HEALTHY_BEFORE : EVENT_UNHEALTHY_BEFORE);
        return go_on_if(s, !decision_yields(r->report.standing, &r->facts)) &&
               (healthy || ask_standby(s)); /* it may just have been stopped */
}

static bool run_turn(struct steps *s) {
        struct runner *r = s->runner;
        const struct definition *d = r->definition;
        TARGET_OUTCOME(outcome);

        if (!went_well(s, "install", target_obstacle(d, r->view.mountpoint)) ||
            !went_well(s, "stage", target_take(d, r->view.mountpoint, false, &s->files)) ||
            !run(s, "check", d->check) || !ask_standby(s) || !test_before_reload(s) ||
            !go_on_if(s, turn_confirm(&r->turn) && runner_is_unchanged(r) && !interrupted()))
                return false;
        if (d->n_targets > 0)
                report_put(&r->report, "trial",
                           json_pack("{ssss}", "loaded", cli_text(r->report.json, "loaded"),
                                     "position", cli_text(r->report.json, "position")));
        report_set(&r->report, "loaded", "");
        report_set(&r->report, "position", "");
        runner_learn(r, EVENT_RELOADING);
        s->step = "install";
        const bool installed = report_publish(&r->report) &&
                               went_well(s, "install", target_install(d->name, s->files, &outcome));
        report_announce(&r->report, "warning", outcome.note);
        /* The service may have been stopped meanwhile, or started with the old files. */
        if (!installed || !ask_standby(s) || !reload(s))
                return false;
        /* If the runner dies now, nobody knows which of the two copies is the good one. */
        (void)json_object_clear(json_object_get(r->report.json, "trial"));
        (void)report_publish(&r->report);
        return went_well(s, "install", target_confirm(d->name));
}

/* --- failures */

static json_t *author(struct runner *r) {
        (void)changes_wait(&r->changes, 0);
        const json_t *e = r->changes.last;
        if (!e)
                return NULL;
        const struct passwd *user = getpwuid((uid_t)cli_number(e, "uid"));
        g_autofree char *uid = g_strdup_printf("uid %" PRIu64, cli_number(e, "uid"));
        g_autofree char *node = g_strdup_printf("node %" PRIu64, cli_number(e, "node"));
        return json_pack("{sOsssOssssss}", "node", json_object_get(e, "node"), "name",
                         view_node_name(&r->view, cli_number(e, "node")) ?: node, "uid",
                         json_object_get(e, "uid"), "user", user ? user->pw_name : uid, "program",
                         cli_text(e, "program"), "position", cli_text(e, "position"));
}

static char *with_output(const struct steps *s, const char *what) {
        const char *output = s->result.output;

        return g_strdelimit(g_strconcat(what, output[0] ? ": " : "", output, NULL), "\n", ' ');
}

static enum health symptom_of(const struct steps *s) {
        return is_at(s, "health")   ? HEALTH_DOWN
               : is_at(s, "reload") ? HEALTH_FAILS_RELOAD
                                    : HEALTH_FAILS_CHECK;
}

/* As after the package was removed here. The other nodes must then judge the change. */
static bool refuses_good_copy(struct steps *failed) {
        struct runner *r = failed->runner;
        struct steps s = {.runner = r};

        if (!r->facts.isolated || r->facts.n_peers == 0 || !cli_text(r->report.json, "good")[0] ||
            run(&s, "check", r->definition->check))
                return false;
        failed->result.end = s.result.end; /* a canceled check blames neither node nor change */
        return s.result.end == COMMAND_FAILED;
}

/* Returns whether the failure counts against the change. */
static bool condemn(const struct steps *s) {
        struct runner *r = s->runner;

        if (is_at(s, "standby") || is_at(s, "install") ||
            !decision_condemns(r->report.standing, &r->facts, symptom_of(s)))
                return false;
        const json_t *self = json_array_get(r->view.members, 0);
        json_t *paths = json_object_get(r->report.json, "paths");
        const json_int_t spared = paths_spared(r->definition, r->view.mountpoint, paths,
                                               json_object_get(r->report.json, "good_links"));
        json_t *failure =
                json_pack("{sOssssssssso*sOsssssI}", "node", json_object_get(self, "node"), "name",
                          cli_text(self, "name"), "step", s->step, "reason", s->result.reason,
                          "output", s->result.output, "author", author(r), "paths", paths, "change",
                          cli_text(r->report.json, "change"), "commands",
                          cli_text(r->report.json, "commands"), "spared", spared);
        g_autofree char *what = failure_text(failure), *text = with_output(s, what);

        runner_learn(r, EVENT_CONDEMNED);
        report_put(&r->report, "failure", failure);
        (void)report_publish(&r->report);
        report_announce(&r->report, "err", text);
        return true;
}

static void set_problem(const struct steps *s) {
        struct runner *r = s->runner;
        g_autofree char *what =
                g_strdup_printf("the service fails on this node: %s %s", s->step, s->result.reason);
        g_autofree char *text = with_output(s, what);

        if (!g_str_has_prefix(cli_text(r->report.json, "problem"), what))
                report_announce(&r->report, "err", text);
        report_set(&r->report, "problem", text);
}

static void blame_node(const struct steps *s) {
        struct standing *standing = &s->runner->report.standing;

        *standing = decision_after_own_fault(*standing, symptom_of(s));
        set_problem(s);
}

/* --- the actions */

void runner_restore(struct runner *r) {
        const json_t *trial = json_object_get(r->report.json, "trial");
        struct steps s = {.runner = r};
        g_autofree char *note = NULL;

        if (!trial)
                return;
        report_set(&r->report, "phase", PHASE_RUNNING);
        target_on_progress(pulse, &s);
        const bool restored = went_well(&s, "restore", target_restore(r->definition->name, &note));
        target_on_progress(NULL, NULL);
        report_announce(&r->report, "warning", note);
        if (restored && !interrupted() && ask_standby(&s) && reload(&s)) {
                runner_learn(r, EVENT_RESTORED);
                report_set(&r->report, "loaded",
                           r->facts.isolated ? cli_text(trial, "loaded") : "");
                report_set(&r->report, "position",
                           r->facts.isolated ? cli_text(trial, "position") : "");
                report_announce(&r->report, "warning", "put the last good copy back");
        } else if (interrupted()) {
                (void)cli_fail(r->cli, 0, "stopped during a turn; %s",
                               restored ? "the service may not run the installed files until "
                                          "the runner starts again"
                                        : s.result.output);
                return;
        } else if (r->facts.isolated || !restored) {
                blame_node(&s);
                r->report.standing.tried = false;
        }
        (void)json_object_del(r->report.json, "trial");
        (void)report_publish(&r->report);
}

/* The commands may read the tree itself, so their results count only if it has not changed. A crash
 * of the daemon makes their calls fail; it also ends the turn, and that failure does not count. */
void runner_load(struct runner *r) {
        struct steps s = {.runner = r, .in_turn = true, .step = "stage"};

        report_set(&r->report, "phase", PHASE_RUNNING);
        if (!report_publish(&r->report))
                return;
        target_on_progress(pulse, &s);
        const bool passed = run_turn(&s);
        target_on_progress(NULL, NULL);
        g_clear_pointer(&s.files, g_tree_unref);
        if (passed)
                (void)json_object_del(r->report.json, "trial");
        else if (is_at(&s, "check") && s.result.end == COMMAND_FAILED && refuses_good_copy(&s))
                r->report.standing.health = HEALTH_FAILS_CHECK;
        if (!(passed && r->facts.isolated) && !runner_is_unchanged(r)) {
                (void)cli_fail(
                        r->cli, 0,
                        "the paths changed or became unreadable during the turn; starting over");
        } else if (passed) {
                report_set(&r->report, "loaded", r->state);
                report_set_position(&r->report, "position");
                runner_learn(r, EVENT_LOADED);
                (void)cli_fail(r->cli, 0, "%s state %s",
                               r->facts.standby ? "on standby with" : "loaded", r->state);
        } else if (!interrupted() && turn_is_lost(&r->turn)) {
                (void)cli_fail(r->cli, 0, "the turn was lost during the %s step; starting over",
                               s.step);
        } else if (s.result.end == COMMAND_FAILED && !condemn(&s)) {
                runner_restore(r); /* which may show that the node is sound after all */
                if (!condemn(&s))
                        blame_node(&s);
        }
        runner_restore(r);
        if (!interrupted())
                (void)report_publish(&r->report);
        r->probed_ms = env_now_ms();
}

void runner_probe(struct runner *r) {
        struct steps s = {.runner = r};

        if (report_is(r->report.json, PHASE_HELD) || report_is(r->report.json, PHASE_INVALID))
                report_set(&r->report, "phase", PHASE_WAITING);
        const bool passed = ask_standby(&s) && (r->facts.standby || is_healthy(&s, PROBE_MS));
        if (interrupted() || !runner_is_unchanged(r))
                return;
        runner_learn(r, passed ? EVENT_PROBE_PASSED : EVENT_PROBE_FAILED);
        if (!passed)
                set_problem(&s);
        r->probed_ms = env_now_ms();
}
