/* history_announced.h (private to store): which message an operation's versions get.
 *
 * A transaction has its own. A revert also renames and links, and those operations cannot carry
 * one. So it announces its message in a transaction before them, and they take that of their
 * process. Pure; the caller locks. */
#pragma once

#include "core/op.h"

struct announced;
struct announced *announced_new(void);
void announced_free(struct announced *a);
/* Call it for every operation, in order. NULL: it has no message. The text is valid until the next
 * call. */
const char *announced_step(struct announced *a, const struct op *op);
