/* datagrams.h: the network of direct_port, for --direct. It promises only that a datagram comes
 * from its sender. Datagrams are lost, repeated, reordered and late by whole epochs; they overtake
 * the ring, cross its partitions, and outlive their sender. */
#pragma once

#include "node.h"

void datagrams_configure(struct node *x, struct repl_config *config);
void datagrams_send(struct node *x, const struct repl_effect *f);
