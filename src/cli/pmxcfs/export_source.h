/* export_source.h: loads the tree that `coterie export pmxcfs --from` names, without a daemon.
 *
 * The file's first bytes tell a backup from a database or a dump. A database gives the tree that
 * the profile would start with: a copy is loaded alone, and any other with its log and content
 * file (store/whole.h). Nothing is written, neither to the source nor beside it. */
#pragma once

#include "cli.h"
#include "core/state.h"

/* 0, or the exit code after the line was printed. A damaged source is refused. */
int export_source_load(const struct cli *cli, const char *path, struct state *ret);
