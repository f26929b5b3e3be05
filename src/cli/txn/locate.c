/* locate.c: from a path as the shell has it to a path of the tree; see plan.h. */
#include "plan.h"
#include "submit.h"

#include <fcntl.h>
#include <glib.h>
#include <limits.h>
#include <sys/stat.h>
#include <unistd.h>

#define SYMLINKS_MAX 40U /* as Linux */

#define DELETED " (deleted)" /* ends the target of /proc/self/cwd */

struct walk {
        const char *mountpoint;
        bool follow_last;
        bool past;             /* the parents need not be directories any more */
        bool literal;          /* no symlink in the tree is followed */
        GPtrArray *unfollowed; /* see plan_locate_past; may be NULL */
};

/* The path in the tree, or NULL if it lies outside. */
static const char *inside(const char *mountpoint, const char *path) {
        size_t n = strlen(mountpoint);

        if (strncmp(path, mountpoint, n) != 0 || (path[n] && path[n] != '/'))
                return NULL;
        return path[n] ? path + n : "/";
}

/* NULL: errno says why. Free it with g_free. */
static char *absolute(const char *argument, bool past) {
        if (argument[0] == '/')
                return g_strdup(argument);
        char cwd[PATH_MAX];
        if (getcwd(cwd, sizeof(cwd)))
                return g_strconcat(cwd, "/", argument, NULL);
        if (!past || errno != ENOENT)
                return NULL;
        /* Unlike $PWD, this cannot be left over from another process. */
        g_autofree char *was = g_file_read_link("/proc/self/cwd", NULL);
        errno = ENOENT;
        if (!was || !g_str_has_suffix(was, DELETED))
                return NULL;
        was[strlen(was) - strlen(DELETED)] = '\0';
        return g_strconcat(was, "/", argument, NULL);
}

static void note_unfollowed(const struct walk *w, const char *link, const char *rest) {
        g_autofree char *whole = g_strconcat(link, rest, NULL);
        g_autofree char *plain = g_canonicalize_filename(whole, "/");
        const char *path = inside(w->mountpoint, plain);

        if (w->unfollowed && inside(w->mountpoint, link) && path && txn_path_check(path) == 0)
                g_ptr_array_add(w->unfollowed, g_strdup(path));
}

/* Looks at one component, which `rest` follows. *ret_target is set for a symlink to follow. */
static errint_t examine(const struct walk *w, const char *path, const char *rest,
                        char **ret_target) {
        const bool last = rest[strspn(rest, "/")] == '\0';
        struct stat st;

        if ((last && !w->follow_last) || (w->literal && inside(w->mountpoint, path)))
                return 0;
        if (lstat(path, &st) < 0) {
                if (w->past)
                        return errno == ENOENT || errno == ENOTDIR ? 0 : -errno;
                g_autofree char *names = g_strconcat(rest, "/", NULL);
                return errno != ENOENT                                 ? -errno
                       : strstr(names, "/../") || strstr(names, "/./") ? -ENOENT
                                                                       : 0;
        }
        if (!S_ISLNK(st.st_mode))
                return S_ISDIR(st.st_mode) || !rest[0] || w->past ? 0 : -ENOTDIR;
        note_unfollowed(w, path, rest);
        *ret_target = g_file_read_link(path, NULL);
        return *ret_target ? 0 : -ESTALE;
}

/* Like realpath(3), but the path need not exist. Free the result with g_free. */
static errint_t resolve(const struct walk *w, const char *argument, char **ret) {
        g_autoptr(GString) done = g_string_new(NULL);
        g_autofree char *todo = absolute(argument, w->past);
        unsigned links = 0;

        if (!todo || !argument[0])
                return todo ? -ENOENT : -errno;
        for (const char *rest = todo; *(rest += strspn(rest, "/"));) {
                g_autofree char *name = g_strndup(rest, strcspn(rest, "/"));
                g_autofree char *target = NULL;
                const size_t parent = done->len;
                rest += strlen(name);
                if (strcmp(name, "..") == 0 && parent > 0)
                        g_string_truncate(done, (size_t)(strrchr(done->str, '/') - done->str));
                if (strcmp(name, "..") == 0 || strcmp(name, ".") == 0)
                        continue;
                g_string_append_printf(done, "/%s", name);
                errint_t r = examine(w, done->str, rest, &target);
                if (r < 0)
                        return r;
                if (!target)
                        continue;
                if (++links > SYMLINKS_MAX)
                        return -ELOOP;
                g_string_truncate(done, target[0] == '/' ? 0 : parent);
                char *next = g_strconcat(target, rest, NULL);
                g_free(todo);
                rest = todo = next;
        }
        *ret = g_strdup(done->len > 0 ? done->str : "/");
        return 0;
}

static int open_mount(const struct cli *cli, char **ret_mountpoint, int *ret_root) {
        json_t *status = NULL;
        struct stat st;
        int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);

        if (exit != 0)
                return exit;
        cleanup_free char *mountpoint = xstrdup(cli_text(status, "mountpoint"));
        json_decref(status);
        cleanup_fd int root = open(mountpoint, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (root < 0 || fstatat(root, ".coterie", &st, 0) < 0 || st.st_ino < INO_RESERVED ||
            !(*ret_mountpoint = realpath(mountpoint, NULL)))
                return submit_fail_path(cli, CTL_FAILED, mountpoint,
                                        "the daemon's tree is not mounted here");
        *ret_root = steal_fd(&root);
        return 0;
}

static int locate(const struct cli *cli, const char *argument, struct walk w, int *ret_root,
                  char **ret_path) {
        cleanup_free char *mountpoint = NULL;
        g_autofree char *whole = NULL;
        cleanup_fd int root = -1;
        int exit = open_mount(cli, &mountpoint, &root);

        if (exit != 0 || !mountpoint)
                return exit;
        const char *shown = argument ? argument : mountpoint;
        w.mountpoint = mountpoint;
        errint_t r = resolve(&w, shown, &whole);
        const char *path = whole ? inside(mountpoint, whole) : NULL;
        if (!path) {
                const char *hint = w.unfollowed && w.unfollowed->len > 0
                                           ? "; --no-follow ignores the symlink in this path"
                                           : "";
                g_autofree char *why =
                        r < 0 ? g_strconcat(strerror(-r), hint, NULL)
                              : g_strdup_printf("outside the tree, which is mounted at %s%s",
                                                mountpoint, hint);
                return submit_fail_path(cli, r < 0 ? CTL_FAILED : CTL_USAGE, shown, why);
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
        return locate(cli, argument, (struct walk){.follow_last = follow}, ret_root, ret_path);
}

int plan_locate_past(const struct cli *cli, const char *argument, bool literal,
                     GPtrArray *unfollowed, int *ret_root, char **ret_path) {
        const struct walk w = {.past = true, .literal = literal, .unfollowed = unfollowed};

        return locate(cli, argument, w, ret_root, ret_path);
}
