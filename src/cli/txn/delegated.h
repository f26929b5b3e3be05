/* delegated.h: commands of a member of the control group, who may use only the directories that
 * root has handed over. The daemon decides; this only makes requests fit, and refusals early. */
#pragma once

#include "cli.h"

/* Whether the daemon takes this process for such a member: it is neither root nor that user. */
bool delegated_user(const struct cli *cli);
/* No problem for other users. `is_directory`: a missing rule is named for the path, not its parent.
 */
struct cli_problem delegated_try_path(const struct cli *cli, const char *path, bool is_directory);
#define delegated_check_path(cli, ...) cli_tell(cli, delegated_try_path(cli, __VA_ARGS__))
