/* completion.h: lets one thread wait, with a time limit, for a callback on another. The callback
 * may come after the waiter has given up, so each side releases its own reference. */
#pragma once

#include "base/base.h"

struct completion;

struct completion *completion_new(void);
void completion_signal(void *completion);                        /* exactly once, from any thread */
bool completion_wait(struct completion *c, uint64_t timeout_ms); /* false: not signalled yet */
void completion_release(struct completion *c);                   /* the waiter's reference */
DEFINE_FREEP(completion_release, struct completion)
