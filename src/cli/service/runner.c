/* runner.c: see runner.h.
 *
 * There is no coordinator. Each runner looks at the tree and at the others' reports, decides what
 * it has to do, and publishes its own report:
 *
 * 1. When the change has stayed the same for `settle`, and the state is not the loaded one, it
 *    takes the turn. A node whose service may be broken goes first, so that a second bad change
 *    breaks no second node.
 * 2. With the turn it looks again, then runs check, reload and health. From the reload until the
 *    end, its report says that nothing known is loaded, so a death in between is no success.
 * 3. A failure blocks all nodes while the paths stay as they are. Every runner copies it into its
 *    report, so it outlasts the node that failed; that node keeps the turn until they have.
 * 4. With `on_failure = revert`, each runner tries once to take the change back, because the
 *    failed node may die or lack the history.
 * 5. A state is good when all nodes run it, apart from those whose runner is silent.
 *
 * The runner's memory restores the report after the daemon has restarted, and the report restores
 * the memory after the runner has. */
#include "runner.h"

#include "base/env.h"
#include "changes.h"
#include "command.h"
#include "common/interrupt.h"
#include "core/feed.h"
#include "core/nodestatus.h"
#include "rollback.h"
#include "roster.h"
#include "turn.h"

#include <inttypes.h>
#include <pwd.h>
#include <string.h>

#define BUSY_MS   100
#define RETRY_MS  500
#define IDLE_MS   30000
#define BEAT_MS   1000U
#define SILENT_MS 6000U /* behind without a beat: its runner is dead or paused */
#define HEALTH_MS 1000U /* before each try; a reload may return before it takes effect */

struct runner {
        const struct cli *cli;
        const struct definition *definition;
        char *key, *commands; /* a digest of them */
        struct view view;
        struct changes changes;
        struct turn turn;

        json_t *report;    /* as it is to be published */
        json_t *published; /* as the daemon has it */
        uint64_t beat_ms, changed_ms, good_ms;
        bool confirmed;              /* the change was the same at two looks */
        char state[STATE_TEXT];      /* of the change; "" until it has settled */
        char good[STATE_TEXT];       /* the change that was last seen to be good */
        char taken_back[STATE_TEXT]; /* the change that this runner last tried to revert */
        char *complaint;             /* the last one */
};

/* --- the report */

static const char *get(const struct runner *r, const char *key) {
        return cli_text(r->report, key);
}

static void set(struct runner *r, const char *key, const char *value) {
        (void)json_object_set_new(r->report, key, json_string(value));
}

static void set_position(struct runner *r, const char *key, struct position position) {
        char text[POSITION_TEXT];

        position_text(position, text);
        set(r, key, text);
}

static void set_first(struct runner *r, bool first) {
        (void)json_object_set_new(r->report, "first", json_boolean(first));
}

static json_t *failure_of(const json_t *report) {
        return json_object_get(report, "failure");
}

/* Once for as long as it stays the same; NULL ends it. */
static void complain(struct runner *r, const char *text) {
        if (text && g_strcmp0(text, r->complaint) != 0)
                (void)cli_fail(r->cli, 0, "%s", text);
        g_free(r->complaint);
        r->complaint = g_strdup(text);
}

static bool tell_daemon(struct runner *r, size_t n, const char *const *words) {
        CLEANUP(ctl_result_done) struct ctl_result result = {0};
        cleanup_fd int fd = -1;

        if (ctl_connect(r->cli->run_dir, r->cli->timeout_ms, &fd) < 0 ||
            ctl_ask(fd, n, words, &result) < 0)
                return false;
        if (result.status != CTL_OK) {
                g_autofree char *text =
                        g_strdup_printf("%s %s: %s", words[0], words[1], result.message);
                complain(r, text);
        }
        return result.status == CTL_OK;
}

