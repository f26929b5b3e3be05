/* delegated.c: see delegated.h. */
#include "delegated.h"

#include "mounted/mounted.h"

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

/* A rule for a directory within another user's would only take it away from that user. */
static bool lies_in_roots(int root, const char *directory) {
        g_autofree char *above = g_path_get_dirname(directory);
        CLEANUP(mounted_state_done) struct mounted_state state = {0};

        return mounted_read(root, above, &state) == 0 && state.node.uid == 0;
}

struct cli_problem delegated_try_path(const struct cli *cli, int root, const char *path,
                                      enum delegated_use use) {
        CLEANUP(ctl_result_done) struct ctl_result result = {0};

        if (!delegated_user(cli))
                return CLI_NO_PROBLEM;
        const bool is_directory = use == DELEGATED_DIRECTORY ||
                                  (use == DELEGATED_HISTORY && S_ISDIR(mounted_type(root, path)));
        g_autofree char *directory = is_directory ? g_strdup(path) : g_path_get_dirname(path);
        const char *const words[] = {"delegation", path,
                                     lies_in_roots(root, directory) ? directory : "", "or-above"};
        const struct cli_problem p = cli_try(cli, use == DELEGATED_HISTORY ? 4 : 3, words, &result);
        if (p.exit == 0 && result.message[0])
                return cli_problem(0, "%s", result.message);
        return p;
}
