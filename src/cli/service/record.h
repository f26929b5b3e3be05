/* record.h: the part of a runner's report that outlasts a boot. Its positions refer to one tree, so
 * it is kept beside the database, as DATABASE-rollouts/NAME.json. `status` is the daemon's.
 * Main thread only. */
#pragma once

#include "cli.h"

#include <glib.h>

/* An empty object if the record is missing or cannot be used. */
json_t *record_load(const json_t *status, const char *service);
/* A record of NULL is an empty one, which shows that this node once had the service. */
errint_t record_save(const json_t *status, const char *service, json_t *record);
void record_add_names(const json_t *status, GPtrArray *names); /* those that it lacks */
