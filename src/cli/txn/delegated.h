/* delegated.h: commands of a member of the control group, who may use only the directories that
 * root has handed over. The daemon decides; this only makes requests fit, and refusals early.
 * It also keeps root's commands from being led out of such a directory. */
#pragma once

#include "cli.h"
#include "tree_path.h"

/* Whether the daemon takes this process for such a member: it is neither root nor that user. */
bool delegated_user(const struct cli *cli);

enum delegated_use {
        DELEGATED_FILE,      /* it is written */
        DELEGATED_DIRECTORY, /* likewise */
        DELEGATED_HISTORY,   /* it may also lie above the user's directories */
};
/* No problem for other users. A problem with the exit status 0 is a note. `root` is the mount. */
struct cli_problem delegated_try_path(const struct cli *cli, int root, const char *path,
                                      enum delegated_use use);
#define delegated_check_path(cli, ...) cli_tell(cli, delegated_try_path(cli, __VA_ARGS__))

/* A symlink in a directory that was handed over may be the user's choice. So the following refuse
 * one that leads to something which is not that user's. They are for paths that are to be written.
 */

/* For a path that may lie anywhere. It asks the daemon only about a link in a tree. */
struct resolve_guard delegated_guard(const struct cli *cli);
/* For the results of tree_path_try. */
struct cli_problem delegated_try_links(const struct cli *cli, int root, const GPtrArray *links,
                                       const char *path);
/* tree_path_open with that check. */
int delegated_open_path(const struct cli *cli, const char *argument,
                        struct tree_path_options options, int *ret_root, char **ret_path);
