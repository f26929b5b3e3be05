/* tree_path.h: from a path that the user gives to a path of the tree ("/app/conf"). All commands
 * and settings ask here.
 *
 * An argument has two readings. The *mounted* one is the shell's: /etc/cluster.d/app/conf, a path
 * relative to the working directory, or one through a symlink or a bind mount into the tree. The
 * *rooted* one begins at the root of the tree: /app/conf. Each function says which it takes if both
 * are possible.
 *
 * Functions that return int return an exit status, after printing one line if it is not 0.
 * Main thread. */
#pragma once

#include "cli.h"
#include "core/rule_shape.h"
#include "rollout/definition.h"

/* --- the mount */

/* Opens the mount, and resolves its path. False: no tree is mounted there. Prints nothing. */
bool tree_mount_open(const char *mountpoint, char **ret_resolved, int *ret_root);
char *tree_mount_path(int root); /* of an open mount; g_free it */
/* Whether a directory, which may be missing, is in some tree. Asks no daemon's socket. */
bool tree_mount_holds(const char *directory);
/* The daemon's mount point; without a daemon the configured one, or the usual one. g_free it. */
char *tree_mount_guess(const struct cli *cli);

/* --- files: put, apply, edit, and the commands of the history */

struct tree_path_options {
        bool follow;         /* a symlink in the last component; those in directories always are */
        bool past;           /* parents and the working directory may be gone or replaced */
        bool literal;        /* no symlink in the tree is followed */
        bool unsure;         /* the caller fails by itself if the tree never had the path */
        bool writes;         /* so it fails for a path through a read-only mount */
        bool *ret_read_only; /* for a caller that learns only later whether it writes; or NULL */
        /* NULL, or they get strings to g_free: the symlinks in the tree that the path led through,
         * and with those what the path would be if one of them were a directory. */
        GPtrArray *links, *unfollowed;
};
/* Opens the daemon's mount, and translates a path that need not exist; NULL means the root.
 * The rooted reading is taken only if the argument cannot mean a file outside the tree: its first
 * component is missing on this machine and, without `unsure`, present in the tree.
 * The caller closes *ret_root and frees *ret_path. */
struct cli_problem tree_path_try(const struct cli *cli, const char *argument,
                                 struct tree_path_options options, int *ret_root, char **ret_path);
#define tree_path_open(cli, ...) cli_tell(cli, tree_path_try(cli, __VA_ARGS__))
/* The same for writing, without a message. False: it failed, or the path leads through a symlink in
 * the tree. */
bool tree_path_open_direct(const struct cli *cli, const char *argument, bool follow, int *ret_root,
                           char **ret_path);

/* The path rules for a directory, and its path in the tree; free both. NULL: it is in no tree, or
 * the daemon does not answer. For another filesystem, the daemon is not asked. */
struct rule_shaper *tree_path_rules(const struct cli *cli, const char *directory, char **ret_path);

/* --- paths that are looked up elsewhere: in conflict records and backups */

/* Offers the readings to `has`, the mounted one first, and returns whether it took one. */
bool tree_path_find(const char *mountpoint, const char *argument,
                    bool (*has)(void *ctx, const char *path), void *ctx);

/* --- paths and patterns that apply to future files. `status` is the daemon's; g_free results. */

/* For watch. Below the mount point, it takes the mounted reading; else as tree_path_pattern. */
int tree_path_filter(const struct cli *cli, const json_t *status, const char *argument, char **ret);
/* For rules and history_exclude, which all nodes share, and which are therefore stored in the
 * rooted form. It takes the mounted reading, unless the tree itself has a directory with the
 * mount's path. It warns then, and of a pattern that probably matches nothing. */
char *tree_path_pattern(const struct cli *cli, const json_t *status, const char *pattern);
/* For a stored pattern: the mounted reading that tree_path_pattern would take; else NULL. */
char *tree_path_correction(const json_t *status, const char *pattern);
/* Why the pattern probably matches nothing, and what to write instead; else NULL. */
char *tree_path_doubt(const json_t *status, const char *pattern);

/* --- the targets of services */

/* The target at or above a resolved local path, or NULL. *ret_below is the rest: "" or "/a/b". */
const struct definition_target *tree_path_target(const struct definition *d, const char *path,
                                                 const char **ret_below);
/* The installed copy of a resolved path below the mount point; NULL if it has none. g_free it. */
char *tree_path_installed(const struct definition *d, const char *path);
/* For a path in a target, "; " and a hint with its path in the tree; else "". g_free it. */
char *tree_path_hint(const char *argument);
