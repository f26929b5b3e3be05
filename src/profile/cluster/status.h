/* status.h: the status values of all nodes, in memory only. Any thread.
 *
 * A key that begins with "rrd/" is a metric. Metrics belong to the cluster instead of to a node,
 * since guests move: the latest value counts, for five minutes. Other values stay until their node
 * deletes them. */
#pragma once

#include "base/env.h"
#include "bulletin.h"
#include "site.h"

#define STATUS_ADDRESS_KEY "nodeip"
#define STATUS_KEYS_MAX    131072u     /* of one node, and of all metrics */
#define STATUS_BYTES_MAX   (512 * MIB) /* of all values together */

struct status_config {
        const char *self; /* borrowed */
        const struct env *env;
        /* A metric has a new value. The key is without its prefix. Called with a lock held. */
        void (*metric)(void *ctx, const char *key, const char *value);
        void *ctx;
};

struct status;

struct status *status_new(const struct status_config *config);
void status_free(struct status *s);

/* Sets a key of a node; an empty value deletes it. -EFBIG, -ENOSPC; -EINVAL for a metric that is
 * not one line of fields. */
errint_t status_set(struct status *s, const char *node, const struct status_value *v);
/* Appends the value. Node "" is this one. -ENOENT, also for metrics and the address. */
errint_t status_get(struct status *s, const char *node, const char *key, struct enc *out);
bool status_address(struct status *s, const char *node, char ret[NAME_SIZE]);
void status_versions_json(struct status *s, struct enc *out);
/* Appends a line KEY:VALUE for each metric. Returns whether they differ from the last call's. */
bool status_metrics(struct status *s, struct enc *out);

/* Adds this node's unsent changes to a bulletin, until it is full. */
void status_take_unsent(struct status *s, struct enc *bulletin);
void status_resend(struct status *s); /* all of this node's values count as unsent */
/* Appends everything as bulletins, each with its length before it. */
void status_save(struct status *s, struct enc *out);
