/* overview.h: the first lines of `coterie status`: whether this node can write, which nodes are
 * missing, and what to do. They are derived from the daemon's status report, the table of
 * mounts and the free space; `coterie doctor` has the checks that ask corosync and other nodes. */
#pragma once

#include "cli.h"

void overview_print(const struct cli *cli, const json_t *status);
/* `member` is from the report's "members", or has "online": false. */
const char *overview_member_state(const json_t *member, bool quorate);
/* If so, what the report says about the members may be out of date. */
bool overview_disk_hangs(const json_t *status);

#define DISK_SPACE_LOW     (64 * MIB) /* as df(1) counts it */
#define NO_RESERVE_FINDING "the disk that holds the database is full, and its reserve is used up"
#define NO_RESERVE_REMEDY  "free some space there: writes can fail or cost old versions"
bool overview_lacks_reserve(const json_t *status);

#define HIDDEN_MOUNT_FINDING "the daemon runs, but its mount at %s is not visible to this process"
#define HIDDEN_MOUNT_REMEDY                                                                        \
        "unmount what covers it, or run the daemon and this command in the same mount namespace; options such as PrivateTmp= and ProtectSystem= give a unit its own"

#define LOCAL_MODE_FINDING "local mode: what is written here may become conflict records"
#define LOCAL_MODE_REMEDY                                                                          \
        "run `killall pmxcfs` and `systemctl start coterie-pmxcfs` to return to the cluster"
/* Whether a member runs the pmxcfs profile with -l. Only root can tell. */
bool overview_is_local_mode(const json_t *status);
/* Whether a write would go through now, and if not, why. */
bool overview_is_writable(const json_t *status);
const char *overview_obstacle(const json_t *status);
/* NULL unless the members have different trees. g_free it. */
char *overview_other_trees_remedy(const struct cli *cli, const json_t *status);

#define TOO_OLD_FINDING "runs a release of Coterie that is too old for this one"
#define TOO_OLD_REMEDY  "upgrade Coterie on the nodes that are too old; see guide/upgrade.md"
/* Whether the member speaks none of this daemon's protocol versions. */
bool overview_is_too_old(const json_t *member);
bool overview_has_too_old_member(const json_t *status);

#define NEW_NODE_FINDING "new and still runs pmxcfs"
#define NEW_NODE_LIMIT                                                                             \
        "Until then, adding a further node is refused, because this one would not get the new corosync.conf"
#define NEW_NODE_REMEDY                                                                            \
        "install coterie-pmxcfs there, then run `systemctl disable --now pve-cluster` and `systemctl enable --now coterie-pmxcfs`; see \"Add a node\" in guide/pmxcfs.md"

#define DEVICE_FINDING "the quorum device does not vote for %s"
#define DEVICE_REMEDY  "check corosync-qdevice on %s, and corosync-qnetd and the network to it"
/* The members that lack the vote of the quorum device, or NULL. g_free it. */
char *overview_without_device(const json_t *status);
