/* home_salvage.c: rows that do not make a tree, because some are damaged or missing: as much of it as hangs together from the root, for
 * a mount that only reads. Inodes without a good row, entries without a good row, and what no name leads to any more are left out; links
 * are counted anew. A directory whose own row is lost is replaced by one that only root may enter, with the old entries. */
#include "home_load.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define UNREACHED_TOLD 10000u

struct salvaged_entry {
        uint64_t parent, ino, cookie;
        char *name;
        size_t len;
};
struct salvaged_inode {
        uint64_t ino, next_cookie, parent;
        bool dir, reached, stand_in;
        uint32_t names, subdirs;
};
struct salvage {
        GHashTable *inodes;   /* ino -> struct salvaged_inode */
        uint64_t last_ino;    /* the highest of them */
        GPtrArray *entries;   /* struct salvaged_entry */
        GHashTable *children; /* parent ino -> GPtrArray of struct salvaged_entry, borrowed */
        GPtrArray *kept;      /* struct salvaged_entry, borrowed: reachable ones */
        GPtrArray *lost;      /* struct salvaged_entry, borrowed: their inodes have no good row */
};

static struct salvaged_inode *find(const struct salvage *s, uint64_t ino) {
        return g_hash_table_lookup(s->inodes, &ino);
}

static void add_inode(struct salvage *s, uint64_t ino, bool dir, uint64_t next_cookie) {
        struct salvaged_inode *in = NEW(struct salvaged_inode);
        *in = (struct salvaged_inode){.ino = ino, .dir = dir, .next_cookie = next_cookie};
        g_hash_table_insert(s->inodes, &in->ino, in);
        s->last_ino = MAX_OF(s->last_ino, ino);
}

static struct salvaged_inode *add_stand_in(struct salvage *s, uint64_t ino, uint64_t parent) {
        g_hash_table_remove(s->inodes, &ino);
        add_inode(s, ino, true, UINT64_MAX >> 2);
        struct salvaged_inode *in = find(s, ino);
        in->stand_in = true;
        in->parent = parent;
        return in;
}

static errint_t see_inode(struct home_loader *l, sqlite3_stmt *st, void *ctx) {
        (void)l;
        struct salvage *s = ctx;
        struct tree_inode_state state;
        uint64_t check;
        if (home_row_inode(st, &state, &check) < 0 || find(s, state.attr.ino))
                return -EBADMSG;
        add_inode(s, state.attr.ino, S_ISDIR(state.attr.mode), state.next_cookie);
        return 0;
}

static errint_t see_entry(struct home_loader *l, sqlite3_stmt *st, void *ctx) {
        (void)l;
        struct salvage *s = ctx;
        struct entry_row row;
        if (home_row_entry(st, &row) < 0)
                return -EBADMSG;
        struct salvaged_entry *e = NEW(struct salvaged_entry);
        *e = (struct salvaged_entry){row.parent, row.ino, row.cookie, xmalloc(row.len + 1), row.len};
        memcpy(e->name, row.name, row.len);
        e->name[row.len] = '\0';
        g_ptr_array_add(s->entries, e);
        GPtrArray *list = g_hash_table_lookup(s->children, &e->parent);
        if (!list) {
                list = g_ptr_array_new();
                g_hash_table_insert(s->children, &e->parent, list);
        }
        g_ptr_array_add(list, e);
        return 0;
}

/* Names of one directory, in the order of its names. A directory has one name only, so it is reached once. */
static void reach_children(struct salvage *s, struct salvaged_inode *dir, GPtrArray *queue) {
        GPtrArray *list = g_hash_table_lookup(s->children, &dir->ino);
        size_t first = s->kept->len;
        GHashTable *cookies = g_hash_table_new(g_int64_hash, g_int64_equal);
        for (guint i = 0; list && i < list->len; i++) {
                struct salvaged_entry *e = list->pdata[i];
                struct salvaged_inode *child = find(s, e->ino);
                const struct salvaged_entry *before = s->kept->len > first ? s->kept->pdata[s->kept->len - 1] : NULL;
                if (!child && g_hash_table_contains(s->children, &e->ino))
                        child = add_stand_in(s, e->ino, dir->ino);
                if (!child || child->stand_in)
                        g_ptr_array_add(s->lost, e);
                if (!child || child->ino == INO_ROOT || (child->dir && child->reached) || e->cookie >= dir->next_cookie)
                        continue;
                if (before && before->len == e->len && memcmp(before->name, e->name, e->len) == 0)
                        continue;
                if (!g_hash_table_add(cookies, &e->cookie))
                        continue;
                g_ptr_array_add(s->kept, e);
                child->names++;
                if (child->dir)
                        dir->subdirs++;
                if (child->dir && !child->reached)
                        g_ptr_array_add(queue, child);
                child->reached = true;
        }
        g_hash_table_destroy(cookies);
}

static void reach(struct salvage *s) {
        GPtrArray *queue = g_ptr_array_new();
        struct salvaged_inode *root = find(s, INO_ROOT);
        root->reached = true;
        g_ptr_array_add(queue, root);
        for (guint i = 0; i < queue->len; i++)
                reach_children(s, queue->pdata[i], queue);
        g_ptr_array_free(queue, TRUE);
}

