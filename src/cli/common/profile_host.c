/* profile_host.c: see profile_host.h. */
#include "profile_host.h"

#include "base/user_dirs.h"

#include <glib.h>
#include <string.h>
#include <sys/stat.h>

#define SAVE_CONF                                                                                  \
        "save the right text as " PROFILE_MOUNT "/corosync.conf with a higher config_version"
#define AS_IN_GUIDE "as in \"Add a node\" in guide/pmxcfs.md"

static const struct remedies ordinary_remedies = {
        .unit = "coterie",
        .daemon = "coteried",
        .start_it = "start it",
        .create = "`coterie cluster create NAME`",
        .add_others = "`coterie cluster add HOST` there",
        .how_to_add = "with `coterie cluster add`",
        .how_to_add_host = "with `coterie cluster add HOST`",
        .remove = "`coterie cluster remove`",
        .remove_node = "`coterie cluster remove NODE`",
        .apply_conf = "run `coterie cluster conf apply`",
        .choose_conf = "give the right one to `coterie cluster conf apply`",
};

static const struct remedies profile_remedies = {
        .unit = "coterie-pmxcfs",
        .daemon = "coterie-pmxcfs.service",
        .start_it = "run `systemctl start coterie-pmxcfs`",
        .create = "`pvecm create NAME`",
        .add_others = "`pvecm add` on the others",
        .how_to_add = AS_IN_GUIDE,
        .how_to_add_host = AS_IN_GUIDE,
        .remove = "`pvecm delnode`",
        .remove_node = "`pvecm delnode NODE`",
        .apply_conf = SAVE_CONF,
        .choose_conf = SAVE_CONF,
};

static bool exists(const char *path) {
        return lstat(path, &(struct stat){0}) == 0;
}

static bool belongs_to_profile(const char *run_dir) {
        if (g_strcmp0(run_dir, RUN_DIR_SYSTEM) != 0)
                return false;
        /* Without systemd, the only sign is that the profile has run since the boot. */
        return exists("/etc/systemd/system/multi-user.target.wants/coterie-pmxcfs.service") ||
               (!exists("/run/systemd/system") && exists("/run/pve-cluster/starttime"));
}

bool profile_host_is_addressed(const struct cli *cli) {
        return belongs_to_profile(cli->run_dir);
}

const struct remedies *remedies_for(const char *run_dir) {
        return belongs_to_profile(run_dir) ? &profile_remedies : &ordinary_remedies;
}