static bool publish(struct runner *r) {
        const bool busy =
                report_is(r->report, PHASE_WAITING) || report_is(r->report, PHASE_RUNNING);

        if (busy && env_now_ms() - r->beat_ms >= BEAT_MS) {
                r->beat_ms = env_now_ms();
                (void)json_object_set_new(
                        r->report, "beat",
                        json_integer((json_int_t)cli_number(r->report, "beat") + 1));
        }
        if (json_dumpb(r->report, NULL, 0, JSON_COMPACT) > NODESTATUS_VALUE_MAX)
                (void)json_object_set_new(failure_of(r->report), "output",
                                          json_string("(too long; see the cluster log)"));
        if (json_equal(r->report, r->published))
                return true;
        cleanup_free char *text = json_dumps(r->report, JSON_COMPACT);
        if (!tell_daemon(r, 4, (const char *const[]){"node", "set", r->key, text}))
                return false;
        json_decref(r->published);
        r->published = json_deep_copy(r->report);
        return true;
}

/* To standard error and to the cluster log. */
static void announce(struct runner *r, const char *severity, const char *text) {
        char line[LIMIT_LOG_TEXT];

        (void)cli_fail(r->cli, 0, "%s", text);
        (void)snprintf(line, sizeof(line), "%s: %s", r->definition->name, text);
        (void)tell_daemon(r, 5, (const char *const[]){"log", "append", severity, "service", line});
}

static void recall(struct runner *r) {
        g_clear_pointer(&r->published, json_decref);
        FOR_NODES (n, &r->view)
                if (n->self)
                        r->published = json_incref(n->report);
        if (!r->report)
                r->report =
                        json_is_object(r->published) ? json_deep_copy(r->published) : json_object();
}

/* --- the other nodes */

static bool is_awaited(const struct view_node *n) {
        return !n->self && n->behind && n->quiet_ms < SILENT_MS;
}

static bool is_own(const struct runner *r, const json_t *failure) {
        return cli_number(failure, "node") ==
               cli_number(json_array_get(r->view.members, 0), "node");
}

/* Also not if its node has other commands by now, or has succeeded with them. */
static bool blocks(struct runner *r, const json_t *failure) {
        if (!view_blocks(&r->view, failure))
                return false;
        if (is_own(r, failure))
                return strcmp(cli_text(failure, "commands"), r->commands) == 0;
        FOR_NODES (n, &r->view)
                if (n->id == cli_number(failure, "node") && !n->behind &&
                    report_is(n->report, PHASE_CURRENT))
                        return false;
        return true;
}

/* A reverted failure stays in the report until the next change, for people to see. */
static void update_failure(struct runner *r) {
        const json_t *own = failure_of(r->report);
        const char *change = view_change(&r->view, json_object_get(own, "paths"));

        if (change[0] && !blocks(r, own) && strcmp(change, cli_text(own, "after")) != 0)
                (void)json_object_del(r->report, "failure");
        FOR_NODES (n, &r->view) {
                const json_t *theirs = failure_of(n->report);
                const bool original = cli_number(theirs, "node") == n->id;
                own = failure_of(r->report);
                if (n->self || !blocks(r, theirs) ||
                    (blocks(r, own) && (!original || is_own(r, own))))
                        continue;
                if (is_own(r, theirs)) /* from before a reboot */
                        set_first(r, true);
                (void)json_object_set_new(r->report, "failure", json_deep_copy(theirs));
        }
}

static bool all_know_of_failure(struct runner *r) {
        FOR_NODES (n, &r->view)
                if (is_awaited(n) && !view_blocks(&r->view, failure_of(n->report)))
                        return false;
        return true;
}

static bool yields(const struct runner *r) {
        FOR_NODES (n, &r->view) {
                if (!is_awaited(n))
                        continue;
                if (cli_flag(n->report, "first") && !cli_flag(r->report, "first"))
                        return true;
                if (r->turn.fd < 0 && report_is(n->report, PHASE_RUNNING))
                        return true; /* each request for the lease would be an operation */
        }
        return false;
}

