/* runner_private.h: what the files of runner.h share. runner.c decides, runner_turn.c runs the
 * steps, runner_settling.c follows the paths, and runner_peers.c the other nodes. */
#pragma once

#include "rollout/runner.h"

#include <string.h>

static inline uint64_t runner_now(const struct runner *r) {
        return r->host->now_ms(r->ctx);
}

static inline struct tree_reader runner_tree(const struct runner *r) {
        return (struct tree_reader){r->host->read, r->ctx};
}

static inline void runner_learn(struct runner *r, enum event e) {
        r->report.standing = decision_after(r->report.standing, &r->facts, e);
}

/* --- runner_settling.c */

/* Takes in what this look has read. Returns whether the content differs from the last look's. */
bool runner_observe(struct runner *r);
bool runner_has_settled(const struct runner *r, bool differs);
bool runner_is_unchanged(struct runner *r); /* reads the paths again, and compares their content */
bool runner_has_spread(struct runner *r);   /* reads them again: further files have changed */
bool runner_is_overdue(const struct runner *r); /* the same files have kept changing for too long */
bool runner_is_reverted(const struct runner *r); /* they hold the result of this service's revert */

/* --- runner_peers.c */

bool runner_is_blocked(const struct runner *r, const struct failure *failure);
void runner_update_failure(struct runner *r);
void runner_update_revert(struct runner *r);
void runner_update_good(struct runner *r);
unsigned runner_peers(const struct runner *r, struct peer *ret); /* it has room for all nodes */
/* The latest good state that any node knows of, or NULL. With `same_paths`, only those nodes count
 * that have this node's paths. */
const struct good *runner_latest_good(const struct runner *r, bool same_paths);
/* Whether the others have reached a good state that this node may never have loaded. */
bool runner_has_missed_good(const struct runner *r);
/* The position to revert to; see decision_tries_next. Returns false after the last. */
bool runner_candidate(const struct runner *r, unsigned index, struct position *ret);

/* --- runner_lease.c */

bool runner_take_turn(struct runner *r);
bool runner_holds_turn(const struct runner *r);
bool runner_keep_turn(struct runner *r);    /* renews it when that is due; false: it may be lost */
bool runner_confirm_turn(struct runner *r); /* renews it now, which also proves a quorum */

/* --- runner_turn.c: the actions of decision.h */

void runner_load(struct runner *r);
void runner_catch_up(struct runner *r);
void runner_probe(struct runner *r);
void runner_recheck(struct runner *r);
void runner_restore(struct runner *r);
