/* datagrams.h (private to net): the sockets of direct_port, one on each of corosync's links.
 *
 * A packet has a fixed size, and is sealed with a key that is derived from corosync's
 * (docs/internals/protocol.md, Datagrams). Anything else is counted and dropped.
 *
 * The transport's thread calls these functions, unless they say otherwise. Its lock is a leaf. */
#pragma once

#include "base/seal.h"
#include "net/net.h"

#include <corosync/cmap.h>

#define PACKET_HEADER 12u
#define PACKET_SIZE   (PACKET_HEADER + SEAL_OVERHEAD + NET_DATAGRAM_SIZE)

/* Pure. packet_open returns the sender, or 0 if this is no packet for node `to`. */
struct seal_key *packet_key(const void *secret, size_t n, const char *group);
void packet_seal(struct seal_key *key, uint32_t from, uint32_t to, const uint8_t *body,
                 uint8_t ret[PACKET_SIZE]);
uint32_t packet_open(struct seal_key *key, uint32_t to, const uint8_t *p, size_t n,
                     uint8_t ret[NET_DATAGRAM_SIZE]);

/* Opens nothing yet. `group` must outlive it. */
struct datagrams *datagrams_new(uint16_t port, const char *group, struct metrics *metrics);
void datagrams_free(struct datagrams *d); /* NULL is fine */

/* Following corosync's configuration takes two steps. The first one asks corosync. The second may
 * wait for the disk; it frees `settings`, and adds the sockets to `epoll`, with the data
 * `first_bit << link`. */
struct datagram_settings *datagrams_read_settings(cmap_handle_t cmap, uint32_t self);
void datagrams_configure(struct datagrams *d, struct datagram_settings *settings, int epoll,
                         uint32_t first_bit);
/* Takes a bounded number of packets from these links, one bit each. */
void datagrams_receive(struct datagrams *d, unsigned links, const struct net_handler *handler);

/* Any thread. */
void datagrams_send(struct datagrams *d, uint32_t node, uint16_t port, const uint8_t *body);
void datagrams_problem(struct datagrams *d, char *buf, size_t size); /* "" if there is none */
int datagrams_copy_socket(struct datagrams *d, unsigned link);       /* -1 if there is none */
void datagrams_adopt_socket(struct datagrams *d, unsigned link, int fd);
