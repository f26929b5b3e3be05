/* runner.c: see runner.h.
 *
 * There is no coordinator. Each runner looks at the tree and at the others' reports, asks
 * decision.h what it has to do, and publishes its own report:
 *
 * 1. When the change has stayed the same for `settle`, and the state is not the loaded one, it
 *    takes the turn, looks again, and loads the state (runner_steps.c).
 * 2. A failure that counts against the change blocks all nodes while the paths stay as they are.
 *    Every runner copies it into its report, so it outlasts the node that failed; that node keeps
 *    the turn until they have. Any other failure is the node's own problem, and blocks nobody.
 * 3. With `on_failure = revert`, each runner tries once to take the change back, because the
 *    failed node may die or lack the history. Reverts are copied like failures.
 * 4. A state is good when all nodes run it, apart from those that are silent or unhealthy.
 * 5. At rest it tests the health now and then, and whenever `wait` asks. */
#include "runner.h"

#include "base/env.h"
#include "common/interrupt.h"
#include "rollback.h"
#include "rollout/target.h"
#include "roster.h"
#include "runner_private.h"

#include <string.h>
#include <unistd.h>

#define RETRY_MS    500
#define IDLE_MS     30000
#define SILENT_MS   6000U /* behind without a beat: its runner is dead or paused */
#define EARLIER_MAX 4U

static json_t *failure_of(const json_t *report) {
        return json_object_get(report, "failure");
}

/* --- the other nodes */

static bool is_own(const struct runner *r, const json_t *failure) {
        return cli_number(failure, "node") ==
               cli_number(json_array_get(r->view.members, 0), "node");
}

/* Also not if its node has other commands by now, or has succeeded with them. */
static bool blocks(struct runner *r, const json_t *failure) {
        if (!view_blocks(&r->view, failure))
                return false;
        if (is_own(r, failure))
                return strcmp(cli_text(failure, "commands"),
                              cli_text(r->report.json, "commands")) == 0;
        FOR_NODES (n, &r->view)
                if (n->id == cli_number(failure, "node") && !n->behind &&
                    report_is(n->report, PHASE_CURRENT))
                        return false;
        return true;
}

/* A reverted failure stays in the report until the next change, for people to see. */
static void update_failure(struct runner *r) {
        const json_t *own = failure_of(r->report.json);
        const char *change = view_change(&r->view, json_object_get(own, "paths"));

        if (change[0] && !blocks(r, own) && strcmp(change, cli_text(own, "after")) != 0)
                (void)json_object_del(r->report.json, "failure");
        FOR_NODES (n, &r->view) {
                const json_t *theirs = failure_of(n->report);
                const bool original = cli_number(theirs, "node") == n->id;
                own = failure_of(r->report.json);
                if (n->self || !blocks(r, theirs) ||
                    (blocks(r, own) && (!original || is_own(r, own))))
                        continue;
                if (is_own(r, theirs)) /* from before a reboot */
                        r->report.standing.first = true;
                (void)json_object_set_new(r->report.json, "failure", json_deep_copy(theirs));
        }
}

/* A revert without `after` is of a runner that died while it made it. */
static void update_revert(struct runner *r) {
        json_t *own = json_object_get(r->report.json, "revert");
        const char *change = view_change(&r->view, json_object_get(own, "paths"));

        if (view_revert_stands(&r->view, own)) {
                (void)json_object_set_new(own, "after", json_string(change));
                return;
        }
        if (change[0])
                (void)json_object_del(r->report.json, "revert");
        FOR_NODES (n, &r->view) {
                const json_t *theirs = report_revert(n->report);
                if (json_object_get(theirs, "after") && view_revert_stands(&r->view, theirs))
                        report_put(&r->report, "revert",
                                   json_pack("{sOss}", "paths", json_object_get(theirs, "paths"),
                                             "after", cli_text(theirs, "after")));
        }
}

static bool is_reverted(const struct runner *r) {
        return strcmp(cli_text(r->report.json, "change"),
                      cli_text(report_revert(r->report.json), "after")) == 0;
}

