/* paths.c: see paths.h. */
#include "rollout/paths.h"

#include "base/resolve.h"
#include "base/scratch.h"
#include "base/text.h"
#include "core/feed.h"
#include "mounted/links.h"
#include "mounted/mounted.h"
#include "rollout/target.h"

#include <fnmatch.h>
#include <string.h>
#include <sys/stat.h>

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

struct path_set path_set_of(const json_t *list, uint32_t direct) {
        struct path_set set = {.direct = direct};

        if (!json_is_array(list) ||
            json_dumpb(list, set.list, PATHS_TEXT_MAX, JSON_COMPACT) > PATHS_TEXT_MAX)
                return (struct path_set){0};
        return set;
}

json_t *path_set_list(const struct path_set *paths) {
        return json_loads(paths->list, 0, NULL);
}

bool path_set_overlaps(const struct path_set *paths, const char *path) {
        json_auto_t *list = path_set_list(paths);

        return paths_overlap(list, path);
}

bool paths_ignore_below(const char *relative, bool direct) {
        if (!strpbrk(relative, "#~") && relative[0] != '.' && !strstr(relative, "/."))
                return false;
        g_auto(GStrv) names = g_strsplit(relative, "/", -1);
        for (char **name = names; *name; name++)
                if ((!direct || **name == '.') &&
                    (strcmp(*name, ".git") == 0 || g_str_has_suffix(*name, "~") ||
                     scratch_is_swap(*name)))
                        return true;
        return false;
}

bool paths_ignore(const char *relative) {
        return paths_ignore_below(relative, false);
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

char *paths_resolve_named(const struct definition *d, const char *mountpoint, json_t **ret) {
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
char *paths_resolve(const struct definition *d, const char *mountpoint, const struct recall *recall,
                    json_t **ret) {
        char *problem = paths_resolve_named(d, mountpoint, ret);
        g_autoptr(GPtrArray) linked = target_linked_paths(d, mountpoint, recall);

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

static bool has_target(const struct definition *d, const char *path) {
        for (size_t i = 0; i < d->n_targets; i++)
                if (d->targets[i].path == path)
                        return true;
        return false;
}

uint32_t paths_direct(const struct definition *d, const char *mountpoint, const json_t *paths) {
        json_auto_t *direct = json_array();
        uint32_t bits = 0;

        for (guint i = 0; i < d->paths->len; i++)
                if (!has_target(d, d->paths->pdata[i]))
                        g_free(resolve_one(&(struct resolution){mountpoint, direct},
                                           d->paths->pdata[i]));
        for (size_t i = 0; i < json_array_size(paths) && i < FEED_FILTERS_MAX; i++)
                bits |= (uint32_t)paths_overlap(direct, path_at(paths, i)) << i;
        return bits;
}

static bool has_private_name(const char *mountpoint, const char *path) {
        const mode_t open_to_all = S_IROTH | S_IXOTH;
        g_autofree char *at = g_strconcat(mountpoint, path, NULL);
        struct stat st;

        while (strlen(at) > strlen(mountpoint)) {
                *strrchr(at, '/') = '\0';
                if (stat(at, &st) == 0 && (st.st_mode & open_to_all) != open_to_all)
                        return true;
        }
        return false;
}

bool paths_are_private(const char *mountpoint, const json_t *paths, const json_t *named) {
        for (size_t i = 0; i < json_array_size(paths); i++)
                if (!paths_overlap(named, path_at(paths, i)) &&
                    has_private_name(mountpoint, path_at(paths, i)))
                        return true;
        return false;
}

json_t *paths_linked(const struct definition *d, const char *mountpoint,
                     const struct recall *recall) {
        g_autoptr(GPtrArray) linked = target_linked_paths(d, mountpoint, recall);
        json_t *set = json_object();

        for (guint i = 0; i < linked->len; i++)
                (void)json_object_set_new(set, linked->pdata[i], json_true());
        return set;
}

json_int_t paths_not_to_revert(const struct definition *d, const char *mountpoint,
                               const json_t *paths, const json_t *good_links) {
        json_auto_t *named = NULL;
        g_autoptr(GHashTable) own = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        json_int_t bits = 0;

        for (guint i = 0; i < d->paths->len; i++)
                links_reach(mountpoint, d->paths->pdata[i], d->n_targets > 0, own);
        g_free(paths_resolve_named(d, mountpoint, &named));
        for (size_t i = 0; i < json_array_size(paths); i++) {
                bool known = json_is_true(json_object_get(good_links, path_at(paths, i)));
                for (size_t k = 0; k < json_array_size(named); k++)
                        known = known || covers(path_at(named, k), path_at(paths, i));
                bits |= (json_int_t)(!known || !links_reached(own, path_at(paths, i))) << i;
        }
        return bits;
}
