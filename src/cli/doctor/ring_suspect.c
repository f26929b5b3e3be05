/* ring_suspect.c: see ring_suspect.h. */
#include "ring_suspect.h"

#include <glib.h>
#include <inttypes.h>

#define PINGS_LOST_MIN     5u /* a few are lost while the other node starts */
#define PINGS_LOST_PERCENT 10u

/* Of the same link number: different networks may have different MTUs. */
static uint64_t largest_mtu(const struct ring_stats *stats, unsigned link) {
        uint64_t mtu = 0;

        for (size_t i = 0; i < stats->n_peers; i++)
                if (stats->peers[i].link == link && stats->peers[i].connected)
                        mtu = MAX_OF(mtu, stats->peers[i].mtu);
        return mtu;
}

static uint64_t pings_lost(const struct ring_peer *peer) {
        return peer->pings - MIN_OF(peer->pongs, peer->pings);
}

static enum link_symptom symptom_of(const struct ring_stats *stats, const struct ring_peer *peer) {
        if (!peer->connected)
                return LINK_DOWN;
        if (peer->mtu < largest_mtu(stats, peer->link))
                return LINK_SMALL_MTU;
        if (peer->send_errors > 0 || peer->send_retries > 0)
                return LINK_SEND_ERRORS;
        if (pings_lost(peer) >= PINGS_LOST_MIN &&
            100 * pings_lost(peer) >= PINGS_LOST_PERCENT * peer->pings)
                return LINK_LOSES_PINGS;
        return peer->down_count > 1 ? LINK_FLAPPED : LINK_HEALTHY; /* every link starts as down */
}

static void append_symptom(GString *text, const struct ring_stats *stats,
                           const struct ring_peer *peer) {
        switch (symptom_of(stats, peer)) {
        case LINK_DOWN:
                g_string_append(text, peer->unroutable ? " has no route" : " is down");
                break;
        case LINK_SMALL_MTU:
                g_string_append_printf(text,
                                       " carries %" PRIu64 " bytes per packet, others %" PRIu64,
                                       peer->mtu, largest_mtu(stats, peer->link));
                break;
        case LINK_SEND_ERRORS:
                g_string_append_printf(text, " had %" PRIu64 " failed send%s",
                                       peer->send_errors + peer->send_retries,
                                       peer->send_errors + peer->send_retries == 1 ? "" : "s");
                break;
        case LINK_LOSES_PINGS:
                g_string_append_printf(text, " lost %" PRIu64 " of %" PRIu64 " pings",
                                       pings_lost(peer), peer->pings);
                break;
        default:
                g_string_append_printf(text, " went down %" PRIu64 " time%s", peer->down_count - 1,
                                       peer->down_count == 2 ? "" : "s");
                break;
        }
}

static void append_peers(GString *text, const struct ring_stats *stats,
                         const struct ring_peer *worst) {
        g_string_append_printf(text, "link %u (%s) to node %u", worst->link,
                               stats->own_address[worst->link], worst->node);
        append_symptom(text, stats, worst);
        for (const struct ring_peer *p = worst + 1; p < stats->peers + stats->n_peers; p++)
                if (symptom_of(stats, p) == symptom_of(stats, worst))
                        g_string_append_printf(text, ", likewise link %u to node %u", p->link,
                                               p->node);
}

static void append_own_links(GString *text, const struct ring_stats *stats) {
        for (unsigned link = 0; link < RING_LINKS_MAX; link++)
                if (stats->own_address[link][0])
                        g_string_append_printf(text, "%slink %u (%s)", text->len ? " or " : "",
                                               link, stats->own_address[link]);
        if (text->len == 0)
                g_string_append(text, "this node's network");
        if (stats->n_peers > 0)
                g_string_append_printf(
                        text, " answers pings but may drop large packets (%" PRIu64 " retransmits)",
                        stats->retransmits);
        else
                g_string_append(text, " may fail to send this node's packets");
}

enum link_symptom ring_suspect(const struct ring_stats *stats, char **ret_text) {
        GString *text = g_string_new(NULL);
        const struct ring_peer *worst = NULL;
        enum link_symptom symptom = LINK_HEALTHY;

        for (size_t i = 0; i < stats->n_peers; i++)
                if (symptom_of(stats, &stats->peers[i]) > symptom) {
                        worst = &stats->peers[i];
                        symptom = symptom_of(stats, worst);
                }
        if (worst)
                append_peers(text, stats, worst);
        else
                append_own_links(text, stats);
        *ret_text = g_string_free(text, FALSE);
        return symptom;
}
