/* node_dirs.c: see node_dirs.h. */
#include "node_dirs.h"

#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

struct dirs {
        const struct cli *cli;
        const char *path; /* of nodes/ */
        int fd;
        bool check_only;
};

/* A node without a usable name goes by its number. */
static char *dir_name(const struct conf *c, const struct conf_node *node) {
        g_autofree char *name = conf_span_text(c, node->name);
        const char *const unusable[] = {"", ".", "..", "-", "self", NULL};
        const size_t name_max = 63;

        if (g_strv_contains(unusable, name) || strchr(name, '/') || strlen(name) > name_max)
                return g_strdup_printf("%u", node->id);
        return steal_pointer(&name);
}

static bool exists(const struct dirs *d, const char *name) {
        return faccessat(d->fd, name, F_OK, AT_SYMLINK_NOFOLLOW) == 0;
}

static bool are_same(const struct dirs *d, const char *a, const char *b) {
        struct stat x;
        struct stat y;

        return fstatat(d->fd, a, &x, 0) == 0 && fstatat(d->fd, b, &y, 0) == 0 &&
               x.st_dev == y.st_dev && x.st_ino == y.st_ino;
}

static bool links_to(const struct dirs *d, const char *name, const char *target) {
        char found[PATH_MAX] = "";

        return readlinkat(d->fd, name, found, sizeof(found) - 1) > 0 && strcmp(found, target) == 0;
}

/* The symlink is made under the new name, where it points to itself, and is then exchanged. */
static int move(const struct dirs *d, const char *from, const char *to) {
        bool begun = links_to(d, to, to);

        if (!exists(d, from) || are_same(d, from, to))
                return 0;
        if (!begun && exists(d, to))
                return cli_fail(d->cli, CTL_FAILED,
                                "the node's files in %s/%s cannot follow it, because %s/%s exists; "
                                "remove one of the two, and run the command again",
                                d->path, from, d->path, to);
        if (d->check_only)
                return 0;
        if ((!begun && symlinkat(to, d->fd, to) < 0) ||
            renameat2(d->fd, from, d->fd, to, RENAME_EXCHANGE) < 0) {
                int error = errno;
                if (links_to(d, to, to))
                        (void)unlinkat(d->fd, to, 0); /* else the next run uses it */
                return cli_fail(
                        d->cli, error == EROFS ? CTL_NO_QUORUM : CTL_FAILED,
                        "cannot move %s/%s to %s/%s: %s; move it, and run the command again",
                        d->path, from, d->path, to, strerror(error));
        }
        return cli_done(d->cli,
                        "moved %s/%s to %s/%s; remove the symlink at the old name once the node "
                        "uses the new one",
                        d->path, from, d->path, to);
}

/* What an earlier rename left must not give one node the files of another. */
static int check_unshared(const struct dirs *d, const struct conf *next, const char *name) {
        for (size_t i = 0; i < next->n; i++) {
                g_autofree char *other = dir_name(next, &next->nodes[i]);
                if (strcmp(name, other) != 0 && links_to(d, name, other))
                        return cli_fail(d->cli, CTL_FAILED,
                                        "%s/%s is a symlink to the files of node %u; remove it, "
                                        "and run the command again",
                                        d->path, name, next->nodes[i].id);
        }
        return 0;
}

static int follow(const struct dirs *d, const struct conf_file *was, const struct conf *next) {
        int exit = 0;

        for (size_t i = 0; was && i < next->n && exit == 0; i++) {
                g_autofree char *id = g_strdup_printf("%u", next->nodes[i].id);
                const struct conf_node *node = conf_node_by(&was->conf, id);
                g_autofree char *from = node ? dir_name(&was->conf, node) : NULL;
                g_autofree char *to = dir_name(next, &next->nodes[i]);
                if (g_strcmp0(from, to) != 0)
                        exit = check_unshared(d, next, to) ?: from ? move(d, from, to) : 0;
        }
        return exit;
}

/* There, nodes/NAME goes by the host name, and `local` in the root leads to it. */
static bool is_pmxcfs_profile(const char *mountpoint) {
        g_autofree char *link = g_build_filename(mountpoint, "local", NULL);
        g_autofree char *guests = g_build_filename(mountpoint, ".vmlist", NULL);

        return g_file_test(link, G_FILE_TEST_IS_SYMLINK) && g_file_test(guests, G_FILE_TEST_EXISTS);
}

int node_dirs_follow(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
                     const struct conf *next, bool dry_run) {
        const char *mountpoint = cli_text(w->status, "mountpoint");
        g_autofree char *path = g_build_filename(mountpoint, "nodes", NULL);
        cleanup_fd int fd = open(path, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        struct dirs d = {.cli = cli, .path = path, .fd = fd, .check_only = true};

        if (fd < 0 && g_file_test(path, G_FILE_TEST_IS_SYMLINK))
                (void)cli_fail(cli, 0,
                               "warning: %s is a symlink; if a node was renamed, move %s/OLD-NAME "
                               "to %s/NEW-NAME",
                               path, path, path);
        if (fd < 0 || is_pmxcfs_profile(mountpoint))
                return 0;
        int exit = follow(&d, copies->newest, next) ?: follow(&d, copies->installed, next);
        if (exit != 0 || dry_run)
                return exit;
        d.check_only = false;
        return follow(&d, copies->newest, next) ?: follow(&d, copies->installed, next);
}
