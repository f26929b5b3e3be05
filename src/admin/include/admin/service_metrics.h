/* service_metrics.h: the services of this node and their runner, as Prometheus' text. */
#pragma once

#include "admin/nodekeys.h"

#include <stdio.h>

struct service_metrics;

/* Reads which services the node had, so that a runner that never starts is noticed too. */
struct service_metrics *service_metrics_new(struct nodekeys *nodekeys, const char *db,
                                            const char *run_dir);
void service_metrics_free(struct service_metrics *m);
void service_metrics_print(const struct service_metrics *m, FILE *f); /* any thread */
