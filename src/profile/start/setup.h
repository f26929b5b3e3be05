/* setup.h: gives a tree what the profile needs and it lacks: the path rule, two settings and, in a
 * cluster, the host's corosync.conf. What an administrator has set is left alone. The rule is
 * added again whenever the tree loses it.
 *
 * Main thread, except for setup_is_* and setup_tree_changed. Free it only after the engine has
 * stopped. */
#pragma once

#include "daemon/extension.h"

struct setup;

struct setup *setup_new(const struct extension_host *host); /* borrows it */
void setup_free(struct setup *s);
/* Under the state's write lock, after an operation was applied or the tree was replaced. */
void setup_tree_changed(struct setup *s, const struct tree *t);
/* Submits the next operation if the node is primary; wakes the main thread when that has ended.
 * Returns the milliseconds until the next call is due, or -1 for never. */
int setup_advance(struct setup *s);
/* The rule is in place. Another step may have been refused, which is logged. */
bool setup_is_done(const struct setup *s);
/* The rule was refused. The cause is logged, and setup_advance keeps trying. */
bool setup_is_blocked(const struct setup *s);
