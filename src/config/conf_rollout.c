/* conf_rollout.c: see conf_rollout.h. */
#include "config/conf_rollout.h"

#include "base/io.h"
#include "base/resolve.h"
#include "config/conf_needs.h"

#include <glib.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/utsname.h>
#include <unistd.h>

/* With an ACL, the group's bits are its mask, which bounds every entry for a user or group. */
static bool is_private(const struct attr *a) {
        return (a->uid == 0 || a->uid == geteuid()) && !(a->mode & (S_IWGRP | S_IWOTH));
}

const char *rollout_doubt(const struct attr *file, const struct attr *top, bool sealed) {
        if (!S_ISREG(file->mode))
                return "it is not a regular file";
        if (!is_private(file))
                return "a user other than root owns it or may write to it";
        if (!sealed && !is_private(top))
                return "a user other than root may have moved it into the tree's root directory";
        return sealed || file->nlink == 1 ? NULL : "it has another hard link";
}

char *rollout_request(const char *step, uint64_t ino, const char *text) {
        g_autofree char *digest = g_compute_checksum_for_string(G_CHECKSUM_SHA256, text, -1);

        return g_strdup_printf("%s %" PRIu64 " %s", step, ino, digest);
}

static const struct conf_node *node_named(const struct conf *c, const char *wanted, bool shorten) {
        for (size_t i = 0; i < c->n; i++) {
                g_autofree char *name = conf_span_text(c, c->nodes[i].name);
                if (shorten)
                        name[strcspn(name, ".")] = '\0';
                if (name[0] && strcmp(name, wanted) == 0)
                        return &c->nodes[i];
        }
        return NULL;
}

const struct conf_node *rollout_node_of_host(const struct conf *c, const char *host) {
        g_autofree char *stem = g_strdup(host);

        for (;;) {
                const struct conf_node *node = node_named(c, stem, false);
                char *dot = strrchr(stem, '.');
                if (node || !dot)
                        return node ?: node_named(c, stem, true);
                *dot = '\0';
        }
}

char *rollout_mix_up(const struct conf *c, const char *host, uint32_t node) {
        struct utsname own = {0};

        if (!host) {
                (void)uname(&own); /* cannot fail */
                host = own.nodename;
        }
        const struct conf_node *found = rollout_node_of_host(c, host);
        if (!found || found->id == node)
                return NULL;
        g_autofree char *shown = g_strescape(host, NULL);
        return g_strdup_printf("its host name %s matches the name of another node, so its corosync "
                               "would start as node %u; rename that node, or change the host name "
                               "with hostnamectl",
                               shown, found->id);
}

char *rollout_refusal(const char *path, const char *text, uint32_t node) {
        g_autofree char *directory = g_path_get_dirname(path);
        g_autofree char *installed = NULL;
        g_autofree struct conf *was = NEW(struct conf);
        g_autofree struct conf *next = NEW(struct conf);
        char reason[160];
        size_t len = 0;

        if (conf_parse(text, strlen(text), next, reason, sizeof(reason)) < 0)
                return g_strdup(reason);
        char *problem = rollout_mix_up(next, NULL, node) ?: conf_unmet_need(next);
        if (problem)
                return problem;
        if (access(directory, W_OK) < 0)
                return g_strdup_printf("cannot write to %s: %s", directory, strerror(errno));
        struct stat st;
        if (stat(path, &st) == 0 && (st.st_uid != geteuid() || st.st_gid != getegid()) &&
            access(path, W_OK) < 0)
                return g_strdup_printf(
                        "its daemon may not write to %s, and so cannot keep its owner; use `conf put`, `install` and `reload`",
                        path);
        if (!g_file_get_contents(path, &installed, &len, NULL) ||
            conf_parse(installed, len, was, reason, sizeof(reason)) < 0 ||
            was->version < next->version || strcmp(installed, text) == 0)
                return NULL;
        return g_strdup_printf("its %s already has config_version %" PRIu64
                               "; start from that file, on that node",
                               path, was->version);
}

static char *replace(const char *path, const void *data, size_t len, struct io_options options) {
        errint_t r = io_replace(AT_FDCWD, path, data, len, options);

        return r < 0 ? g_strdup_printf("cannot write %s: %s", path, strerror(-r)) : NULL;
}

/* The daemon's unit forbids chown(2), so only the old inode can have the right owner. A new file
 * takes its place while it is rewritten, so that `path` always has a whole text. */
static char *replace_reusing_inode(const char *path, const void *data, size_t len,
                                   struct io_options options) {
        g_autofree char *aside = g_strconcat(path, ".rewritten", NULL);
        cleanup_fd int fd = open(path, O_WRONLY | O_NOFOLLOW | O_CLOEXEC);
        errint_t r = fd < 0 ? -errno : 0;

        (void)unlink(aside); /* a crash may have left it */
        r = r ?: (link(path, aside) < 0 ? -errno : 0);
        r = r ?: io_replace(AT_FDCWD, path, data, len, options);
        r = r ?: io_write_all(fd, data, len);
        if (r == 0 && (ftruncate(fd, (off_t)len) < 0 || fsync(fd) < 0 || rename(aside, path) < 0))
                r = -errno;
        r = r ?: io_flush_parent(AT_FDCWD, path);
        return r < 0 ? g_strdup_printf("cannot write %s: %s", path, strerror(-r)) : NULL;
}

char *replace_keeping_old(const char *path, const void *data, size_t len, mode_t mode) {
        cleanup_free char *target = NULL, *old = NULL;
        char why[RESOLVE_WHY];
        size_t old_len = 0;
        struct stat st;
        errint_t r = resolve_path(path, (struct resolve_options){0}, &target, why);

        if (r == -ENOENT || (r == 0 && stat(target, &st) < 0))
                return replace(path, data, len, (struct io_options){.mode = mode});
        if (r < 0 || resolve_read(target, SIZE_MAX / 4, &old, &old_len, why) < 0)
                return g_strdup_printf("cannot read %s: %s", path, why);
        if (old_len == len && memcmp(old, data, len) == 0)
                return NULL;
        g_autofree char *copy = g_strconcat(path, ".old", NULL);
        const struct io_options same = {.like = &st};
        char *problem = replace(copy, old, old_len, same);
        struct stat made;
        if (!problem && stat(copy, &made) == 0 &&
            (made.st_uid != st.st_uid || made.st_gid != st.st_gid))
                return replace_reusing_inode(target, data, len, same);
        return problem ?: replace(target, data, len, same);
}
