/* unfinished.c: see unfinished.h. */
#include "unfinished.h"

#include "exposure/gain_text.h"
#include "mounted/mounted.h"
#include "txn/tree_path.h"

#include <sys/stat.h>
#include <unistd.h>

struct unfinished {
        GTree *directories;  /* set, parents first */
        GHashTable *written; /* set of the existing paths that the source may have made */
};

struct unfinished *unfinished_new(void) {
        struct unfinished *u = NEW(struct unfinished);

        u->directories = g_tree_new_full(path_compare, nullptr, g_free, nullptr);
        u->written = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
        return u;
}

void unfinished_free(struct unfinished *u) {
        g_tree_unref(u->directories);
        g_hash_table_unref(u->written);
        free(u);
}

void unfinished_add_directory(struct unfinished *u, const char *path) {
        g_tree_insert(u->directories, g_strdup(path), nullptr);
}

/* A file is private until it has the source's mtime. Not all filesystems keep the nanoseconds. */
void unfinished_add_member(struct unfinished *u, const char *path, const struct txn_node *now,
                           const struct txn_node *source, bool is_hard_link) {
        const bool is_private = !(now->mode & (S_IRWXG | S_IRWXO));

        if (now->mode == 0 || (!is_hard_link && (now->mode ^ source->mode) & S_IFMT))
                return;
        if (!S_ISREG(now->mode) || is_private || now->mtime.sec == source->mtime.sec)
                g_hash_table_add(u->written, g_strdup(path));
}

/* Maps each directory at or below `directory` that holds something else to the first such path. A
 * directory that the source only implies counts by its entries. */
static void find_others(const struct unfinished *u, int top, const char *directory,
                        GHashTable *others) {
        const bool in_tree = tree_mount_holds(fd_path(top, (char[32]){}));
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = top, .foreign = !in_tree};

        mounted_walk_add(&walk, directory);
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                const guint waiting = walk.todo.length;
                const errint_t r = mounted_walk_enter(&walk, e->path);
                const bool is_read = r == 0 || r == -ENOTDIR;
                if (is_read &&
                    (walk.todo.length > waiting || g_hash_table_contains(u->written, e->path) ||
                     inode_is_temporary(strrchr(e->path, '/') + 1)))
                        continue;
                g_autoptr(GPtrArray) above = path_directories_above(e->path);
                g_ptr_array_add(above, g_strdup(e->path));
                for (guint i = 0; i < above->len; i++)
                        if (!g_hash_table_contains(others, above->pdata[i]))
                                g_hash_table_insert(others, g_strdup(above->pdata[i]),
                                                    g_strdup(e->path));
        }
}

static char *describe(const char *shown_top, const char *directory, const char *other) {
        g_autofree char *whole = gain_text_path(shown_top, directory);
        g_autofree char *whole_other = gain_text_path(shown_top, other);
        cleanup_free char *shown = cli_shown(whole), *shown_other = cli_shown(whole_other);

        return g_strdup_printf("%s has the mode that an interrupted run leaves, but that run has "
                               "not written %s; if the directory is private on purpose, run "
                               "`chmod -t` on it",
                               shown, shown_other);
}

char *unfinished_excuse(struct unfinished *u, struct exposure *x, int top, const char *shown_top) {
        g_autoptr(GHashTable) others =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, g_free);
        const char *searched = "";
        char *line = nullptr;

        for (GTreeNode *n = g_tree_node_first(u->directories); n; n = g_tree_node_next(n)) {
                const char *directory = g_tree_node_key(n);
                if (!path_is_below(directory, searched)) {
                        find_others(u, top, directory, others);
                        searched = directory;
                }
                const char *other = g_hash_table_lookup(others, directory);
                if (!other)
                        exposure_excuse(x, directory);
                else if (!line && exposure_opens(x, directory))
                        line = describe(shown_top, directory, other);
        }
        return line;
}
