/* target.h: installs a service's paths at their local targets, and keeps the last good copy.
 *
 * A turn is target_take, the check behind target_preview, target_install, reload and health, and
 * then target_confirm or target_restore. For a service without targets, all of them succeed and do
 * nothing. Only the functions with a `mountpoint`, which is resolved, need the tree.
 *
 * A function that returns char * returns NULL, or a problem of one line to g_free. If it had to
 * save local files, it sets *ret_note to a line that says where, also after a failure; g_free it.
 * Nothing is printed. Main thread only. */
#pragma once

#include "rollout/definition.h"

#include <jansson.h>

/* Where this node keeps the service's records; with "", the directory above. g_free it. */
char *target_state_directory(const char *service);

/* Until it is replaced by NULL, all functions here call `progress` before each file operation. */
void target_on_progress(void (*progress)(void *ctx), void *ctx);

/* The paths of the tree that links lead to and whose changes count too, such as per-node files.
 * They need not exist. Reads no contents. */
GPtrArray *target_linked_paths(const struct definition *d, const char *mountpoint);

/* Why this node can install nothing, whatever the tree holds: an unknown owner, or a bad target. */
char *target_obstacle(const struct definition *d, const char *mountpoint);
/* Reads what is to be installed into memory (target_files.h); g_tree_unref it. It is from one
 * position if the paths are unchanged afterwards. A missing or empty path is a problem, or with
 * `lenient` is left out. */
char *target_take(const struct definition *d, const char *mountpoint, bool lenient, GTree **ret);
/* Shows this process the targets as target_install would leave them. Call it in a child. */
char *target_preview(const char *service, GTree *files);
/* After a failure, the targets are unchanged or hold the last good copy. */
char *target_install(const char *service, GTree *files, char **ret_note);
/* What is installed becomes the last good copy. */
char *target_confirm(const char *service);
/* Puts the last good copy back. Before the first target_confirm, that is what the targets held. */
char *target_restore(const char *service, char **ret_note);
/* The same, but only if an installation was interrupted. */
char *target_recover(const char *service, char **ret_note);
/* Undoes the local changes at and below `only`, or all of them if that is NULL. */
char *target_discard(const char *service, const char *only, char **ret_note);

GTree *target_installed(const char *service); /* empty if that is unknown */
/* The installed files that differ on this node. *ret is set after a problem too. */
char *target_changed_files(const struct definition *d, GTree **ret);
/* The same as [{"path": LOCAL, "change": "changed"|"removed"}]. */
char *target_local_changes(const struct definition *d, json_t **ret);
/* One line on `n` such files, with the commands that show, publish and discard them; g_free it. */
char *target_changes_text(const char *service, size_t n, const char *first_path);