static void update_good(struct runner *r) {
        const bool known = strcmp(r->good, cli_text(r->report.json, "change")) == 0;

        if (!r->view.writable || !decision_is_good(&r->facts) ||
            (known && env_now_ms() - r->good_ms < IDLE_MS))
                return;
        r->good_ms = env_now_ms();
        if (cli_text(r->report.json, "still_good")[0] &&
            strcmp(r->state, cli_text(r->report.json, "good_state")) != 0) {
                json_t *earlier = json_pack("[s]", cli_text(r->report.json, "still_good"));
                (void)json_array_extend(earlier, json_object_get(r->report.json, "earlier"));
                (void)json_array_remove(earlier, EARLIER_MAX);
                report_put(&r->report, "earlier", earlier);
        }
        if (!known)
                report_set_position(&r->report, "good");
        report_set_position(&r->report, "still_good");
        report_set(&r->report, "good_state", r->state);
        report_put(&r->report, "good_links", paths_linked(r->definition, r->view.mountpoint));
        (void)g_strlcpy(r->good, cli_text(r->report.json, "change"), sizeof(r->good));
}

/* --- reverting */

static const char *candidate(const struct runner *r, unsigned index) {
        const char *key = index == 0 ? "good" : "still_good";

        if (index < 2)
                return cli_text(view_latest(&r->view, r->report.json, key, NULL), key);
        return json_string_value(
                json_array_get(json_object_get(r->report.json, "earlier"), index - 2));
}

static char *roll_back(struct runner *r, const char **ret_good) {
        char *problem = NULL;

        for (unsigned i = 0; candidate(r, i); i++) {
                g_clear_pointer(&problem, g_free);
                *ret_good = candidate(r, i);
                if (!decision_tries_next(i, rollback(&r->report, *ret_good, &problem)))
                        break;
        }
        return problem;
}

static void take_back(struct runner *r) {
        json_t *failure = failure_of(r->report.json);
        const char *good = "";
        g_autofree char *problem = roll_back(r, &good);
        g_autofree char *outcome = problem ? g_strconcat("not reverted: ", problem, NULL)
                                           : g_strconcat("reverted to ", good, NULL);

        if (problem && !turn_confirm(&r->turn))
                return; /* it is tried again with a quorum */
        (void)g_strlcpy(r->taken_back, cli_text(failure, "change"), sizeof(r->taken_back));
        (void)json_object_set_new(failure, "outcome", json_string(outcome));
        if (!problem)
                (void)json_object_set(failure, "after",
                                      json_object_get(report_revert(r->report.json), "after"));
        if (!problem || is_own(r, failure))
                report_announce(&r->report, "warning", outcome);
}

/* --- the facts */

/* Computes r->state once the change has settled. */
static bool has_settled(struct runner *r, json_t *paths) {
        const char *change = view_change(&r->view, paths);
        const bool changed = strcmp(change, cli_text(r->report.json, "change")) != 0;

        report_put(&r->report, "paths", json_incref(paths));
        if (!r->confirmed || changed) {
                runner_learn(r, EVENT_CHANGED);
                r->report.standing.tried =
                        !changed && cli_text(r->report.json, "loaded")[0]; /* by the last runner */
                report_set(&r->report, "change", change);
                r->confirmed = true;
                r->changed_ms = env_now_ms();
                r->state[0] = r->good[0] = '\0';
                return false;
        }
        if (!is_reverted(r) && env_now_ms() - r->changed_ms < r->definition->settle_ms)
                return false;
        if (!r->state[0] &&
            (paths_state(r->view.root, paths, r->state) < 0 || !runner_is_unchanged(r)))
                r->state[0] = '\0';
        return r->state[0];
}

static struct peer peer_of(struct view *v, const struct view_node *n) {
        return (struct peer){.health = (enum health)cli_number(n->report, "health"),
                             .first = cli_flag(n->report, "first"),
                             .defers = cli_flag(n->report, "defers"),
                             .standby = cli_flag(n->report, "standby"),
                             .awaited = n->behind && n->quiet_ms < SILENT_MS,
                             .running = report_is(n->report, PHASE_RUNNING),
                             .current = !n->behind && report_is(n->report, PHASE_CURRENT),
                             .held = !n->behind && report_is(n->report, PHASE_HELD),
                             .informed = view_blocks(v, failure_of(n->report))};
}

