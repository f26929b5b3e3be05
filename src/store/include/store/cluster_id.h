/* cluster_id.h: the random id that tells which cluster a database belongs to. Any thread. */
#pragma once

#include "store/store.h"

bool cluster_id_is_none(const uint8_t id[CLUSTER_ID_SIZE]);
void cluster_id_make(uint8_t ret[CLUSTER_ID_SIZE]);
