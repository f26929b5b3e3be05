/* conf_rollout.c: see conf_rollout.h. */
#include "config/conf_rollout.h"

#include <fcntl.h>
#include <glib.h>
#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/utsname.h>
#include <unistd.h>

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

static const struct conf_node *node_of_host(const struct conf *c, const char *host) {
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
        const struct conf_node *found = node_of_host(c, host);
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
        char *mix_up = rollout_mix_up(next, NULL, node);
        if (mix_up)
                return mix_up;
        if (access(directory, W_OK) < 0)
                return g_strdup_printf("cannot write to %s: %s", directory, strerror(errno));
        if (!g_file_get_contents(path, &installed, &len, NULL) ||
            conf_parse(installed, len, was, reason, sizeof(reason)) < 0 ||
            was->version < next->version || strcmp(installed, text) == 0)
                return NULL;
        return g_strdup_printf("its %s already has config_version %" PRIu64
                               "; start from that file, on that node",
                               path, was->version);
}

static errint_t write_file(const char *path, const void *data, size_t len, const struct stat *st) {
        FILE *f = NULL;

        (void)unlink(path); /* left by an interrupted run */
        int fd = open(path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
        if (fd < 0)
                return -errno;
        f = fdopen(fd, "w");
        POST(f != NULL);
        (void)!fchown(fd, st->st_uid, st->st_gid); /* the daemon may lack CAP_CHOWN */
        bool written = fwrite(data, 1, len, f) == len && fflush(f) == 0 &&
                       fchmod(fd, st->st_mode & ALLPERMS) == 0 && fsync(fd) == 0;
        errint_t error = written ? 0 : -errno;
        (void)fclose(f); /* was flushed */
        return error;
}

static char *replace(const char *path, const void *data, size_t len, const struct stat *st) {
        g_autofree char *temporary = g_strconcat(path, ".new", NULL);
        g_autofree char *directory = g_path_get_dirname(path);
        cleanup_fd int dir = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        errint_t error = dir < 0 ? -errno : write_file(temporary, data, len, st);

        if (error == 0 && (rename(temporary, path) < 0 || fsync(dir) < 0))
                error = -errno;
        if (error == 0)
                return NULL;
        (void)unlink(temporary); /* the first error counts */
        return g_strdup_printf("cannot write %s: %s", path, strerror(-error));
}

char *replace_keeping_old(const char *path, const void *data, size_t len, mode_t mode) {
        struct stat st = {.st_mode = mode, .st_uid = geteuid(), .st_gid = getegid()};
        g_autofree char *old = NULL;
        g_autoptr(GError) error = NULL;
        size_t old_len = 0;

        cleanup_free char *target = realpath(path, NULL);
        if (!target || stat(target, &st) < 0)
                return replace(path, data, len, &st);
        if (!g_file_get_contents(path, &old, &old_len, &error))
                return g_strdup(error->message);
        if (old_len == len && memcmp(old, data, len) == 0)
                return NULL;
        g_autofree char *copy = g_strconcat(path, ".old", NULL);
        char *failure = replace(copy, old, old_len, &st);
        return failure ? failure : replace(target, data, len, &st);
}
