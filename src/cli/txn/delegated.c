/* delegated.c: see delegated.h. */
#include "delegated.h"

#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

bool delegated_user(const struct cli *cli) {
        if (geteuid() == 0)
                return false;
        g_autofree char *socket = g_build_filename(cli->run_dir, CTL_SOCKET, NULL);
        struct stat st;
        return stat(socket, &st) == 0 && st.st_uid != geteuid();
}

struct cli_problem delegated_try_path(const struct cli *cli, const char *path, bool is_directory) {
        if (!delegated_user(cli))
                return CLI_NO_PROBLEM;
        g_autofree char *directory = is_directory ? g_strdup(path) : g_path_get_dirname(path);
        return cli_try(cli, 3, (const char *const[]){"delegation", path, directory}, NULL);
}
