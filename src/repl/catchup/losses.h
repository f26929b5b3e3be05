/* losses.h (private to repl): compares the two trees of a fork path by path. Pure. */
#pragma once

#include "core/discarded.h"
#include "fork.h"

/* What our side changed since the fork and their side does not have. If our changes are only
 * estimated, every other path that we may have changed or removed is listed as a precaution. The
 * caller owns the list, which may be empty. */
struct discarded *losses_find(const struct fork *f);