static void gather(struct runner *r, json_t *paths, struct peer *peers) {
        const struct definition *d = r->definition;

        update_revert(r);
        const bool settled = has_settled(r, paths);
        update_failure(r);
        const json_t *failure = failure_of(r->report.json);
        const json_t *good = view_latest(&r->view, r->report.json, "good", paths);
        r->facts = (struct facts){
                .settled = settled,
                .has_turn = r->view.writable && turn_keep(&r->turn),
                .standby = cli_flag(r->report.json, "standby"),
                .loaded = settled && strcmp(r->state, cli_text(r->report.json, "loaded")) == 0,
                .fallback = settled &&
                            (is_reverted(r) || strcmp(r->state, cli_text(good, "good_state")) == 0),
                .isolated = d->n_targets == d->paths->len,
                .on_trial = json_object_get(r->report.json, "trial"),
                .blocked = blocks(r, failure),
                .may_revert = d->reverts && strcmp(r->taken_back, cli_text(failure, "change")) != 0,
                .peers = peers};
        FOR_NODES (n, &r->view)
                if (!n->self)
                        peers[r->facts.n_peers++] = peer_of(&r->view, n);
        if (!r->facts.blocked)
                r->taken_back[0] = '\0';
        if (r->facts.blocked || env_now_ms() - r->probed_ms >= IDLE_MS)
                r->report.standing.verified = false;
        if (r->report.standing.health <= HEALTH_SUSPECT)
                (void)json_object_del(r->report.json, "problem");
}

/* For people: a path that has never existed, and local changes to the targets. */
static void update_findings(struct runner *r) {
        const struct definition *d = r->definition;
        json_t *seen = json_object();

        (void)json_object_del(r->report.json, "missing");
        for (guint i = 0; i < d->paths->len; i++) {
                const char *path = d->paths->pdata[i];
                if (cli_flag(json_object_get(r->report.json, "seen"), path) ||
                    access(path, F_OK) == 0)
                        (void)json_object_set_new(seen, path, json_true());
                else
                        report_set(&r->report, "missing", path);
        }
        report_put(&r->report, "seen", seen);
        report_put(&r->report, "local", report_local_changes(d));
}

/* --- acting. Each of these returns how long to wait for the next look. */

static int rest(struct runner *r, const char *phase, int ms) {
        report_set(&r->report, "phase", phase);
        const bool published = report_publish(&r->report);
        turn_release(&r->turn);
        return published ? ms : RETRY_MS;
}

static int finish(struct runner *r, const char *phase, int ms) {
        bool over = !r->facts.blocked;

        for (unsigned i = 0; i < r->facts.n_peers; i++)
                over = over && !r->facts.peers[i].awaited;
        if (over)
                (void)json_object_set_new(failure_of(r->report.json), "finished", json_true());
        update_findings(r);
        report_put(&r->report, "answered", json_integer((json_int_t)r->report.asked));
        return rest(r, phase, (over && r->view.writable) || r->facts.blocked ? ms : RETRY_MS);
}

static const char *blocked_phase(const struct runner *r) {
        if (is_own(r, failure_of(r->report.json)) || cli_text(r->report.json, "problem")[0])
                return PHASE_FAILED;
        return r->facts.loaded ? PHASE_CURRENT : PHASE_HELD;
}

static int act(struct runner *r) {
        switch (decision_next(r->report.standing, &r->facts)) {
        case ACTION_WAIT:
                return rest(r, PHASE_WAITING, BUSY_MS);
        case ACTION_TAKE_TURN:
                return rest(r, PHASE_WAITING, 0) == 0 && r->view.writable &&
                                       turn_take(&r->turn, r->cli, r->definition->name,
                                                 view_patience_ms(&r->view))
                               ? 0
                               : RETRY_MS;
        case ACTION_LOAD:
                runner_load(r);
                break;
        case ACTION_PROBE:
                runner_probe(r);
                break;
        case ACTION_RESTORE:
                runner_restore(r);
                break;
        case ACTION_REVERT:
                take_back(r);
                break;
        case ACTION_INFORM:
                report_set(&r->report, "phase", blocked_phase(r));
                (void)report_publish(&r->report);
                return BUSY_MS;
        case ACTION_REST_BLOCKED: /* the failed node may succeed with other commands */
                return finish(r, blocked_phase(r), RETRY_MS * 4);
        case ACTION_REST_UNHEALTHY:
                return finish(r, PHASE_FAILED, IDLE_MS);
        case ACTION_REST_CURRENT:
                update_good(r);
                return finish(r, PHASE_CURRENT, r->good[0] ? IDLE_MS : RETRY_MS);
        }
        return 0;
}

