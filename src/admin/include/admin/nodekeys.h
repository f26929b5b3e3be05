/* nodekeys.h: the key-value pairs that each node publishes about itself (core/nodestatus.h).
 *
 * Any thread may call. The object owns this node's pairs and borrows the engine and the
 * transport. */
#pragma once

#include "ctl/server.h"
#include "engine/engine.h"

struct nodekeys;

struct nodekeys *nodekeys_new(struct engine *engine, struct net *net);
void nodekeys_free(struct nodekeys *k);
uint32_t nodekeys_self(struct nodekeys *k); /* this node's id; 0: not known yet */
/* Sets a key of this node; a NULL value removes it. Fails like nodestatus_set. */
errint_t nodekeys_set(struct nodekeys *k, const char *key, const void *value, size_t n);
/* Appends a node's encoded pairs to e. Returns -ENOENT if the node is not a member. */
errint_t nodekeys_get(struct nodekeys *k, uint32_t node, struct enc *e);
char *nodekeys_value(struct nodekeys *k, uint32_t node, const char *key); /* or ""; g_free it */
/* Lists the members, this node first, and returns their number: 0 until the node id is known. */
size_t nodekeys_members(struct nodekeys *k, struct fs_member list[FS_MEMBERS_MAX]);
/* Before the mount: finds this node's id and name without corosync. `db` is borrowed. */
void nodekeys_recall(struct nodekeys *k, const char *db, const char *corosync_conf);
/* For the main thread: records the name that corosync reports. Returns whether it has changed. */
bool nodekeys_follow_name(struct nodekeys *k);
/* For the main thread, when a node status arrives: answers pings (ctl/ping.h). */
void pong_answer(struct nodekeys *nodekeys);
void nodekeys_command(struct nodekeys *k, struct ctl_call *c);
/* This node's pairs, for a restart. Load them before the engine starts. */
void nodekeys_save(struct nodekeys *k, struct enc *e);
void nodekeys_load(struct nodekeys *k, struct dec *d);
