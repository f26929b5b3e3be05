/* ring_suspect.h: which link corosync's statistics point to. Private to `coterie doctor`. */
#pragma once

#include "cluster/ring_stats.h"

/* Ordered by how well each explains a ring without progress. */
enum link_symptom {
        LINK_HEALTHY,
        LINK_FLAPPED,
        LINK_LOSES_PINGS,
        LINK_SEND_ERRORS,
        LINK_SMALL_MTU,
        LINK_DOWN
};

/* Describes the likeliest link in a phrase, such as "link 0 (10.0.0.3) to node 2 is down". If none
 * stands out, the phrase names this node's own links, and LINK_HEALTHY is returned. The caller
 * frees *ret_text with g_free(). */
enum link_symptom ring_suspect(const struct ring_stats *stats, char **ret_text);
