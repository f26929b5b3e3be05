/* tree_path.c: see tree_path.h. */
#include "tree_path.h"

#include "base/resolve.h"
#include "config/options.h"
#include "mounted/binds.h"
#include "mounted/mounted.h"
#include "read_only.h"
#include "submit.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

/* --- the mount */

bool tree_mount_open(const char *mountpoint, char **ret_resolved, int *ret_root) {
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

char *tree_mount_path(int root) {
        g_autofree char *link = g_strdup_printf("/proc/self/fd/%d", root);

        return g_file_read_link(link, NULL) ?: g_strdup("");
}

bool tree_mount_holds(const char *directory) {
        g_autofree char *existing = g_canonicalize_filename(directory, NULL);

        while (getxattr(existing, "coterie.version", NULL, 0) < 0) {
                char *slash = strrchr(existing, '/');
                if (errno != ENOENT || !slash)
                        return false;
                *slash = '\0';
        }
        return true;
}

/* *ret_refuses: the daemon takes no changes at all, and can say why. */
static struct cli_problem open_mount(const struct cli *cli, char **ret_mountpoint, int *ret_root,
                                     bool *ret_refuses) {
        json_auto_t *status = NULL;
        const struct cli_problem p = cli_try_json(cli, 1, (const char *const[]){"status"}, &status);
        const char *mountpoint = cli_text(status, "mountpoint");

        *ret_refuses = !cli_flag(status, "writable") && !json_object_get(status, "cluster");
        if (p.exit != 0 || tree_mount_open(mountpoint, ret_mountpoint, ret_root))
                return p;
        return submit_path_problem(CTL_FAILED, mountpoint, "the daemon's tree is not mounted here");
}

char *tree_mount_guess(const struct cli *cli) {
        json_auto_t *status =
                cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"});
        CLEANUP(options_done) struct options o;
        char reason[OPTIONS_REASON];

        options_init(&o);
        if (status)
                return g_strdup(cli_text(status, "mountpoint"));
        const bool configured =
                config_read(&o, config_installed(), reason) == 0 && o.mount_at.text[0] == '/';
        return g_canonicalize_filename(configured ? o.mount_at.text : USUAL_MOUNT, "/");
}

/* --- readings */

/* Absolute and without "." and "..", by its letters alone. */
static char *tidy(const char *path, const char *directory) {
        g_autofree char *whole = g_canonicalize_filename(path, directory);

        return g_strdup(whole + (whole[1] == '/')); /* glib keeps two leading slashes */
}

/* The mounted reading of an argument whose letters lead below the mount point; else NULL. */
static char *read_plainly(const char *mountpoint, const char *argument) {
        char here[PATH_MAX];
        g_autofree char *whole = tidy(argument, getcwd(here, sizeof(here)) ?: "/");

        return g_strdup(resolve_below(mountpoint, whole));
}

/* The tree's path of a resolved one, which may lie in a bind mount; NULL if it has none. */
static char *read_resolved(const char *mountpoint, const char *resolved) {
        g_autofree char *translated = binds_translate(mountpoint, resolved);

        return g_strdup(resolve_below(mountpoint, translated));
}

/* If the letters of an argument lead into a bind mount outside the mount point, the path that they
 * have below the mount point; else a copy of the argument. Only the bind mount is resolved. */
static char *leave_bind(const char *mountpoint, const char *argument) {
        char here[PATH_MAX];
        g_autofree char *whole = tidy(argument, getcwd(here, sizeof(here)) ?: "/");

        for (const char *end = whole; *end;) {
                end += 1 + strcspn(end + 1, "/");
                g_autofree char *above = g_strndup(whole, (size_t)(end - whole));
                if (resolve_below(mountpoint, above))
                        break;
                g_autofree char *translated = binds_translate(mountpoint, above);
                if (strcmp(translated, above) != 0)
                        return g_strconcat(translated, end, NULL);
        }
        return g_strdup(argument);
}

/* As read_plainly, but symlinks outside the tree and bind mounts are followed too. */
static char *read_mounted(const char *mountpoint, const char *argument) {
        const struct resolve_options options = {.past = true, .literal = mountpoint};
        char *plain = read_plainly(mountpoint, argument);
        cleanup_free char *whole = NULL;
        char why[RESOLVE_WHY];

        if (plain)
                return plain;
        g_autofree char *unbound = leave_bind(mountpoint, argument);
        if (resolve_path(unbound, options, &whole, why) < 0)
                return NULL;
        return read_resolved(mountpoint, whole);
}

/* "/a" of "/a/b". */
static char *first_component(const char *path) {
        return g_strndup(path, 1 + strcspn(path + 1, "/"));
}

/* --- the targets of services */

const struct definition_target *tree_path_target(const struct definition *d, const char *path,
                                                 const char **ret_below) {
        for (const struct definition_target *t = d->targets; t < d->targets + d->n_targets; t++) {
                cleanup_free char *root = realpath(t->local, NULL);
                const char *below = resolve_below(t->local, path);
                below = below || !root ? below : resolve_below(root, path);
                if (below) {
                        *ret_below = below[1] ? below : "";
                        return t;
                }
        }
        return NULL;
}

char *tree_path_installed(const struct definition *d, const char *path) {
        for (const struct definition_target *t = d->targets; t < d->targets + d->n_targets; t++) {
                cleanup_free char *source = realpath(t->path, NULL);
                cleanup_free char *local = realpath(t->local, NULL);
                const char *below = source ? resolve_below(source, path) : NULL;
                if (below)
                        return g_strconcat(local ?: t->local, below[1] ? below : "", NULL);
        }
        return NULL;
}

char *tree_path_hint(const char *argument) {
        const struct resolve_options options = {.past = true, .keep_last = true};
        g_autoptr(GPtrArray) definitions = definitions_load();
        cleanup_free char *whole = NULL;
        char why[RESOLVE_WHY];

        if (!definitions || resolve_path(argument, options, &whole, why) < 0)
                return g_strdup("");
        for (guint i = 0; i < definitions->len; i++) {
                const struct definition *d = definitions->pdata[i];
                const char *below = "";
                const struct definition_target *t =
                        d->problem ? NULL : tree_path_target(d, whole, &below);
                if (!t)
                        continue;
                g_autofree char *source = g_build_filename(t->path, below, NULL);
                cleanup_free char *shown = cli_shown(source);
                return g_strdup_printf("; it is in a target of the service %s, and its path in the "
                                       "tree is %s",
                                       d->name, shown);
        }
        return g_strdup("");
}

/* --- files */

struct opening {
        const char *mountpoint;
        int root;
        struct tree_path_options options;
};

static void note_link(void *opening, const char *link, const char *rest) {
        const struct opening *o = opening;
        g_autofree char *translated = binds_translate(o->mountpoint, link);
        g_autofree char *whole = g_strconcat(translated, rest, NULL);
        g_autofree char *path = read_plainly(o->mountpoint, whole);
        const char *own = resolve_below(o->mountpoint, translated);

        if (!o->options.links || !own)
                return;
        g_ptr_array_add(o->options.links, g_strdup(own));
        if (o->options.unfollowed && path && txn_path_check(path) == 0)
                g_ptr_array_add(o->options.unfollowed, g_strdup(path));
}

static bool is_rooted(const struct opening *o, const char *argument) {
        if (argument[0] != '/' || resolve_below(o->mountpoint, argument))
                return false;
        g_autofree char *first = first_component(argument);
        struct stat st;
        if (lstat(first, &st) == 0 || errno != ENOENT)
                return false;
        g_autofree char *hint = tree_path_hint(argument);
        return !hint[0] && (o->options.unsure || mounted_type(o->root, first) != 0);
}

static char *outside_hint(const struct opening *o, const char *argument) {
        if (o->options.unfollowed && o->options.unfollowed->len > 0)
                return g_strdup("; --no-follow ignores the symlink in this path");
        g_autofree char *hint = tree_path_hint(argument), *rooted = tidy(argument, "/");
        if (hint[0] || argument[0] != '/' || !rooted[1] || mounted_type(o->root, rooted) == 0)
                return g_steal_pointer(&hint);
        g_autofree char *whole = g_strconcat(o->mountpoint, rooted, NULL);
        cleanup_free char *shown = cli_shown(whole);
        return g_strdup_printf("; for the tree's path of that name, give %s", shown);
}

/* `whole` is the resolved argument. If that is NULL, `why` has the reason. */
static struct cli_problem refuse_outside(const struct opening *o, const char *argument,
                                         const char *whole, const char *why) {
        cleanup_free char *target = whole && o->options.past ? realpath(whole, NULL) : NULL;

        if (target && resolve_below(o->mountpoint, target)) {
                cleanup_free char *name = cli_shown(target);
                g_autofree char *text =
                        g_strconcat("a symlink outside the tree; give its target, ", name, NULL);
                return submit_path_problem(CTL_USAGE, argument, text);
        }
        g_autofree char *hint = outside_hint(o, argument);
        g_autofree char *text =
                whole ? g_strdup_printf("outside the tree, which is mounted at %s%s", o->mountpoint,
                                        hint)
                      : g_strconcat(why, hint, NULL);
        return submit_path_problem(whole ? CTL_USAGE : CTL_FAILED, argument, text);
}

struct cli_problem tree_path_try(const struct cli *cli, const char *argument,
                                 struct tree_path_options options, int *ret_root, char **ret_path) {
        cleanup_free char *mountpoint = NULL, *whole = NULL;
        cleanup_fd int root = -1;
        char why[RESOLVE_WHY];
        bool refuses = false;
        const struct cli_problem p = open_mount(cli, &mountpoint, &root, &refuses);

        if (!mountpoint)
                return p;
        struct opening o = {mountpoint, root, options};
        const struct resolve_options walk = {.missing = !options.past,
                                             .past = options.past,
                                             .keep_last = !options.follow,
                                             .literal = options.literal ? mountpoint : NULL,
                                             .on_symlink = note_link,
                                             .ctx = &o};
        const char *given = argument ?: mountpoint;
        g_autofree char *mounted = g_strconcat(is_rooted(&o, given) ? mountpoint : "", given, NULL);
        g_autofree char *unbound = options.literal ? leave_bind(mountpoint, mounted) : NULL;
        errint_t r = resolve_path(unbound ?: mounted, walk, &whole, why);
        g_autofree char *path = r == 0 ? read_resolved(mountpoint, whole) : NULL;
        if (!path)
                return refuse_outside(&o, mounted, whole, why);
        r = txn_path_check(path);
        if (r < 0)
                return submit_path_problem(CTL_USAGE, given,
                                           r == -EINVAL ? "a virtual file, not part of the tree"
                                                        : strerror(-r));
        const char *reached = unbound && strcmp(unbound, mounted) != 0 ? mounted : whole;
        const bool read_only =
                (options.writes || options.ret_read_only) && !refuses && read_only_at(reached);
        if (options.writes && read_only)
                return read_only_problem(given);
        if (options.ret_read_only)
                *options.ret_read_only = read_only;
        *ret_path = xstrdup(path);
        *ret_root = steal_fd(&root);
        return CLI_NO_PROBLEM;
}

bool tree_path_open_direct(const struct cli *cli, const char *argument, bool follow, int *ret_root,
                           char **ret_path) {
        g_autoptr(GPtrArray) links = g_ptr_array_new_with_free_func(g_free);
        const struct tree_path_options options = {.follow = follow, .writes = true, .links = links};
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;

        if (cli_drop(tree_path_try(cli, argument, options, &root, &path)) != 0 || !path ||
            links->len > 0)
                return false;
        *ret_root = steal_fd(&root);
        *ret_path = steal_pointer(&path);
        return true;
}

struct rule_shaper *tree_path_rules(const struct cli *cli, const char *directory, char **ret_path) {
        const struct tree_path_options options = {.follow = true, .past = true};
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_new();
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;

        if (!tree_mount_holds(directory) ||
            cli_drop(tree_path_try(cli, directory, options, &root, &path)) != 0 ||
            cli_drop(submit_try_rules(cli, rules)) != 0)
                return NULL;
        *ret_path = steal_pointer(&path);
        return steal_pointer(&rules);
}

/* --- paths that are looked up elsewhere */

bool tree_path_find(const char *mountpoint, const char *argument,
                    bool (*has)(void *ctx, const char *path), void *ctx) {
        g_autofree char *plain = read_plainly(mountpoint, argument), *rooted = tidy(argument, "/");

        if (plain)
                return has(ctx, plain);
        if (rooted[1] && has(ctx, rooted)) /* "." outside the mount is not the whole tree */
                return true;
        g_autofree char *linked = read_mounted(mountpoint, argument);
        return linked && has(ctx, linked);
}

/* --- paths and patterns that apply to future files */

/* Without a quorum the mount may keep us waiting, so nothing counts as present then. */
static bool tree_has(const json_t *status, const char *path) {
        g_autofree char *whole = g_strconcat(cli_text(status, "mountpoint"), path, NULL);
        struct stat st;

        return cli_flag(status, "primary") && lstat(whole, &st) == 0;
}

/* Whether the tree has the part of the pattern that leads into the mount. */
static bool collides(const json_t *status, const char *pattern) {
        for (const char *end = pattern; *end;) {
                end += 1 + strcspn(end + 1, "/");
                g_autofree char *entry = g_strndup(pattern, (size_t)(end - pattern));
                g_autofree char *mounted = read_mounted(cli_text(status, "mountpoint"), entry);
                if (mounted)
                        return tree_has(status, entry);
        }
        return false;
}

/* The mounted reading, if it differs from the rooted one. */
static char *read_pattern(const json_t *status, const char *pattern) {
        g_autofree char *mounted =
                pattern[0] == '/' ? read_mounted(cli_text(status, "mountpoint"), pattern) : NULL;

        return g_strcmp0(mounted, pattern) != 0 ? g_steal_pointer(&mounted) : NULL;
}

char *tree_path_correction(const json_t *status, const char *pattern) {
        g_autofree char *mounted = read_pattern(status, pattern);

        return mounted && !collides(status, pattern) ? g_steal_pointer(&mounted) : NULL;
}

char *tree_path_doubt(const json_t *status, const char *pattern) {
        if (pattern[0] != '/' || !cli_flag(status, "primary") || tree_has(status, pattern))
                return NULL;
        g_autofree char *hint = tree_path_hint(pattern), *first = first_component(pattern);
        cleanup_free char *shown = cli_shown(pattern);
        if (hint[0])
                return g_strdup_printf("the tree has no %s%s", shown, hint);
        if (strpbrk(first, "*?[{<\\") || tree_has(status, first))
                return NULL;
        for (const char *rest = pattern; (rest = strchr(rest + 1, '/'));) {
                g_autofree char *top = first_component(rest);
                if (!top[1] || !tree_has(status, top))
                        continue;
                cleanup_free char *meant = cli_shown(rest);
                return g_strdup_printf("the tree has no %s; if that begins with another node's "
                                       "mount point, write %s",
                                       shown, meant);
        }
        return NULL;
}

char *tree_path_pattern(const struct cli *cli, const json_t *status, const char *pattern) {
        g_autofree char *mounted = read_pattern(status, pattern);

        if (mounted && !collides(status, pattern))
                return g_steal_pointer(&mounted);
        if (mounted) {
                cleanup_free char *given = cli_shown(pattern), *other = cli_shown(mounted);
                (void)cli_fail(cli, 0,
                               "warning: %s is taken from the root of the tree, which has such a "
                               "directory; for the path that it has in the shell, write %s",
                               given, other);
                return g_strdup(pattern);
        }
        g_autofree char *doubt = tree_path_doubt(status, pattern);
        if (doubt)
                (void)cli_fail(cli, 0, "warning: %s", doubt);
        return g_strdup(pattern);
}

int tree_path_filter(const struct cli *cli, const json_t *status, const char *argument,
                     char **ret) {
        const char *mountpoint = cli_text(status, "mountpoint");
        g_autofree char *rooted = tidy(argument, "/");
        char quoted[256];

        *ret = argument[0] == '/' ? read_plainly(mountpoint, argument)
                                            ?: tree_path_pattern(cli, status, rooted)
                                  : read_mounted(mountpoint, argument);
        if (*ret)
                return 0;
        g_autofree char *hint = tree_path_hint(argument);
        return cli_fail(cli, CTL_USAGE, "%s is not below the mountpoint %s%s",
                        log_quote(argument, strlen(argument), quoted, sizeof(quoted)), mountpoint,
                        hint);
}
