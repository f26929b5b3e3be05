/* audit.h: one line with its author, in the daemon's log and in the cluster log, for each changed
 * rule or setting, forget, forced quorum and change of the members in the tree's corosync.conf.
 *
 * A line is made from the operation that has taken effect, whichever command has sent it, and only
 * by the node that it came from. So a refusal, a repetition, a replay and a catch-up make none. The
 * author is the operation's caller. Every user can read the cluster log, so no line has a path or a
 * pattern. A line that the cluster log cannot take yet waits in memory until this node can write.
 *
 * Any thread may call, except where noted. The object borrows the arguments of audit_new. */
#pragma once

#include "admin/cluster.h"

#define AUDIT_TAG "coterie-audit" /* nobody else may use it */

bool audit_is_line(const struct op *op); /* that adds one to the cluster log */

struct audit;
/* `wake`: waker_wake makes the main thread call audit_tick. */
struct audit *audit_new(const struct cluster *cluster, struct shared_state *state, int wake);
void audit_free(struct audit *a);

/* Under the state's write lock: an operation was applied, or the whole tree was replaced. */
void audit_applied(struct audit *a, const struct engine_operation *o);
/* This node's lines of forced quorums that only the old tree has are submitted again. */
void audit_replaced(struct audit *a, const struct tree *old, const struct tree *tree);

/* For what no operation does. These do not wait for the cluster. The caller holds no lock. */
void audit_node_setting(struct audit *a, const struct op_caller *caller, const char *name,
                        const char *before, const char *after);
/* A command that repeats its request gets one line. */
void audit_forced_quorum(struct audit *a, const struct op_caller *caller, const char *absent);

/* Answers the call with success and these texts, once the lines so far are written or have to wait
 * for a quorum. The caller holds no lock. */
void audit_then_reply(struct audit *a, struct ctl_call *c, const char *message, const char *body);
/* Main thread. Returns the milliseconds until the next call is due, or -1. */
int audit_tick(struct audit *a);
