/* paths.c: see paths.h. */
#include "rollout/paths.h"

#include "base/resolve.h"
#include "base/text.h"
#include "core/feed.h"
#include "mounted/links.h"
#include "mounted/mounted.h"
#include "rollout/target.h"

#include <fcntl.h>
#include <fnmatch.h>
#include <string.h>

#define PATHS_TEXT_MAX 700U /* a report holds two lists and a command's output */

struct resolution {
        const char *mountpoint;
        json_t *paths;
};

static bool covers(const char *directory, const char *path) {
        return strcmp(directory, path) == 0 || path_is_below(path, directory);
}

static const char *path_at(const json_t *paths, size_t i) {
        return json_string_value(json_array_get(paths, i)) ?: "";
}

bool paths_overlap(const json_t *paths, const char *path) {
        for (size_t i = 0; i < json_array_size(paths); i++)
                if (covers(path_at(paths, i), path) || covers(path, path_at(paths, i)))
                        return true;
        return false;
}

bool paths_ignore(const char *relative) {
        static const char *const patterns[] = {".git", ".*.sw[a-px]", ".*.kate-swp",
                                               ".#*",  "#*#",         "*~"};
        g_auto(GStrv) names = g_strsplit(relative, "/", -1);

        for (char **name = names; *name; name++)
                for (size_t i = 0; i < ARRAY_LEN(patterns); i++)
                        if (fnmatch(patterns[i], *name, 0) == 0)
                                return true;
        return false;
}

static bool add_path(const struct resolution *r, const char *path) {
        if (!path || txn_path_check(path) < 0)
                return false;
        for (size_t i = json_array_size(r->paths); i-- > 0;) {
                if (covers(path_at(r->paths, i), path))
                        return true;
                if (covers(path, path_at(r->paths, i)))
                        (void)json_array_remove(r->paths, i);
        }
        return json_array_append_new(r->paths, json_string(path)) == 0;
}

static void add_symlink(void *resolution, const char *symlink, const char *rest) {
        const struct resolution *r = resolution;

        (void)rest;
        (void)add_path(r, resolve_below(r->mountpoint, symlink)); /* unless outside or virtual */
}

static char *resolve_one(struct resolution *r, const char *path) {
        const struct resolve_options options = {
                .missing = true, .on_symlink = add_symlink, .ctx = r};
        cleanup_free char *resolved = NULL;
        char why[RESOLVE_WHY];

        if (resolve_path(path, options, &resolved, why) < 0)
                return g_strdup_printf("path %s: %s", path, why);
        if (add_path(r, resolve_below(r->mountpoint, resolved)))
                return NULL;
        cleanup_free char *mountpoint = text_shown(r->mountpoint);
        return g_strdup_printf("path %s is outside the tree, which is mounted at %s", path,
                               mountpoint);
}

static bool fit(const json_t *paths) {
        return json_array_size(paths) <= FEED_FILTERS_MAX &&
               json_dumpb(paths, NULL, 0, JSON_COMPACT) <= PATHS_TEXT_MAX;
}

static char *resolve_named(const struct definition *d, const char *mountpoint, json_t **ret) {
        struct resolution r = {.mountpoint = mountpoint, .paths = json_array()};
        char *problem = NULL;

        for (guint i = 0; i < d->paths->len; i++) {
                g_autofree char *fault = resolve_one(&r, d->paths->pdata[i]);
                problem = problem ?: g_steal_pointer(&fault);
        }
        *ret = r.paths;
        if (!problem && !fit(r.paths))
                problem = g_strdup_printf("its paths are longer than %u bytes together; name a "
                                          "directory above them",
                                          PATHS_TEXT_MAX);
        return problem;
}

/* If the linked paths do not fit into a report, their directories stand for them. */
char *paths_resolve(const struct definition *d, const char *mountpoint, json_t **ret) {
        char *problem = resolve_named(d, mountpoint, ret);
        g_autoptr(GPtrArray) linked = target_linked_paths(d, mountpoint);

        for (bool done = problem; !done; done = done && fit(*ret)) {
                done = true;
                for (guint i = 0; i < linked->len; i++) {
                        char *path = linked->pdata[i], *slash = strrchr(path, '/');
                        if (g_utf8_validate(path, -1, NULL))
                                (void)add_path(&(struct resolution){.paths = *ret},
                                               path); /* unless virtual */
                        else
                                done = false;
                        slash[slash == path] = '\0';
                }
        }
        return problem;
}

