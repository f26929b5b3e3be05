/* cluster_id.h: the id that tells which cluster a database or a member belongs to. Pure. */
#pragma once

#include <stdint.h>
#include <string.h>

/* All zeros: it belongs to no cluster yet. */
static inline bool cluster_id_is_none(const uint8_t id[16]) {
        static const uint8_t none[16];

        return memcmp(id, none, sizeof(none)) == 0;
}