static void update_good(struct runner *r) {
        const bool known = strcmp(r->good, get(r, "change")) == 0;

        if (!r->view.writable || (known && env_now_ms() - r->good_ms < IDLE_MS))
                return;
        FOR_NODES (n, &r->view)
                if (is_awaited(n) || (!n->self && !n->behind && report_is(n->report, PHASE_HELD)))
                        return;
        r->good_ms = env_now_ms();
        if (!known)
                set_position(r, "good", r->view.position);
        set_position(r, "still_good", r->view.position);
        (void)g_strlcpy(r->good, get(r, "change"), sizeof(r->good));
}

static const char *latest(const struct runner *r, const char *key) {
        const char *best = get(r, key);

        FOR_NODES (n, &r->view) {
                struct position ours, theirs;
                if (position_parse(cli_text(n->report, key), &theirs) == 0 &&
                    (position_parse(best, &ours) < 0 || position_cmp(theirs, ours) > 0))
                        best = cli_text(n->report, key);
        }
        return best;
}

/* --- a turn */

static bool tick(void *runner) {
        struct runner *r = runner;

        (void)publish(r); /* the next look tries again */
        return !interrupted() && turn_keep(&r->turn);
}

static bool is_unchanged(const struct runner *r) {
        char change[STATE_TEXT];

        return paths_change(r->view.root, json_object_get(r->report, "paths"), change) == 0 &&
               strcmp(change, get(r, "change")) == 0;
}

static bool run(struct runner *r, const char *text, uint64_t timeout_ms,
                struct command_result *ret) {
        command_run(&(struct command){text, timeout_ms, .tick = tick, .ctx = r}, ret);
        return ret->end == COMMAND_SUCCEEDED;
}

static bool pause_for(struct runner *r, uint64_t ms) {
        for (const uint64_t end = env_now_ms() + ms; env_now_ms() < end; g_usleep(BUSY_MS * 1000))
                if (!tick(r))
                        return false;
        return true;
}

static bool is_healthy(struct runner *r, struct command_result *ret) {
        const struct definition *d = r->definition;
        uint64_t deadline = 0;

        do {
                if (!pause_for(r, HEALTH_MS)) {
                        ret->end = COMMAND_CANCELED;
                        return false;
                }
                deadline = deadline ?: env_now_ms() + d->timeout_ms;
                if (run(r, d->health, d->timeout_ms, ret))
                        return true;
        } while (ret->end == COMMAND_FAILED && env_now_ms() < deadline && is_unchanged(r));
        return false;
}

