/* links.c: see links.h. */
#include "mounted/links.h"

#include "base/resolve.h"
#include "mounted/mounted.h"

#include <fcntl.h>
#include <unistd.h>

struct links_way {
        const char *mountpoint;
        GPtrArray *paths;
        bool foreign;
};

/* The daemon's own links in .coterie are nobody's choice. */
bool links_is_foreign(const char *link) {
        struct stat st;

        if (lstat(link, &st) < 0)
                return true;
        if (st.st_ino >= INO_RESERVED && g_str_has_suffix(link, "/.coterie/local"))
                return false;
        return st.st_uid != 0 && st.st_uid != geteuid();
}

static void pass(struct links_way *w, const char *path) {
        const char *in_tree = resolve_below(w->mountpoint, path);

        if (!w->foreign && in_tree && txn_path_check(in_tree) == 0)
                g_ptr_array_add(w->paths, g_strdup(in_tree));
}

/* A link outside the tree counts too, because it can lead back in. */
static void pass_link(void *way, const char *link, const char *rest) {
        struct links_way *w = way;

        (void)rest;
        pass(w, link);
        w->foreign = w->foreign || links_is_foreign(link);
}

GPtrArray *links_way(const char *mountpoint, const char *path, bool *ret_foreign) {
        struct links_way w = {.mountpoint = mountpoint,
                              .paths = g_ptr_array_new_with_free_func(g_free)};
        const struct resolve_options options = {
                .missing = true, .on_symlink = pass_link, .ctx = &w};
        cleanup_free char *end = NULL;
        char why[RESOLVE_WHY];

        if (resolve_path(path, options, &end, why) == 0)
                pass(&w, end);
        if (ret_foreign)
                *ret_foreign = w.foreign;
        return w.paths;
}

static void add_way(const char *mountpoint, const char *path, GHashTable *set,
                    struct mounted_walk *walk) {
        g_autoptr(GPtrArray) way = links_way(mountpoint, path, NULL);

        for (guint i = 0; i < way->len; i++) {
                const char *step = way->pdata[i];
                (void)g_hash_table_add(set, g_strdup(step));
                if (S_ISDIR(mounted_type(walk->root, step)))
                        mounted_walk_add(walk, step);
        }
}

void links_reach(const char *mountpoint, const char *path, bool below, GHashTable *set) {
        g_autoptr(GHashTable) seen = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        cleanup_fd int root = open(mountpoint, O_PATH | O_DIRECTORY | O_CLOEXEC);
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = root};

        add_way(mountpoint, path, set, &walk);
        for (const struct mounted_entry *e; below && (e = mounted_walk_next(&walk));) {
                g_autofree char *whole = g_strconcat(mountpoint, e->path, NULL);
                const uint32_t type = mounted_type(root, e->path);
                if (S_ISLNK(type))
                        add_way(mountpoint, whole, set, &walk);
                else if (S_ISDIR(type) && g_hash_table_add(seen, g_strdup(e->path)))
                        (void)mounted_walk_enter(&walk, e->path); /* then less is reached */
        }
}

bool links_reached(GHashTable *set, const char *path) {
        g_autofree char *at = g_strdup(path);

        for (char *slash; (slash = strrchr(at, '/')); *slash = '\0')
                if (g_hash_table_contains(set, at))
                        return true;
        return g_hash_table_contains(set, "/");
}
