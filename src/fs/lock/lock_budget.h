/* lock_budget.h: charges cluster-wide locks to the users of this node.
 *
 * The replicated lock table has no user ids, so this module remembers the user behind each local
 * lock owner. A request reserves the locks that it can add. When it ends, the owner's locks are
 * counted again in the table.
 *
 * Private to fs. Any thread may call, with the state locked for reading or writing. */
#pragma once

#include "core/state.h"
#include "limits/budget.h"

/* What one request has reserved. All zeros: nothing. */
struct lock_reservation {
        struct lock_account *account;
        uint64_t locks, waits;
        bool unlock;
        bool must_not_wait; /* admitted only if it is granted at once, because of: */
        enum budget_kind exhausted;
};

struct lock_budget;
struct lock_budget *lock_budget_new(struct budget *budget);
void lock_budget_free(struct lock_budget *l);

/* Admits an OP_LOCK or OP_UNLOCK of op->caller. -ENOLCK. */
errint_t lock_budget_admit(struct lock_budget *l, const struct state *s,
                           const struct lock_owner *owner, const struct op *op,
                           struct lock_reservation *ret);
/* The request has ended, with whatever result. */
void lock_budget_finish(struct lock_budget *l, const struct state *s, const struct op *op,
                        const struct lock_reservation *reservation);

/* The user behind each owner, for a restart. */
void lock_budget_save(struct lock_budget *l, struct enc *e);
void lock_budget_load(struct lock_budget *l, const struct state *s, struct dec *d);

/* For locks that changed without a request: those of one owner, or all. */
void lock_budget_recount(struct lock_budget *l, const struct state *s, uint64_t ino, uint64_t owner,
                         bool flock);
void lock_budget_recount_all(struct lock_budget *l, const struct state *s);
