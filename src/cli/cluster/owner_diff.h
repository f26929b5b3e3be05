/* owner_diff.h: says where nodes have different names for an id (ctl/accounts.h). */
#pragma once

#include "remote.h"

#define OWNER_REMEDY                                                                               \
        "give each account the same id on all nodes with `usermod -u` or `groupmod -g`, and "      \
        "chown its local files; or give the files in the tree another owner"

/* `owners` is the daemon's report of that name, and `nodes` maps the name of each node to its
 * accounts. Returns NULL if all that have looked up `id` agree, and otherwise a sentence to g_free.
 * *ret_exposed tells whether the file gives rights to different accounts. */
char *owner_diff(const json_t *owners, const char *id, json_t *nodes, const char *mountpoint,
                 bool *ret_exposed);
/* Compares this node with a machine that is about to join. It takes consent with --force if another
 * account would get rights to a file there. Returns 0, or an exit code after printing why. */
int owner_diff_confirm(const struct cli *cli, struct remote *remote, const char *name,
                       const char *mountpoint);