/* Returns whether the report had another digest. That of an empty text is empty. */
static bool set_digest(struct runner *r, const char *key, const char *text) {
        g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);

        digest[text[0] ? STATE_TEXT - 1 : 0] = '\0';
        const bool differs = strcmp(digest, cli_text(r->report.json, key)) != 0;
        report_set(&r->report, key, digest);
        return differs;
}

/* Other commands get another try, and other targets have yet to be installed. */
static void compare_definition(struct runner *r) {
        const struct definition *d = r->definition;
        g_autoptr(GString) targets = g_string_new(NULL);

        for (const struct definition_target *t = d->targets; t < d->targets + d->n_targets; t++)
                g_string_append_printf(targets, "%s\n%s\n%s:%s\n", t->path, t->local, t->user ?: "",
                                       t->group ?: "");
        g_autofree char *commands = g_strconcat(targets->str, d->check ?: "", "\n", d->reload ?: "",
                                                "\n", d->health ?: "", d->standby, NULL);
        if (set_digest(r, "commands", commands))
                report_set(&r->report, "change", "");
        if (set_digest(r, "targets", targets->str)) {
                report_set(&r->report, "loaded", "");
                (void)json_object_clear(json_object_get(r->report.json, "trial"));
        }
}

static int look(struct runner *r) {
        const struct definition *d = r->definition;
        const uint64_t asked = view_asked(&r->view);
        const char *obstacle = view_refresh(&r->view);
        json_auto_t *paths = NULL;

        if (obstacle) {
                report_complain(&r->report, obstacle);
                turn_release(&r->turn);
                return RETRY_MS;
        }
        if (report_recall(&r->report) && !d->problem)
                compare_definition(r);
        if (asked > r->report.asked) {
                r->report.asked = asked;
                r->report.standing.verified = false;
        }
        roster_update(&r->view, r->report.json);
        g_autofree char *problem =
                d->problem ? g_strdup(d->problem) : paths_resolve(d, r->view.mountpoint, &paths);
        if (problem) {
                g_autofree char *before = g_strdup(cli_text(r->report.json, "problem"));
                report_set(&r->report, "problem", problem);
                if (strcmp(before, cli_text(r->report.json, "problem")) != 0 && !d->problem)
                        report_announce(&r->report, "err", cli_text(r->report.json, "problem"));
                report_put(&r->report, "answered", json_integer((json_int_t)r->report.asked));
                return rest(r, PHASE_INVALID, RETRY_MS * 10);
        }
        if (!changes_follow(&r->changes, r->cli, paths) && r->changes.fd >= 0)
                return 0; /* what this look has read is from before the subscription */
        g_autofree struct peer *peers = g_new(struct peer, r->view.nodes->len + 1);
        gather(r, paths, peers);
        const int ms = act(r);
        if (r->report.delivered)
                report_complain(&r->report, r->view.writable
                                                    ? NULL
                                                    : "no quorum; nothing is reloaded meanwhile");
        return r->changes.fd >= 0 ? ms : MIN_OF(ms, RETRY_MS);
}

/* A request of `wait` is no event of the feed, so it is polled for. */
static void sleep_for(struct runner *r, int ms) {
        if (ms <= BUSY_MS) { /* a stream of events would not let it sleep */
                g_usleep((gulong)ms * 1000);
                (void)changes_wait(&r->changes, 0);
                return;
        }
        for (; ms > 0 && !interrupted(); ms -= RETRY_MS)
                if (changes_wait(&r->changes, RETRY_MS) || view_asked(&r->view) > r->report.asked)
                        return;
}

void runner_run(const struct cli *cli, const struct definition *d) {
        struct runner r = {.cli = cli,
                           .definition = d,
                           .view = {.cli = cli, .service = d->name},
                           .report.view = &r.view,
                           .changes.fd = -1,
                           .turn.fd = -1};
        g_autofree char *note = NULL, *problem = target_recover(d->name, &note);

        report_announce(&r.report, "warning", note);
        report_announce(&r.report, "err", problem);
        while (!interrupted()) {
                const int ms = look(&r);
                view_close(&r.view);
                sleep_for(&r, ms);
        }
        turn_release(&r.turn);
        report_done(&r.report);
        changes_done(&r.changes);
        view_done(&r.view);
}