static json_t *author(struct runner *r) {
        changes_wait(&r->changes, 0);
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

static void fail(struct runner *r, const char *step, const struct command_result *result) {
        const json_t *self = json_array_get(r->view.members, 0);
        json_t *failure = json_pack("{sOssssssssso*sOssss}", "node", json_object_get(self, "node"),
                                    "name", cli_text(self, "name"), "step", step, "reason",
                                    result->reason, "output", result->output, "author", author(r),
                                    "paths", json_object_get(r->report, "paths"), "change",
                                    get(r, "change"), "commands", r->commands);
        g_autofree char *what = failure_text(failure);
        g_autofree char *output = g_strdelimit(g_strdup(result->output), "\n", ' ');
        g_autofree char *text = g_strconcat(what, output[0] ? ": " : "", output, NULL);

        (void)json_object_set_new(r->report, "failure", failure);
        (void)publish(r);
        announce(r, "err", text);
}

/* Returns the step that did not succeed, or NULL. */
static const char *run_steps(struct runner *r, struct command_result *ret) {
        const struct definition *d = r->definition;

        if (d->check && !run(r, d->check, d->timeout_ms, ret))
                return "check";
        ret->end = COMMAND_CANCELED;
        if (!turn_confirm(&r->turn) || !is_unchanged(r))
                return "check";
        set(r, "loaded", "");
        set(r, "position", "");
        set_first(r, true);
        if (!publish(r) || !run(r, d->reload, d->timeout_ms, ret))
                return "reload";
        return d->health && !is_healthy(r, ret) ? "health" : NULL;
}

/* The commands read the tree itself, so their results count only if it has not changed. A crash of
 * the daemon makes their calls fail; it also ends the turn, and that failure does not count. */
static void load(struct runner *r) {
        struct command_result result = {0};

        set(r, "phase", PHASE_RUNNING);
        if (!publish(r))
                return;
        const char *step = run_steps(r, &result);
        if (!is_unchanged(r)) {
                (void)cli_fail(r->cli, 0, "the paths changed during the turn; starting over");
        } else if (step && !interrupted() && turn_is_lost(&r->turn)) {
                (void)cli_fail(r->cli, 0, "the turn was lost during the %s step; starting over",
                               step);
        } else if (step && result.end == COMMAND_FAILED) {
                fail(r, step, &result);
        } else if (!step) {
                set(r, "loaded", r->state);
                set_position(r, "position", r->view.position);
                set_first(r, false);
                (void)cli_fail(r->cli, 0, "loaded state %s", r->state);
        }
}

/* Paths that were left alone for long became good before the history begins. `still_good` comes
 * second, because the per-node files of an absent node may have changed before it. */
static char *roll_back(struct runner *r, const char **ret_good) {
        const char *good = latest(r, "good"), *later = latest(r, "still_good");
        char *problem = rollback(&r->view, failure_of(r->report), good);

        *ret_good = good;
        if (!problem || !later[0] || strcmp(good, later) == 0)
                return problem;
        g_free(problem);
        *ret_good = later;
        return rollback(&r->view, failure_of(r->report), later);
}

static void take_back(struct runner *r) {
        json_t *failure = failure_of(r->report);
        const char *good = "";
        g_autofree char *problem = roll_back(r, &good);
        g_autofree char *outcome = problem ? g_strconcat("not reverted: ", problem, NULL)
                                           : g_strconcat("reverted to ", good, NULL);
        char after[STATE_TEXT];

        if (problem && !turn_confirm(&r->turn))
                return; /* it is tried again with a quorum */
        (void)g_strlcpy(r->taken_back, cli_text(failure, "change"), sizeof(r->taken_back));
        (void)json_object_set_new(failure, "outcome", json_string(outcome));
        if (!problem && paths_change(r->view.root, json_object_get(failure, "paths"), after) == 0)
                (void)json_object_set_new(failure, "after", json_string(after));
        if (!problem || is_own(r, failure))
                announce(r, "warning", outcome);
}

/* --- deciding */

/* Each of these returns how long to wait for the next look. */
static int work_in_turn(struct runner *r, void (*work)(struct runner *r)) {
        if (r->turn.fd >= 0 && r->view.writable && turn_keep(&r->turn)) {
                work(r);
                return 0;
        }
        set(r, "phase", PHASE_WAITING);
        turn_release(&r->turn);
        return publish(r) && r->view.writable && turn_take(&r->turn, r->cli, r->definition->name)
                       ? 0
                       : RETRY_MS;
}

static int rest(struct runner *r, const char *phase, int ms) {
        set(r, "phase", phase);
        const bool published = publish(r);
        turn_release(&r->turn);
        return published ? ms : RETRY_MS;
}

static int follow_failure(struct runner *r) {
        const json_t *failure = failure_of(r->report);
        const bool runs = r->state[0] && strcmp(r->state, get(r, "loaded")) == 0;
        const char *phase = is_own(r, failure) ? PHASE_FAILED : runs ? PHASE_CURRENT : PHASE_HELD;

        if (r->definition->reverts && strcmp(r->taken_back, cli_text(failure, "change")) != 0)
                return work_in_turn(r, take_back);
        if (!turn_keep(&r->turn) || all_know_of_failure(r))
                return rest(r, phase, RETRY_MS * 4); /* its node may succeed with other commands */
        set(r, "phase", phase);
        (void)publish(r);
        return BUSY_MS;
}

/* Computes r->state once the change has settled. */
static bool has_settled(struct runner *r, json_t *paths) {
        const char *change = view_change(&r->view, paths);
        const bool reverted = strcmp(change, cli_text(failure_of(r->report), "after")) == 0;

        (void)json_object_set(r->report, "paths", paths);
        if (!r->confirmed || strcmp(change, get(r, "change")) != 0) {
                set(r, "change", change);
                r->confirmed = true;
                r->changed_ms = env_now_ms();
                r->state[0] = '\0';
                return false;
        }
        if (!reverted && env_now_ms() - r->changed_ms < r->definition->settle_ms)
                return false;
        if (!r->state[0] && (paths_state(r->view.root, paths, r->state) < 0 || !is_unchanged(r)))
                r->state[0] = '\0';
        return r->state[0];
}

static int decide(struct runner *r, json_t *paths) {
        const bool settled = has_settled(r, paths);

        update_failure(r);
        if (blocks(r, failure_of(r->report)))
                return follow_failure(r);
        r->taken_back[0] = '\0';
        if (!settled)
                return rest(r, PHASE_WAITING, BUSY_MS);
        if (strcmp(r->state, get(r, "loaded")) != 0)
                return yields(r) ? rest(r, PHASE_WAITING, BUSY_MS) : work_in_turn(r, load);
        update_good(r);
        return rest(r, PHASE_CURRENT, strcmp(r->good, get(r, "change")) == 0 ? IDLE_MS : RETRY_MS);
}

static int look(struct runner *r) {
        const struct definition *d = r->definition;
        const char *obstacle = view_refresh(&r->view);
        json_auto_t *paths = NULL;

        if (obstacle) {
                complain(r, obstacle);
                turn_release(&r->turn);
                return RETRY_MS;
        }
        recall(r);
        roster_update(&r->view, r->report);
        g_autofree char *problem =
                d->problem ? g_strdup(d->problem) : paths_resolve(d, r->view.mountpoint, &paths);
        if (problem) {
                g_autofree char *valid = g_utf8_make_valid(problem, -1);
                if (strcmp(valid, get(r, "problem")) != 0 && !d->problem)
                        announce(r, "err", valid);
                set(r, "problem", valid);
                return rest(r, PHASE_INVALID, RETRY_MS * 10);
        }
        (void)json_object_del(r->report, "problem");
        if (!changes_follow(&r->changes, r->cli, paths) && r->changes.fd >= 0)
                return 0; /* what this look has read is from before the subscription */
        const int ms = decide(r, paths);
        if (json_equal(r->report, r->published))
                complain(r, r->view.writable ? NULL : "no quorum; nothing is reloaded meanwhile");
        return r->changes.fd >= 0 ? ms : MIN_OF(ms, RETRY_MS);
}

void runner_run(const struct cli *cli, const struct definition *d) {
        g_autofree char *commands =
                g_strjoin("\n", d->check ?: "", d->reload ?: "", d->health ?: "", NULL);
        g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, commands, -1);
        g_autofree char *key = g_strconcat(SERVICE_KEY, d->name, NULL);
        struct runner r = {.cli = cli,
                           .definition = d,
                           .key = key,
                           .commands = digest,
                           .view = {.cli = cli, .service = d->name},
                           .changes.fd = -1,
                           .turn.fd = -1};

        digest[STATE_TEXT - 1] = '\0';
        while (!interrupted()) {
                const int ms = look(&r);
                view_close(&r.view);
                if (ms > 0 && ms <= BUSY_MS) /* a stream of events would not let it sleep */
                        g_usleep((gulong)ms * 1000);
                changes_wait(&r.changes, ms > BUSY_MS && !interrupted() ? ms : 0);
        }
        turn_release(&r.turn);
        changes_done(&r.changes);
        view_done(&r.view);
        json_decref(r.report);
        json_decref(r.published);
        g_free(r.complaint);
}
