/* locate.c: from a path as the shell has it to a path of the tree; see plan.h. */
#include "base/resolve.h"
#include "mounted/mounted.h"
#include "plan.h"
#include "submit.h"

#include <fcntl.h>
#include <glib.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

struct notes {
        const char *mountpoint;
        const struct plan_followed *followed;
};

static void note_link(void *ctx, const char *link, const char *rest) {
        const struct notes *n = ctx;
        g_autofree char *whole = g_strconcat(link, rest, NULL);
        g_autofree char *plain = g_canonicalize_filename(whole, "/");
        const char *own = resolve_below(n->mountpoint, link);
        const char *path = resolve_below(n->mountpoint, plain);

        if (!n->followed || !own)
                return;
        g_ptr_array_add(n->followed->links, g_strdup(own));
        if (path && txn_path_check(path) == 0)
                g_ptr_array_add(n->followed->unfollowed, g_strdup(path));
}

bool plan_open_mount(const char *mountpoint, char **ret_resolved, int *ret_root) {
        cleanup_fd int root = -1;
        char why[RESOLVE_WHY];
        struct stat st;

        if (resolve_open(mountpoint, O_PATH | O_DIRECTORY, 0, &root, why) < 0 ||
            fstatat(root, ".coterie", &st, 0) < 0 || st.st_ino < INO_RESERVED ||
            resolve_path(mountpoint, (struct resolve_options){0}, ret_resolved, why) < 0)
                return false;
        *ret_root = steal_fd(&root);
        return true;
}

bool plan_is_in_a_tree(const char *directory) {
        g_autofree char *existing = g_canonicalize_filename(directory, NULL);

        while (getxattr(existing, "coterie.version", NULL, 0) < 0) {
                char *slash = strrchr(existing, '/');
                if (errno != ENOENT || !slash)
                        return false;
                *slash = '\0';
        }
        return true;
}

static int open_mount(const struct cli *cli, char **ret_mountpoint, int *ret_root) {
        cleanup_free char *mountpoint = NULL;
        int exit = cli_mountpoint(cli, &mountpoint);

        if (exit != 0 || plan_open_mount(mountpoint, ret_mountpoint, ret_root))
                return exit;
        return submit_fail_path(cli, CTL_FAILED, mountpoint,
                                "the daemon's tree is not mounted here");
}

static int locate(const struct cli *cli, const char *argument, struct resolve_options options,
                  bool literal, const struct plan_followed *followed, int *ret_root,
                  char **ret_path) {
        cleanup_free char *mountpoint = NULL, *whole = NULL;
        cleanup_fd int root = -1;
        char why[RESOLVE_WHY];
        int exit = open_mount(cli, &mountpoint, &root);

        if (exit != 0 || !mountpoint)
                return exit;
        const char *shown = argument ? argument : mountpoint;
        options.literal = literal ? mountpoint : NULL;
        options.on_symlink = note_link;
        options.ctx = &(struct notes){mountpoint, followed};
        errint_t r = resolve_path(shown, options, &whole, why);
        const char *path = whole ? resolve_below(mountpoint, whole) : NULL;
        if (!path) {
                cleanup_free char *target = whole && options.past ? realpath(whole, NULL) : NULL;
                if (target && resolve_below(mountpoint, target)) {
                        cleanup_free char *name = cli_shown(target);
                        g_autofree char *text = g_strconcat(
                                "a symlink outside the tree; give its target, ", name, NULL);
                        return submit_fail_path(cli, CTL_USAGE, shown, text);
                }
                const char *hint = followed && followed->unfollowed->len > 0
                                           ? "; --no-follow ignores the symlink in this path"
                                           : "";
                g_autofree char *text =
                        r < 0 ? g_strconcat(why, hint, NULL)
                              : g_strdup_printf("outside the tree, which is mounted at %s%s",
                                                mountpoint, hint);
                return submit_fail_path(cli, r < 0 ? CTL_FAILED : CTL_USAGE, shown, text);
        }
        r = txn_path_check(path);
        if (r < 0)
                return submit_fail_path(cli, CTL_USAGE, shown,
                                        r == -EINVAL ? "a virtual file, not part of the tree"
                                                     : strerror(-r));
        *ret_path = xstrdup(path);
        *ret_root = steal_fd(&root);
        return 0;
}

int plan_locate(const struct cli *cli, const char *argument, bool follow, int *ret_root,
                char **ret_path) {
        const struct resolve_options options = {.missing = true, .keep_last = !follow};

        return locate(cli, argument, options, false, NULL, ret_root, ret_path);
}

bool plan_locate_direct(const struct cli *cli, const char *argument, bool follow, int *ret_root,
                        char **ret_path) {
        const struct resolve_options options = {.missing = true, .keep_last = !follow};
        g_autoptr(GPtrArray) links = g_ptr_array_new_with_free_func(g_free);
        g_autoptr(GPtrArray) unfollowed = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *error = NULL;
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;
        struct cli quiet = *cli;

        quiet.error = &error;
        if (locate(&quiet, argument, options, false, &(struct plan_followed){links, unfollowed},
                   &root, &path) != 0 ||
            !path || links->len > 0)
                return false;
        *ret_root = steal_fd(&root);
        *ret_path = steal_pointer(&path);
        return true;
}

int plan_locate_past(const struct cli *cli, const char *argument, bool literal,
                     const struct plan_followed *followed, int *ret_root, char **ret_path) {
        const struct resolve_options options = {
                .past = true, .keep_last = !argument || !g_str_has_suffix(argument, "/")};

        return locate(cli, argument, options, literal, followed, ret_root, ret_path);
}

struct txn_entry plan_put_entry(void) {
        const mode_t mask = umask(0);

        (void)umask(mask);
        return (struct txn_entry){
                .action = TXN_PUT,
                .set = TXN_SET_CONTENT,
                .node = {.mode = S_IFREG | (0666 & ~mask), .uid = geteuid(), .gid = getegid()}};
}

int plan_protect(const struct cli *cli, int root, struct txn_entry *e) {
        cleanup_fd int parent = -1;
        const char *name = "";
        struct stat dir;
        struct stat st;

        /* The transaction reports a parent that is missing. */
        if (e->condition != TXN_IF_ANY || mounted_parent(root, e->path, &parent, &name) < 0 ||
            fstat(parent, &dir) < 0 || !resolve_is_shared(dir.st_mode))
                return 0;
        if (fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0) {
                e->condition = TXN_IF_ABSENT;
                return 0;
        }
        if (st.st_uid == dir.st_uid || st.st_uid == geteuid() || st.st_uid == e->node.uid)
                return 0;
        g_autofree char *why = g_strdup_printf(
                "user %u owns it in a sticky, world-writable directory; remove it first, or confirm with --owner %u",
                st.st_uid, st.st_uid);
        return submit_fail_path(cli, CTL_FAILED, e->path, why);
}
