/* budget.h: per-user accounting of what processes hold on this node outside the tree's quotas.
 *
 * Each resource has a pool, and one rule divides all pools:
 *
 *   - A user may take a quarter of the pool.
 *   - Once half of the pool is in use, a user may take only 1/512 of it. So a user who is active
 *     on all 64 members of a cluster still leaves room for other users.
 *   - The last quarter is reserved for root, who is never refused here.
 *
 * Nothing here is replicated. Private to fs. Any thread may call; the module's lock is innermost.
 */
#pragma once

#include "base/base.h"

enum budget_kind {
        BUDGET_TEXT,       /* bytes of open virtual files */
        BUDGET_LOCKS,      /* held or requested */
        BUDGET_LOCK_WAITS, /* blocking lock requests */
        BUDGET_UNLINKED,   /* bytes of unlinked files that are open */
        BUDGET_REFERENCED, /* bytes of unlinked files that are not open but known to the kernel */
        BUDGET_KINDS
};

struct budget_pool {
        enum budget_kind kind;
        uint64_t size;
        uint64_t cluster_used; /* for a pool that all nodes share; otherwise 0 */
};

struct budget;
struct budget *budget_new(void);
void budget_free(struct budget *b); /* all charges must have been released */

uint64_t budget_share(struct budget_pool pool); /* the most that one user may take */
uint64_t budget_used(struct budget *b, enum budget_kind kind, uint32_t uid);
uint64_t budget_room(struct budget *b, struct budget_pool pool, uint32_t uid);

/* Charges `amount` if the user has room for it. */
bool budget_take(struct budget *b, struct budget_pool pool, uint32_t uid, uint64_t amount);
/* Changes a charge without checking the limit; to = 0 releases it. */
void budget_adjust(struct budget *b, enum budget_kind kind, uint32_t uid, uint64_t from,
                   uint64_t to);

/* Records a refusal for budget_log, and returns the resource's error code. */
errint_t budget_refuse(struct budget *b, enum budget_kind kind, uint32_t uid);
/* Logs recorded refusals, at most one per resource and minute. Call with no lock held. */
void budget_log(struct budget *b, uint64_t now_ms);
/* The same for a limit that is a replicated setting. True: a call of budget_log_limits, which only
 * one thread may make, is newly needed. */
bool budget_limit_exceeded(struct budget *b, const char *setting);
void budget_log_limits(struct budget *b, uint64_t now_ms);
