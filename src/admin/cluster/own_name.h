/* own_name.h: this node's id and name while corosync cannot be asked. Private to src/admin.
 * A node of 0 means that they are not known. */
#pragma once

#include "fs/fs.h"

/* Takes the name if it can stand in a path, else the node's number. */
void member_set_name(struct fs_member *m, const char *name);

/* The file PATH-node (docs/internals/format.md). */
struct fs_member own_name_load(const char *db);
errint_t own_name_save(const char *db, const struct fs_member *self);

/* What corosync will say: the node of corosync.conf with this host's name, else the one with the id
 * of `last`, else `last`. */
struct fs_member own_name_predict(const char *corosync_conf, struct fs_member last);
