/* runner_peers.c: see runner_private.h. Failures, reverts and good states are copied from report to
 * report, so that they outlast the node that they come from. */
#include "runner_private.h"

#define SILENT_MS 6000U /* behind without a beat: its runner is dead or paused */

#define FOR_OTHERS(n, r)                                                                           \
        for (const struct node_report *n = (r)->sight->nodes;                                      \
             n != (r)->sight->nodes + (r)->sight->n_nodes; n++)                                    \
                if (!n->self)

/* Also not if its node has other commands or more time by now, or has succeeded after all. */
bool runner_is_blocked(const struct runner *r, const struct failure *failure) {
        if (!failure_stands(failure, runner_tree(r)))
                return false;
        if (failure->node == r->sight->self)
                return strcmp(failure->commands, r->report.commands) == 0 &&
                       r->definition->timeout_ms <= failure->timeout_ms &&
                       strcmp(failure->change, r->pardoned) != 0;
        return !failure_is_overcome(failure, r->sight->nodes, r->sight->n_nodes);
}

/* A reverted failure stays in the report until the next change, for people to see. */
void runner_update_failure(struct runner *r) {
        struct failure *own = &r->report.failure;

        if (own->present && !runner_is_blocked(r, own)) {
                const char *change = tree_change(runner_tree(r), &own->paths);
                if (!own->paths.list[0] || (change[0] && strcmp(change, own->after) != 0))
                        *own = (struct failure){0};
        }
        FOR_OTHERS (n, r) {
                const struct failure *theirs = &n->report.failure;
                const bool is_original = theirs->node == n->id;
                if (!runner_is_blocked(r, theirs) ||
                    (runner_is_blocked(r, own) && (!is_original || own->node == r->sight->self)))
                        continue;
                if (theirs->node == r->sight->self) /* from before a reboot */
                        r->report.standing.first = true;
                *own = *theirs;
        }
}

void runner_update_revert(struct runner *r) {
        struct report_revert *own = &r->report.revert;

        if (revert_stands(own, runner_tree(r))) {
                REPORT_SET(own->after, tree_change(runner_tree(r), &own->paths));
                return;
        }
        if (!own->paths.list[0] || tree_change(runner_tree(r), &own->paths)[0])
                *own = (struct report_revert){0};
        FOR_OTHERS (n, r)
                if (n->report.revert.after[0] && revert_stands(&n->report.revert, runner_tree(r)))
                        *own = n->report.revert;
}

void runner_update_good(struct runner *r) {
        struct good *good = &r->report.good;

        if (!r->sight->writable || !decision_is_good(&r->facts) ||
            (r->good_is_known && runner_now(r) - r->good_ms < RUNNER_IDLE_MS))
                return;
        r->good_ms = runner_now(r);
        if (position_is_known(good->until) && strcmp(r->settling.state, good->state) != 0) {
                memmove(good->earlier + 1, good->earlier,
                        sizeof(good->earlier) - sizeof(good->earlier[0]));
                good->earlier[0] = good->until;
        }
        good->until = r->sight->read_at;
        if (r->good_is_known)
                return;
        r->good_is_known = true;
        good->since = good->until;
        REPORT_SET(good->state, r->settling.state);
        r->host->note_good(r->ctx);
}

/* A record from before 0.5.0 names no tree. A position that lies ahead shows another one. */
static bool is_of_this_tree(const struct runner *r, const struct report *report,
                            struct position at) {
        return position_is_known(at) && position_cmp(at, r->sight->position) <= 0 &&
               (!report->tree[0] || strcmp(report->tree, r->report.tree) == 0);
}

static const struct good *latest(const struct runner *r, bool same_paths, bool by_end) {
        const struct good *best = NULL;
        struct position best_at = {0};

        for (size_t i = 0; i <= r->sight->n_nodes; i++) {
                const struct report *report =
                        i < r->sight->n_nodes ? &r->sight->nodes[i].report : &r->report;
                const struct position at = by_end ? report->good.until : report->good.since;
                if (!is_of_this_tree(r, report, at) || position_cmp(at, best_at) < 0 ||
                    (same_paths && strcmp(report->paths.list, r->report.paths.list) != 0))
                        continue;
                best_at = at;
                best = &report->good;
        }
        return best;
}

const struct good *runner_latest_good(const struct runner *r, bool same_paths) {
        return latest(r, same_paths, false);
}

/* After a boot, only the record tells what this node had. States of other paths, as with per-node
 * files, cannot be compared; then it counts whether that node has loaded anything since. */
bool runner_has_missed_good(const struct runner *r) {
        const struct report *own = &r->report;
        const struct good *good = latest(r, false, false);
        const char *state = own->loaded.state[0] ? own->loaded.state : own->good.state;

        if (!good || strcmp(state, good->state) == 0 ||
            position_cmp(good->since, r->caught_up) == 0 ||
            position_cmp(good->since, own->loaded.position) <= 0 ||
            position_cmp(good->since, own->good.until) <= 0)
                return false;
        FOR_OTHERS (n, r)
                if (good == &n->report.good && position_is_known(n->report.loaded.position))
                        return position_cmp(n->report.loaded.position, own->good.until) > 0;
        return true;
}

bool runner_candidate(const struct runner *r, unsigned index, struct position *ret) {
        if (index >= 2) {
                *ret = index - 2 < REPORT_EARLIER_MAX ? r->report.good.earlier[index - 2]
                                                      : (struct position){0};
                return position_is_known(*ret);
        }
        const struct good *good = latest(r, false, index == 1) ?: &(struct good){0};
        *ret = index == 0 ? good->since : good->until;
        return true;
}

/* While the paths keep changing, no node ever finishes. One that has had its turn since they began
 * to is then no longer waited for. */
static bool is_awaited(const struct runner *r, const struct node_report *n) {
        if (runner_is_overdue(r) && n->report.phase != PHASE_RUNNING &&
            position_cmp(n->report.loaded.position, r->settling.pending_at) > 0)
                return false;
        return n->behind && n->quiet_ms < SILENT_MS;
}

unsigned runner_peers(const struct runner *r, struct peer *ret) {
        unsigned count = 0;

        FOR_OTHERS (n, r) {
                const struct report *p = &n->report;
                ret[count++] =
                        (struct peer){.health = p->standing.health,
                                      .first = p->standing.first,
                                      .defers = p->standing.defers,
                                      .standby = p->standby,
                                      .awaited = is_awaited(r, n),
                                      .running = p->phase == PHASE_RUNNING,
                                      .current = !n->behind && p->phase == PHASE_CURRENT,
                                      .held = !n->behind && p->phase == PHASE_HELD,
                                      .informed = failure_stands(&p->failure, runner_tree(r))};
        }
        return count;
}
