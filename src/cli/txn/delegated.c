/* delegated.c: see delegated.h. */
#include "delegated.h"

#include "mounted/mounted.h"
#include "submit.h"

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

/* --- root's commands */

/* 0 also if no rule names an owner. */
static uint32_t forced_owner(struct rule_shaper *rules, const char *path) {
        struct txn_node node = {.mode = S_IFDIR | 0755};

        (void)rule_shape(rules, path, &node); /* it can fail only for xattrs */
        return node.uid;
}

/* What does not exist yet counts as its directory does. */
static bool belongs_to(struct rule_shaper *rules, int root, const char *path, uint32_t uid) {
        g_autofree char *directory = g_path_get_dirname(path);
        const char *existing = mounted_type(root, path) != 0 ? path : directory;
        CLEANUP(mounted_state_done) struct mounted_state state = {};

        if (forced_owner(rules, path) == uid)
                return true;
        return mounted_read(root, existing, &state) == 0 && state.node.uid == uid;
}

/* The rules tell whose a link is. The link itself may have been moved away since it was read. */
static const char *find_link_outwards(struct rule_shaper *rules, int root, const GPtrArray *links,
                                      const char *path) {
        for (guint i = 0; i < links->len; i++) {
                g_autofree char *directory = g_path_get_dirname(links->pdata[i]);
                const uint32_t uid = forced_owner(rules, directory);
                if (uid != 0 && uid != geteuid() && !belongs_to(rules, root, path, uid))
                        return links->pdata[i];
        }
        return nullptr;
}

static int check_links(const struct cli *cli, int root, const GPtrArray *links, const char *path) {
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_new();
        json_auto_t *status = nullptr;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);

        /* Without that group, nothing is handed over. */
        if (exit != 0 || !cli_text(status, "control_group")[0])
                return exit;
        exit = submit_load_rules(cli, rules);
        if (exit != 0)
                return exit;
        const char *link = find_link_outwards(rules, root, links, path);
        if (!link)
                return 0;
        g_autofree char *mountpoint = tree_mount_path(root);
        g_autofree char *whole_link = g_build_filename(mountpoint, link, nullptr);
        g_autofree char *whole_path = g_build_filename(mountpoint, path, nullptr);
        cleanup_free char *shown_link = cli_shown(whole_link), *shown_path = cli_shown(whole_path);
        return cli_fail(cli, CTL_FAILED,
                        "the symlink %s is another user's, and leads to a path that is not; "
                        "nothing was changed; to write there, give %s",
                        shown_link, shown_path);
}

int delegated_open_path(const struct cli *cli, const char *argument,
                        struct tree_path_options options, int *ret_root, char **ret_path) {
        g_autoptr(GPtrArray) links = g_ptr_array_new_with_free_func(g_free);
        cleanup_free char *path = nullptr;
        cleanup_fd int root = -1;

        options.links = links;
        int exit = tree_path_open(cli, argument, options, &root, &path);
        if (exit == 0 && links->len > 0 && !delegated_user(cli)) /* the daemon judges a member */
                exit = check_links(cli, root, links, path);
        if (exit != 0)
                return exit;
        *ret_root = steal_fd(&root);
        *ret_path = steal_pointer(&path);
        return 0;
}
