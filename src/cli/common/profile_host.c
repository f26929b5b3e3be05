/* profile_host.c: see profile_host.h. */
#include "profile_host.h"

#include "base/user_dirs.h"

#include <glib.h>
#include <string.h>
#include <sys/stat.h>

static bool exists(const char *path) {
        return lstat(path, &(struct stat){0}) == 0;
}

bool profile_host_is_addressed(const struct cli *cli) {
        if (g_strcmp0(cli->run_dir, RUN_DIR_SYSTEM) != 0)
                return false;
        /* Without systemd, the only sign is that the profile has run since the boot. */
        return exists("/etc/systemd/system/multi-user.target.wants/coterie-pmxcfs.service") ||
               (!exists("/run/systemd/system") && exists("/run/pve-cluster/starttime"));
}

char *profile_host_reword(const struct cli *cli, const char *text) {
        static const char *const phrases[][2] = {
                {"(systemctl [a-z]+| -u) coterie(?=[`)])", "\\1 coterie-pmxcfs"},
                {"(start|stop) coteried(?![-\\w])", "\\1 coterie-pmxcfs.service"},
                {"start it(?=, or use --run-dir)", "run `systemctl start coterie-pmxcfs`"},
                {"`coterie cluster create NAME`", "`pvecm create NAME`"},
                {"(?<=and )`coterie cluster add HOST` there", "`pvecm add` on the others"},
                {"with `coterie cluster add( HOST)?`", "as in \"Add a node\" in guide/pmxcfs.md"},
                {"`coterie cluster remove( NODE)?`", "`pvecm delnode\\1`"},
                {"(run|give the right one to) `coterie cluster conf apply`",
                 "save the right text as " PROFILE_MOUNT
                 "/corosync.conf with a higher config_version"},
                {"coterie.service is missing; .*|a coteried is running outside coterie.service; .*",
                 "this host runs coterie-pmxcfs.service; manage its cluster with pvecm"}};
        char *result = g_strdup(text);

        if (!profile_host_is_addressed(cli))
                return result;
        for (size_t i = 0; i < ARRAY_LEN(phrases); i++) {
                g_autoptr(GRegex) phrase = g_regex_new(phrases[i][0], G_REGEX_RAW, 0, NULL);
                g_autofree char *before = result;
                result = g_regex_replace(phrase, before, -1, 0, phrases[i][1], 0, NULL);
        }
        return result;
}
