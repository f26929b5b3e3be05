/* fence.h: lets the submitter of an operation take it back for as long as it has not been sent.
 *
 * Replication looks at an operation's fence each time it is about to send it, so also before it
 * sends it again after a view change. Once the fence is closed, the operation is refused. That is
 * enough to fence a lost lock: an operation takes effect only in the round in which it was sent,
 * and a node loses locks only in rounds without it, which it applies before it sends again.
 *
 * Reference-counted; any thread. All functions accept NULL, a fence that is never closed. */
#pragma once

#include "base/base.h"

struct fence;

struct fence *fence_new(void);
struct fence *fence_ref(struct fence *f);
void fence_unref(struct fence *f);
void fence_close(struct fence *f); /* for good */
bool fence_is_closed(const struct fence *f);
/* Meanwhile the operation is refused in the same way, but its submitter may try again later. */
void fence_suspend(struct fence *f, bool suspended);
bool fence_refuses(const struct fence *f); /* it is closed or suspended */
/* From now on, the operation may be sent only in this epoch; 0: in none. Limits add up. */
void fence_limit(struct fence *f, uint64_t epoch);
bool fence_allows_epoch(const struct fence *f, uint64_t epoch); /* closed or not */
