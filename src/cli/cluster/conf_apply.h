/* conf_apply.h: `coterie cluster conf apply`: installs a corosync.conf on all members and reloads
 * it (config/conf_rollout.h). Private to the command. */
#pragma once

#include "conf_files.h"

struct apply_options {
        bool dry_run;
        bool takes_consent;               /* see conf_guard.h */
        bool quiet;                       /* no line about success, none about absent nodes */
        struct conf_file **ret_installed; /* may be NULL */
};
/* Both return 0, or an exit code after printing why. The first only replaces the tree's copy.
 * They fail if that is no longer the one in `copies`, which may be NULL for the first. */
int conf_put(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
             const struct conf_file *file);
int conf_apply(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
               const struct conf_file *draft, struct apply_options options);
/* Whether a run that is under way, or was killed, has been distributing this file. */
bool conf_is_pending(const struct where *w, const struct conf_file *file);
/* Whether applying `draft` would change nothing but config_version. */
bool conf_is_in_force(const struct where *w, const struct conf_copies *copies,
                      const struct conf_file *draft);
/* Has every member check the installed file, which fails if one has a newer file or another key. */
int conf_check_members(const struct cli *cli, const struct where *w,
                       const struct conf_copies *copies);
