/* ring_stats.h: corosync's statistics of the ring and of this node's knet links.
 * Main thread only. */
#pragma once

#include "base/base.h"

#define RING_LINKS_MAX 8u                    /* per pair of nodes, as in knet */
#define RING_PEERS_MAX (64 * RING_LINKS_MAX) /* further links are left out */
#define RING_ANSWER_MS 5000

/* One link to one other node. Counters run from the start of corosync. */
struct ring_peer {
        unsigned node, link;
        bool connected;
        bool unroutable; /* the kernel refuses to send there; nothing else is known */
        uint64_t mtu;    /* payload, as knet has discovered it */
        uint64_t down_count, pings, pongs, send_errors, send_retries;
};

struct ring_stats {
        uint64_t token_timeout_ms, consensus_ms;
        uint64_t token_age_ms; /* since the token was last received */
        uint64_t retransmits;
        char own_address[RING_LINKS_MAX][256]; /* "": no such link */
        size_t n_peers; /* 0 without knet. While the token is overdue, only the unroutable ones */
        struct ring_peer peers[RING_PEERS_MAX];
};

/* -ETIMEDOUT: corosync did not answer within RING_ANSWER_MS. -EACCES: it refuses this user.
 * -ENOTCONN: it does not run. */
errint_t ring_stats_read(struct ring_stats *ret);
