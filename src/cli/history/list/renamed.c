/* renamed.c: see renamed.h. */
#include "renamed.h"

#include <sys/stat.h>

struct renamed {
        GTree *changes;             /* of the whole tree, if that could be had */
        GHashTable *forward, *back; /* a directory's old path -> its new one, and the reverse */
        GHashTable *arrived;        /* inode number -> the new path of a directory */
};

void renamed_free(struct renamed *r) {
        if (!r)
                return;
        g_hash_table_unref(r->forward);
        g_hash_table_unref(r->back);
        g_hash_table_unref(r->arrived);
        g_tree_unref(r->changes);
        free(r);
}

/* The mode of the side on which alone the path exists; else 0. */
static uint32_t only_mode(const struct side *present, const struct side *absent) {
        return present->known && absent->known && absent->state.mode == 0 ? present->state.mode : 0;
}

static uint32_t gone_mode(const struct path_change *c) {
        return only_mode(&c->from, &c->to);
}

static uint32_t new_mode(const struct path_change *c) {
        return only_mode(&c->to, &c->from);
}

static gboolean find_candidate(gpointer path, gpointer change, gpointer found) {
        (void)path;
        return *(bool *)found = S_ISDIR(gone_mode(change)) || S_ISDIR(new_mode(change));
}

static gboolean note_arrival(gpointer path, gpointer change, gpointer renamed) {
        struct path_change *c = change;

        if (S_ISDIR(new_mode(c)))
                g_hash_table_insert(((struct renamed *)renamed)->arrived, &c->to.state.ino, path);
        return FALSE;
}

static gboolean note_departure(gpointer path, gpointer change, gpointer renamed) {
        const struct path_change *c = change;
        struct renamed *r = renamed;
        char *to =
                S_ISDIR(gone_mode(c)) ? g_hash_table_lookup(r->arrived, &c->from.state.ino) : NULL;

        if (to) {
                g_hash_table_insert(r->forward, path, to);
                g_hash_table_insert(r->back, to, path);
        }
        return FALSE;
}

/* The same comparison for the root, or NULL. Its pages go to `s`, of which nothing else changes. */
static GTree *compare_all(struct session *s) {
        char root[] = "/";
        struct session all = *s;
        GTree *changes = NULL;

        all.path = root;
        all.quiet = true;
        (void)session_compare(&all, POSITION_WORD(s->from.pos), POSITION_WORD(s->to.pos), &changes);
        s->socket = all.socket; /* it may have connected again */
        return changes;
}

struct renamed *renamed_find(struct session *s, GTree *changes) {
        struct renamed *r = NEW(struct renamed);
        bool any = false;

        g_tree_foreach(changes, find_candidate, &any);
        *r = (struct renamed){.changes = (any && s->path[1] ? compare_all(s) : NULL)
                                                 ?: g_tree_ref(changes),
                              .forward = g_hash_table_new(g_str_hash, g_str_equal),
                              .back = g_hash_table_new(g_str_hash, g_str_equal),
                              .arrived = g_hash_table_new(g_int64_hash, g_int64_equal)};
        g_tree_foreach(r->changes, note_arrival, r);
        g_tree_foreach(r->changes, note_departure, r);
        return r;
}

/* Where the nearest renamed directory among the first `len` bytes takes the path; or NULL. */
static char *follow(GHashTable *directories, const char *path, size_t len) {
        g_autofree char *above = g_strndup(path, len);

        for (; above[0]; *strrchr(above, '/') = '\0') {
                const char *other = g_hash_table_lookup(directories, above);
                if (other)
                        return g_strconcat(other, path + strlen(above), NULL);
        }
        return NULL;
}

struct path_change *renamed_partner(const struct renamed *r, const struct path_change *c) {
        const bool gone = gone_mode(c) != 0;
        g_autofree char *other = gone || new_mode(c) != 0 ? follow(gone ? r->forward : r->back,
                                                                   c->path, strlen(c->path))
                                                          : NULL;
        struct path_change *partner = other ? g_tree_lookup(r->changes, other) : NULL;

        if (!partner || (gone ? new_mode(partner) : gone_mode(partner)) == 0)
                return NULL;
        /* Another directory may have been renamed to that path. */
        g_autofree char *again = follow(gone ? r->back : r->forward, other, strlen(other));
        return g_strcmp0(again, c->path) == 0 ? partner : NULL;
}

bool renamed_itself(const struct renamed *r, const struct path_change *old,
                    const struct path_change *new) {
        g_autofree char *carried =
                follow(r->forward, old->path, (size_t)(strrchr(old->path, '/') - old->path));

        return g_strcmp0(carried, new->path) != 0;
}
