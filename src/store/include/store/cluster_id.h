/* cluster_id.h: makes the random id of a new cluster (core/cluster_id.h). Any thread. */
#pragma once

#include "core/cluster_id.h"
#include "store/store.h"

void cluster_id_make(uint8_t ret[CLUSTER_ID_SIZE]);
