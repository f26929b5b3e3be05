/* peers.h: exchanges status values and log entries with the other nodes.
 *
 * They use a process group of their own, so they need no quorum and never reach the database. One
 * message is under way at a time, and changes made meanwhile share the next. After every change of
 * membership, each node sends all of its own again.
 *
 * Any thread, except that nothing may be flushed during or after peers_stop. */
#pragma once

#include "logbook.h"
#include "status.h"

struct peers;

/* Borrows all arguments. */
struct peers *peers_new(const char *self, struct status *status, struct logbook *logbook);
void peers_free(struct peers *p);
/* Joins the group that goes with the tree's. A standalone node does not call this. */
errint_t peers_start(struct peers *p, const char *tree_group);
void peers_stop(struct peers *p);

void peers_flush(struct peers *p); /* there may be something to send; does not wait */
bool peers_online(struct peers *p, uint32_t node);
/* Takes what status_save and logbook_save have written. */
void peers_load(struct peers *p, struct dec *d);
