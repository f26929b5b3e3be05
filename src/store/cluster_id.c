/* cluster_id.c: see store/cluster_id.h. */
#include "store/cluster_id.h"

#include "base/env.h"

#include <string.h>

void cluster_id_make(uint8_t ret[CLUSTER_ID_SIZE]) {
        for (size_t i = 0; i < CLUSTER_ID_SIZE; i += sizeof(uint64_t)) {
                uint64_t r = env_random64(env_system());
                memcpy(ret + i, &r, sizeof(r));
        }
}
