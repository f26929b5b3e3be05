/* spared.h: the paths that a change of many paths leaves as they are.
 *
 * Nobody would hold a lock directory that is brought back, and somebody may hold one that would go.
 * Corosync does not follow the tree's corosync.conf back, so while that is the file in force, an
 * older text would show what no node runs. A copy that was deleted, or edited and not applied, is
 * like any other file. The id of a Proxmox VE cluster never changes, and the profile would refuse
 * the whole transaction. Paths are those of the tree. Main thread only. */
#pragma once

#include "cli.h"
#include "core/rule_shape.h"

#define RING_CONF_PATH "/corosync.conf"

/* Whether the path is a lock directory or lies in one. Locks at or above `top` do not count. */
bool spared_is_in_lock(const struct rule_shaper *rules, const char *top, const char *path,
                       bool is_directory);

/* Whether the path is at or below /cluster-id, in a tree that has the rule pmxcfs. */
bool spared_is_id(const struct rule_shaper *rules, const char *path);
#define SPARED_ID_TEXT "cluster-id stays as it is, because it identifies this cluster"

/* The content of the tree's corosync.conf if corosync has that same file; else NULL. */
struct blob *spared_ring_conf(const char *mountpoint);
/* Completes "to go back, …" for a FILE with an older text. */
const char *spared_ring_conf_way(const struct cli *cli);
