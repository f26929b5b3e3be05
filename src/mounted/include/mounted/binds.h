/* binds.h: how the tree appears in the caller's mount namespace. A sandbox, such as systemd's, can
 * bind parts of it to their own place or to another, or hide it.
 *
 * No function waits for a daemon, and none touches another filesystem than that of its argument.
 * Any thread. */
#pragma once

#include "base/base.h"

/* Whether the mount at `name` in the tree's directory `parent` shows that very path of the tree. */
bool binds_is_in_place(int parent, const char *name);

/* If the resolved `path` lies in a bind mount of the tree, returns the same file's path below
 * `mountpoint`, and otherwise a copy of `path`. Its end need not exist. The caller g_frees it. */
char *binds_translate(const char *mountpoint, const char *path);

/* Whether it is certain that no tree is mounted at `mountpoint` for this process. */
bool binds_hide_tree(const char *mountpoint);
/* Whether this process's namespace has a tree at `mountpoint`, visible or not. */
bool binds_have_tree(const char *mountpoint);
