/* takeovers.h: the checkers for a node that gives up its history for another one.
 *
 * A history leaves a disk only by a takeover or by a fault of that disk, and the durability checker
 * covers restarts. So if each takeover saves what it discards, every change that any disk still had
 * is in the surviving tree, was superseded on its own side, or can be recovered. */
#pragma once

#include "history.h"

struct takeovers *takeovers_new(void);
void takeovers_free(struct takeovers *t);

/* What a node knows to be acknowledged: after each step, and after a restart. */
void takeovers_stepped(const struct node *x);
void takeovers_restarted(const struct node *x, bool note_intact);
struct record *takeovers_known(const struct node *x); /* the newest such change, or NULL */

/* Whether a node is running, as the manual says. A write that began while the node joined, or
 * whose answer it has not seen, may count or not. */
void takeovers_begin_run(const struct node *x); /* it boots, or leaves local mode */
bool takeovers_surely_runs(const struct node *x);
bool takeovers_may_run(const struct node *x);

void takeovers_moved(const struct node *x); /* to another phase, which abandons a takeover */
void takeovers_saving(const struct node *x, uint64_t tag, struct discarded *list); /* takes it */
void takeovers_saved(const struct node *x, uint64_t tag);
void takeovers_check(const struct node *x, struct record *loser, struct record *winner);
/* A request that was never answered, and waits to be sent again, ends with its daemon. */
void takeovers_crashing(const struct node *x);
/* `surviving` has the request keys of the final history. */
void takeovers_final(struct sim *s, GHashTable *surviving);
