/* ring_users.h: the other programs that use corosync, such as Pacemaker, dlm or a second tree. They
 * are known by their process groups, on all nodes of the ring. While they are stopped, only the
 * file RING_IS_FOREIGN tells of them. Private to the command. */
#pragma once

#include "conf_files.h"

/* Empty. It exists on the nodes of a tree that was founded with --existing-ring. */
#define RING_IS_FOREIGN "/etc/coterie/existing-ring"
bool ring_is_foreign(void);

/* Their groups as a list for a message, or NULL if there are none; g_free it. This tree's groups
 * are those of the members in `status`, and `own_group`. Either may be NULL. */
char *ring_users(const json_t *status, const char *own_group);
/* A node other than this one that has a process in `group`, or 0. */
uint64_t ring_users_other_node(const char *group);

/* These return 0, or an exit code after printing why. */

/* If there are other users, `harm` needs consent with --yes. */
int ring_users_confirm(const struct cli *cli, const json_t *status, const char *own_group,
                       const char *harm);
/* Only daemons install a new corosync.conf. Fails if there are other users, and a node of `c` is
 * in the ring without a daemon: it would go on with the old nodes and votes. */
int ring_users_check_reach(const struct cli *cli, const struct where *w, const struct conf *c);
