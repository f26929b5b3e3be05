/* service_metrics.h: what `coterie service run` reports on this node, as Prometheus' text. */
#pragma once

#include "admin/nodekeys.h"

#include <stdio.h>

void service_metrics_print(struct nodekeys *nodekeys, FILE *f); /* any thread */
