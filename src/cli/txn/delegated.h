/* delegated.h: commands of a member of the control group, who may use only the directories that
 * root has handed over. The daemon decides; this only makes requests fit, and refusals early. */
#pragma once

#include "cli.h"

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