json_t *paths_linked(const struct definition *d, const char *mountpoint) {
        g_autoptr(GPtrArray) linked = target_linked_paths(d, mountpoint);
        json_t *set = json_object();

        for (guint i = 0; i < linked->len; i++)
                (void)json_object_set_new(set, linked->pdata[i], json_true());
        return set;
}

json_int_t paths_spared(const struct definition *d, const char *mountpoint, const json_t *paths,
                        const json_t *good_links) {
        json_auto_t *named = NULL;
        g_autoptr(GHashTable) own = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        json_int_t spared = 0;

        for (guint i = 0; i < d->paths->len; i++)
                links_reach(mountpoint, d->paths->pdata[i], d->n_targets > 0, own);
        g_free(resolve_named(d, mountpoint, &named));
        for (size_t i = 0; i < json_array_size(paths); i++) {
                bool known = json_is_true(json_object_get(good_links, path_at(paths, i)));
                for (size_t k = 0; k < json_array_size(named); k++)
                        known = known || covers(path_at(named, k), path_at(paths, i));
                spared |= (json_int_t)(!known || !links_reached(own, path_at(paths, i))) << i;
        }
        return spared;
}

/* A directory's times are left out: a temporary file changes them on its own node only. */
static errint_t add_inode(struct sha256 *h, int root, const char *path, bool contents,
                          bool *ret_directory) {
        CLEANUP(mounted_state_done) struct mounted_state item = {0};
        cleanup_fd int parent = -1;
        const char *name = "";
        struct stat st = {0};
        errint_t r = mounted_parent(root, path, &parent, &name);

        if (r == 0 && fstatat(parent, name, &st, AT_SYMLINK_NOFOLLOW) < 0)
                r = -errno;
        if (r == 0 && (contents || S_ISDIR(st.st_mode)))
                r = mounted_read_at(parent, name, &item);
        *ret_directory = r == 0 && S_ISDIR(item.node.mode);
        if (r == -ENOENT || r == -ENOTDIR)
                return 0;
        if (r < 0 && r != -EXDEV) /* else a local mount, which is not the cluster's business */
                return r;
        const struct hash128 state = txn_node_state(&item.node);
        const uint64_t words[] = {GUINT64_TO_LE(st.st_ino),
                                  GUINT64_TO_LE((uint64_t)st.st_ctim.tv_sec),
                                  GUINT64_TO_LE((uint64_t)st.st_ctim.tv_nsec)};
        sha256_add(h, path, strlen(path) + 1);
        sha256_add(h, &state, sizeof(state));
        if (r == 0 && !contents && !S_ISDIR(st.st_mode))
                sha256_add(h, words, sizeof(words));
        return 0;
}

static errint_t digest_paths(int root, const json_t *paths, bool contents, bool filtered,
                             char ret[STATE_TEXT]) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = root, .sorted = true};
        uint8_t digest[SHA256_SIZE];
        struct sha256 h;
        size_t visited = 0; /* the paths themselves come first */

        ret[0] = '\0';
        sha256_begin(&h);
        for (size_t i = 0; i < json_array_size(paths); i++)
                mounted_walk_add(&walk, path_at(paths, i));
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                if (visited++ >= json_array_size(paths) && filtered && paths_ignore(e->name))
                        continue;
                bool is_directory = false;
                errint_t r = add_inode(&h, root, e->path, contents, &is_directory);
                if (is_directory)
                        r = mounted_walk_enter(&walk, e->path);
                if (r < 0 && r != -ENOENT)
                        return r;
        }
        sha256_end(&h, digest);
        for (size_t i = 0; i < STATE_TEXT / 2; i++)
                (void)snprintf(ret + 2 * i, 3, "%02x", digest[i]);
        return 0;
}

errint_t paths_change(int root, const json_t *paths, char ret[STATE_TEXT]) {
        return digest_paths(root, paths, false, true, ret);
}

errint_t paths_unfiltered_change(int root, const json_t *paths, char ret[STATE_TEXT]) {
        return digest_paths(root, paths, false, false, ret);
}

errint_t paths_state(int root, const json_t *paths, char ret[STATE_TEXT]) {
        return digest_paths(root, paths, true, true, ret);
}
