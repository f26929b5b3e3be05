/* client.h: programs on the nodes: they open, write, close, rename, append, read through the request layer, think, and try again. */
#pragma once

#include "node.h"

struct clients *clients_new(struct sim *s);
void clients_free(struct sim *s);
void clients_stop(struct sim *s); /* no new operations */
void clients_burst(struct node *x, unsigned n); /* n requests at once, each on its own */
void clients_large(struct node *x);
void temp_clients_final(struct sim *s); /* at rest: the temporary files that were left behind are in the tree */
/* Of an operation that a node applied; all up to seq is stable; another history was taken over. */
void lease_desk_events(struct node *x, const struct change_set *changes, uint64_t seq);
void lease_desk_stable(struct node *x, uint64_t seq);
void lease_desk_replaced(struct node *x);
void clients_node_died(struct node *x); /* what was asked of it will never be answered */

void rewrite_applied(struct node *x, uint64_t ino); /* checks the content that a write has left */
struct record;
void switch_applied(const struct node *x, struct record *r, uint64_t ino); /* notes it in r */
