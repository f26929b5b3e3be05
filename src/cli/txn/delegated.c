/* delegated.c: see delegated.h. */
#include "delegated.h"

#include "mounted/binds.h"
#include "mounted/links.h"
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

struct cli_problem delegated_try_path(const struct cli *cli, int root, const char *path,
                                      enum delegated_use use) {
        CLEANUP(ctl_result_done) struct ctl_result result = {0};

        if (!delegated_user(cli))
                return CLI_NO_PROBLEM;
        const bool is_directory = use == DELEGATED_DIRECTORY ||
                                  (use == DELEGATED_HISTORY && S_ISDIR(mounted_type(root, path)));
        g_autofree char *directory = is_directory ? g_strdup(path) : g_path_get_dirname(path);
        const char *const words[] = {"delegation", path, directory, "or-above"};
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

/* The mount and the rules of the daemon that the command speaks to. */
struct delegated_grants {
        const char *mountpoint;
        struct rule_shaper *rules;
};

/* For a resolved path, also in a bind mount; NULL outside the tree. */
static char *path_in_tree(const struct delegated_grants *g, const char *whole) {
        g_autofree char *translated = binds_translate(g->mountpoint, whole);

        return g_strdup(resolve_below(g->mountpoint, translated));
}

/* What does not exist yet counts as the nearest directory above it does. */
static bool belongs_to(const struct delegated_grants *g, const char *whole, uint32_t uid) {
        g_autofree char *path = path_in_tree(g, whole), *existing = g_strdup(whole);
        struct stat st;

        if (path && forced_owner(g->rules, path) == uid)
                return true;
        while (lstat(existing, &st) < 0) {
                char *slash = strrchr(existing, '/');
                if ((errno != ENOENT && errno != ENOTDIR) || slash == existing)
                        return false;
                *slash = '\0';
        }
        return st.st_uid == uid;
}

/* A directory stays its user's when only the rule is removed. */
static uint32_t owner_of_both(const char *directory, const char *link) {
        struct stat above, own;

        if (lstat(directory, &above) < 0 || lstat(link, &own) < 0 || own.st_uid != above.st_uid)
                return 0;
        return own.st_uid;
}

/* The user who decides where that link leads; 0 if there is none. */
static uint32_t user_at_link(const struct delegated_grants *g, const char *link) {
        g_autofree char *directory = g_path_get_dirname(link);
        g_autofree char *path = path_in_tree(g, directory);

        if (!path)
                return 0;
        const uint32_t uid = rule_shaper_taken_from(g->rules, path) ?: forced_owner(g->rules, path);
        return uid ?: owner_of_both(directory, link);
}

/* The link's owner tells nothing: the rule forces it also on root's links, the user can give those
 * any name, and the link may have been moved away since it was read. */
static struct cli_problem refuse_link_outwards(const struct delegated_grants *g, char *const *links,
                                               const char *end) {
        for (char *const *link = links; *link; link++) {
                const uint32_t uid = user_at_link(g, *link);
                if (uid == 0 || uid == geteuid() || belongs_to(g, end, uid))
                        continue;
                cleanup_free char *shown_link = cli_shown(*link), *shown_end = cli_shown(end);
                return cli_problem(CTL_FAILED,
                                   "the symlink %s lies where user %u can replace it, and leads to "
                                   "a path that is not that user's; nothing was changed; if you "
                                   "mean to write there, give %s",
                                   shown_link, uid, shown_end);
        }
        return CLI_NO_PROBLEM;
}

/* A user can replace the directories above a link, but not the root of the mount. */
static bool is_in_any_tree(const char *link) {
        g_autofree char *above = g_strdup(link);

        for (char *slash; (slash = strrchr(above, '/')) != above;) {
                *slash = '\0';
                if (tree_mount_holds(above))
                        return true;
        }
        return false;
}

/* A command that only opens a directory needs no daemon, unless another user has made the link. */
static struct cli_problem without_daemon(struct cli_problem p, char *const *links) {
        for (char *const *link = links; *link; link++)
                if (is_in_any_tree(*link) && links_is_foreign(*link))
                        return p;
        (void)cli_drop(p); /* it is none then */
        return CLI_NO_PROBLEM;
}

static struct cli_problem try_links(const struct cli *cli, char *const *links, const char *end) {
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_new();
        cleanup_free char *mountpoint = nullptr;
        json_auto_t *status = nullptr;
        cleanup_fd int root = -1;
        bool in_tree = false;

        for (char *const *link = links; *link && !in_tree; link++)
                in_tree = is_in_any_tree(*link);
        if (!in_tree || delegated_user(cli)) /* a member has only its own rights */
                return CLI_NO_PROBLEM;
        struct cli_problem p = cli_try_json(cli, 1, (const char *const[]){"status"}, &status);
        if (p.exit != 0)
                return without_daemon(p, links);
        /* Without that group, nothing is handed over. */
        if (!cli_text(status, "control_group")[0] ||
            !tree_mount_open(cli_text(status, "mountpoint"), &mountpoint, &root))
                return p;
        p = submit_try_rules(cli, rules);
        if (p.exit != 0)
                return p;
        return refuse_link_outwards(&(struct delegated_grants){mountpoint, rules}, links, end);
}

struct cli_problem delegated_try_links(const struct cli *cli, int root, const GPtrArray *links,
                                       const char *path) {
        g_autoptr(GPtrArray) whole = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *mountpoint = tree_mount_path(root);
        g_autofree char *end = g_build_filename(mountpoint, path, nullptr);

        for (guint i = 0; i < links->len; i++)
                g_ptr_array_add(whole, g_build_filename(mountpoint, links->pdata[i], nullptr));
        g_ptr_array_add(whole, nullptr);
        return try_links(cli, (char **)whole->pdata, end);
}

static bool allows(const void *cli, char *const *links, const char *end, char why[RESOLVE_WHY]) {
        const struct cli_problem p = try_links(cli, links, end);

        if (p.exit != 0 && p.text)
                (void)g_strlcpy(why, p.text, RESOLVE_WHY);
        return cli_drop(p) == 0;
}

struct resolve_guard delegated_guard(const struct cli *cli) {
        return (struct resolve_guard){allows, cli};
}

int delegated_open_path(const struct cli *cli, const char *argument,
                        struct tree_path_options options, int *ret_root, char **ret_path) {
        g_autoptr(GPtrArray) links = g_ptr_array_new_with_free_func(g_free);
        cleanup_free char *path = nullptr;
        cleanup_fd int root = -1;

        options.links = links;
        int exit = tree_path_open(cli, argument, options, &root, &path);
        if (exit == 0)
                exit = cli_tell(cli, delegated_try_links(cli, root, links, path));
        if (exit != 0)
                return exit;
        *ret_root = steal_fd(&root);
        *ret_path = steal_pointer(&path);
        return 0;
}
