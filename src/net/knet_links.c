/* knet_links.c: see knet_links.h. */
#include "knet_links.h"

#include "base/env.h"
#include "corosync_link.h"

#include <stdio.h>

#define PERIOD_MS 10000u
#define SILENT_MS 60000u /* for a delivery; a node without a quorum has none */

void knet_links_configure(struct knet_links *k, cmap_handle_t config) {
        k->configured = 0;
        for (unsigned link = 0; link < NET_LINKS_MAX; link++) {
                char key[CMAP_KEYNAME_MAXLEN];
                size_t len = 0;
                (void)snprintf(key, sizeof(key), "nodelist.node.0.ring%u_addr", link);
                if (cmap_get(config, key, NULL, &len, NULL) == CS_OK)
                        k->configured |= 1u << link;
        }
}

static bool open_stats(struct knet_links *k) {
        if (!k->has_stats) {
                (void)pthread_mutex_lock(&link_handles_lock);
                k->has_stats = cmap_initialize_map(&k->stats, CMAP_MAP_STATS) == CS_OK;
                (void)pthread_mutex_unlock(&link_handles_lock);
        }
        return k->has_stats;
}

static uint32_t count_down(const struct knet_links *k, unsigned links, uint32_t node) {
        uint32_t down = 0;

        for (unsigned link = 0; link < NET_LINKS_MAX; link++) {
                char key[CMAP_KEYNAME_MAXLEN];
                uint8_t connected = 0;
                (void)snprintf(key, sizeof(key), "stats.knet.node%u.link%u.connected", node, link);
                if (links & 1u << link && cmap_get_uint8(k->stats, key, &connected) == CS_OK)
                        down += !connected;
        }
        return down;
}

/* Without deliveries, only two looks in quick succession show that the token still arrives. */
static bool may_ask(struct knet_links *k, bool delivered, uint64_t now_ms) {
        if (!delivered && !k->silent) {
                if (now_ms < k->next_ms + SILENT_MS)
                        return false;
                k->awaits_token = false;
        }
        k->silent = !delivered;
        return true;
}

bool knet_links_poll(struct knet_links *k, bool delivered, uint32_t self,
                     const struct quorum_verdict *ring) {
        const uint64_t now_ms = env_monotonic_ms(env_system());
        const uint32_t before = k->down;
        uint64_t tokens = 0;

        if (now_ms < k->next_ms)
                return false;
        const unsigned links = ring->n_nodes > 1 ? k->configured : 0;
        if (__builtin_popcount(links) < 2) {
                k->down = 0;
        } else if (!may_ask(k, delivered, now_ms)) {
                return false;
        } else if (open_stats(k) &&
                   cmap_get_uint64(k->stats, "stats.srp.orf_token_rx", &tokens) == CS_OK) {
                /* While knet retries a packet that the kernel refuses, asking about that link
                 * blocks corosync's main loop. No token arrives in that state, so await one. */
                if (!k->awaits_token || tokens == k->tokens) {
                        k->awaits_token = true;
                        k->tokens = tokens;
                        k->next_ms = now_ms + PERIOD_MS / 50;
                        return false;
                }
                k->down = 0;
                for (size_t i = 0; i < ring->n_nodes; i++)
                        if (ring->nodes[i] != self)
                                k->down += count_down(k, links, ring->nodes[i]);
        }
        k->awaits_token = k->silent = false;
        k->next_ms = now_ms + PERIOD_MS;
        return k->down != before;
}

void knet_links_close(struct knet_links *k) {
        if (k->has_stats)
                (void)cmap_finalize(k->stats); /* fails if the connection is gone already */
        *k = (struct knet_links){0};
}
