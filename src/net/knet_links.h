/* knet_links.h (private to net): counts this node's redundant links that are down.
 *
 * corosync sends no notice for a link, so its statistics are polled, and only on a node with more
 * than one link. Only the transport's thread calls these functions, which block on corosync. */
#pragma once

#include "net/net.h"
#include <corosync/cmap.h>

struct knet_links {
        uint32_t down; /* links to nodes of the ring; read-only for the owner */

        unsigned configured; /* one bit for each link that the nodes have an address for */
        cmap_handle_t stats;
        bool has_stats;
        bool awaits_token;
        bool silent; /* this count has given up waiting for a delivery */
        uint64_t tokens, next_ms;
};

/* `config` is a connection to corosync's main map. */
void knet_links_configure(struct knet_links *k, cmap_handle_t config);
/* Counts if that is due. It prefers a moment at which a message has just been `delivered`, because
 * no membership is forming then (see corosync_link.h). Returns whether `down` has changed. */
bool knet_links_poll(struct knet_links *k, bool delivered, uint32_t self,
                     const struct quorum_verdict *ring);
/* The caller holds link_handles_lock. */
void knet_links_close(struct knet_links *k);