static bool fix_inode(void *ctx, struct tree_inode_state *state) {
        const struct salvaged_inode *in = find(ctx, state->attr.ino);
        if (!in || !in->reached || in->stand_in || in->dir != S_ISDIR(state->attr.mode))
                return false;
        state->attr.nlink = in->dir ? 2 + in->subdirs : in->names;
        return true;
}

static errint_t restore_stand_ins(struct home_loader *l, struct salvage *s) {
        GHashTableIter all;
        gpointer value = NULL;
        errint_t r = 0;
        g_hash_table_iter_init(&all, s->inodes);
        while (r == 0 && g_hash_table_iter_next(&all, NULL, &value)) {
                const struct salvaged_inode *in = value;
                if (!in->stand_in || !in->reached)
                        continue;
                struct tree_inode_state dir = {
                        .attr = {.ino = in->ino, .mode = S_IFDIR | 0700, .nlink = 2 + in->subdirs},
                        .parent = in->parent,
                        .next_cookie = in->next_cookie,
                };
                r = tree_restore_inode(l->tree, &dir, NULL, 0);
                l->counts.inodes++;
        }
        return r;
}

static errint_t build(struct home_loader *l, struct salvage *s) {
        char fault[256];
        l->tree = tree_restore_begin();
        tree_hash_seed(l->tree, l->hash_seed);
        errint_t r = loader_inodes(l, fix_inode, s);
        if (r == 0 || r == -EBADMSG)
                r = restore_stand_ins(l, s);
        if (r < 0)
                return r;
        for (guint i = 0; i < s->kept->len; i++) {
                const struct salvaged_entry *e = s->kept->pdata[i];
                r = tree_restore_entry(l->tree, e->parent, e->name, e->len, e->ino, e->cookie);
                if (r < 0)
                        return r == -EEXIST ? -EBADMSG : r;
                l->counts.entries++;
        }
        r = loader_settings(l);
        if (r < 0 && r != -EBADMSG)
                return r;
        return tree_restore_end(l->tree, MAX_OF(l->meta->next_ino, s->last_ino + 1), fault, sizeof(fault));
}

static void tell_lost(struct home_loader *l, const struct salvage *s) {
        l->again = false;
        for (guint i = 0; i < s->lost->len; i++) {
                const struct salvaged_entry *e = s->lost->pdata[i];
                char path[LIMIT_PATH + 1] = "", quoted[256];
                (void)tree_path(l->tree, e->parent, path, sizeof(path)); /* the name says enough if the path is too long */
                size_t at = strcmp(path, "/") == 0 ? 0 : strlen(path);
                (void)snprintf(path + at, sizeof(path) - at, "/%s", e->name); /* cut if need be */
                loader_fault(l, "inode %ju (%s): %s", (uintmax_t)e->ino, loader_quote(l, path, strlen(path), quoted, sizeof(quoted)),
                             find(s, e->ino) ? "its owner, mode and times are lost, but not its entries" : "it is lost");
        }
        uint64_t unreached = 0;
        for (guint i = 0; i < s->entries->len; i++) {
                const struct salvaged_entry *e = s->entries->pdata[i];
                const struct salvaged_inode *dir = find(s, e->parent);
                char quoted[256];
                if ((!dir || !dir->reached) && unreached++ < UNREACHED_TOLD)
                        loader_fault(l, "inode %ju (%s in directory %ju): no path leads to it", (uintmax_t)e->ino,
                                     loader_quote(l, e->name, e->len, quoted, sizeof(quoted)), (uintmax_t)e->parent);
        }
        if (unreached > UNREACHED_TOLD)
                loader_fault(l, "more names that no path leads to: %ju", (uintmax_t)(unreached - UNREACHED_TOLD));
        l->again = true;
}

static void free_entry(void *p) {
        free(((struct salvaged_entry *)p)->name);
        free(p);
}
static void free_list(void *p) {
        g_ptr_array_free(p, TRUE);
}

errint_t home_salvage(struct home_loader *l) {
        struct salvage s = {
                .inodes = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, free),
                .entries = g_ptr_array_new_with_free_func(free_entry),
                .children = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, free_list),
                .kept = g_ptr_array_new(),
                .lost = g_ptr_array_new(),
        };
        errint_t r = loader_each(l, "inodes", home_sql_inodes, see_inode, &s);
        if (r == 0 || r == -EBADMSG)
                r = loader_each(l, "entries", home_sql_entries, see_entry, &s);
        if (r == 0 || r == -EBADMSG) {
                const struct salvaged_inode *root = find(&s, INO_ROOT);
                if (!root || !root->dir)
                        (void)add_stand_in(&s, INO_ROOT, INO_ROOT);
                reach(&s);
                r = build(l, &s);
        }
        if (r == 0)
                tell_lost(l, &s);
        if (r == -EBADMSG) { /* not even that: an empty tree, so that the reason can at least be asked for */
                tree_free(l->tree);
                l->tree = tree_new();
                l->n_bad = 0;
                l->counts.inodes = 1;
                l->counts.entries = l->counts.content_bytes = 0;
                r = 0;
        }
        g_ptr_array_free(s.kept, TRUE);
        g_ptr_array_free(s.lost, TRUE);
        g_hash_table_destroy(s.children);
        g_ptr_array_free(s.entries, TRUE);
        g_hash_table_destroy(s.inodes);
        return r;
}
