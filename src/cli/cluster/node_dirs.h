/* node_dirs.h: the directories nodes/NAME of the tree follow their nodes' names. Private to the
 * command.
 *
 * A directory moves before the new name is in force, and a symlink takes its place in the same
 * step. So both names lead to the same files, whenever a node learns of the change and wherever
 * the command is interrupted. */
#pragma once

#include "conf_files.h"

/* For each name that `next` has and one of the copies lacks. Returns 0, or an exit code after
 * printing why. */
int node_dirs_follow(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
                     const struct conf *next, bool dry_run);
