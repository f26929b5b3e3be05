/* missed.c: see inotify/missed.h. */
#include "inotify/missed.h"

#include <glib.h>
#include <string.h>
#include <sys/stat.h>

#define STEP_ITEMS 3u
#define AFTER_DOTS 2u /* the cookie of ".." */

/* The change set of one operation. */
struct missed_step {
        struct change items[STEP_ITEMS];
        size_t n;
};

/* In the order of their events. The kernel follows those before PHASE_REMOVE one by one. */
enum phase {
        PHASE_MKDIR, /* under a name that was free: a directory may have moved into it */
        PHASE_MOVE,
        PHASE_RMDIR,
        PHASE_REMOVE,
        PHASE_REST,
        PHASES
};

struct missed {
        struct fuse_edge *edge;
        uint64_t seq;
        GArray *steps[PHASES];
        GStringChunk *names;
        /* Only within missed_find: */
        const struct tree *old, *now;
        uint64_t lost_ino;
        uint64_t dir;     /* that is being compared */
        GHashTable *seen; /* directories that add_move has visited */
};

static bool is_known(const struct missed *m, uint64_t ino) {
        return ino == INO_ROOT || fuse_edge_knows(m->edge, ino);
}

static bool is_linked(const struct tree *t, uint64_t ino) {
        struct attr a;
        return tree_getattr(t, ino, &a) == 0 && !tree_is_orphan(t, ino);
}

static bool survives(const struct missed *m, uint64_t ino) {
        return (ino == INO_ROOT || ino < m->lost_ino) && is_linked(m->old, ino) &&
               is_linked(m->now, ino);
}

static bool is_directory(const struct tree *t, uint64_t ino) {
        struct attr a;
        return tree_getattr(t, ino, &a) == 0 && S_ISDIR(a.mode);
}

/* A directory that the kernel has, and that is still somewhere. */
static bool is_followed(const struct missed *m, uint64_t ino) {
        return is_directory(m->old, ino) && survives(m, ino) && is_known(m, ino);
}

static uint64_t ino_at(const struct tree *t, uint64_t dir, const char *name) {
        uint64_t ino = 0;
        return tree_lookup(t, dir, name, strlen(name), &ino) == 0 ? ino : 0;
}

static struct change entry(struct missed *m, enum change_kind kind, uint64_t dir, const char *name,
                           uint64_t ino) {
        return (struct change){
                .kind = kind,
                .ino = ino,
                .parent = dir,
                .name = g_string_chunk_insert(m->names, name),
                .name_len = (uint16_t)strlen(name),
                .is_dir = is_directory(kind == CHANGE_ENTRY_DEL ? m->old : m->now, ino)};
}

static void push(struct missed_step *s, struct change c) {
        PRE(s->n < STEP_ITEMS);
        s->items[s->n++] = c;
}

static void add(struct missed *m, enum phase phase, const struct missed_step *s) {
        (void)g_array_append_vals(m->steps[phase], s, 1);
}

static void add_touch(struct missed *m, enum change_kind kind, uint64_t ino, bool is_dir) {
        add(m, PHASE_REST,
            &(struct missed_step){{{.kind = kind, .ino = ino, .is_dir = is_dir}}, 1});
}

/* --- directories that moved */

static void add_move(struct missed *m, uint64_t ino);

static struct change place_in(struct missed *m, enum change_kind kind, uint64_t ino) {
        char name[LIMIT_NAME + 1];
        uint64_t dir = 0;
        errint_t error = tree_name(kind == CHANGE_ENTRY_DEL ? m->old : m->now, ino, &dir, name);

        POST(error == 0); /* it is linked */
        return entry(m, kind, dir, name, ino);
}

/* Takes what is left of a directory out of the way. */
static bool vacate(void *ctx, uint64_t cookie, const char *name, size_t len, uint64_t ino,
                   uint32_t mode) {
        struct missed *m = ctx;

        (void)cookie, (void)name, (void)len;
        if (is_followed(m, ino))
                add_move(m, ino);
        else if (S_ISDIR(mode) && is_known(m, ino))
                (void)tree_readdir(m->old, ino, AFTER_DOTS, vacate, m);
        return true;
}

static bool has_moved(const struct missed *m, uint64_t ino) {
        char name[LIMIT_NAME + 1];
        uint64_t dir = 0;

        return tree_name(m->old, ino, &dir, name) == 0 && ino != INO_ROOT &&
               !(survives(m, dir) && ino_at(m->now, dir, name) == ino);
}

/* After the moves of its new ancestors, and of what had its new name. In a cycle, the herald parks
 * the directory whose name is not free yet. */
static void add_move(struct missed *m, uint64_t ino) {
        if (ino == INO_ROOT || !g_hash_table_add(m->seen, (gpointer)(uintptr_t)ino))
                return;
        const struct change to = place_in(m, CHANGE_ENTRY_ADD, ino);
        add_move(m, to.parent);
        if (!is_followed(m, ino) || !has_moved(m, ino))
                return;
        uint64_t holder = survives(m, to.parent) ? ino_at(m->old, to.parent, to.name) : 0;
        /* NOLINTNEXTLINE(clang-analyzer-optin.core.EnumCastOutOfRange): no item is in use */
        struct missed_step s = {0};
        if (is_directory(m->old, holder))
                (void)vacate(m, 0, NULL, 0, holder, S_IFDIR);
        if (holder != 0 && holder != ino && !is_followed(m, holder))
                push(&s, entry(m, CHANGE_ENTRY_DEL, to.parent, to.name, holder));
        push(&s, place_in(m, CHANGE_ENTRY_DEL, ino));
        push(&s, to);
        add(m, PHASE_MOVE, &s);
}

/* --- everything else */

static bool content_differs(const struct missed *m, uint64_t ino) {
        CLEANUP(blob_unrefp) struct blob *was = NULL;
        CLEANUP(blob_unrefp) struct blob *is = NULL;

        return tree_content(m->old, ino, &was) < 0 || tree_content(m->now, ino, &is) < 0 ||
               (was != is && !blob_equal(was, is));
}

/* The times of a directory change with its names, which have events of their own. */
static void compare_inode(struct missed *m, uint64_t ino) {
        struct attr was;
        struct attr is;

        if (tree_getattr(m->old, ino, &was) < 0 || tree_getattr(m->now, ino, &is) < 0)
                return;
        bool touched = timestamp_cmp(was.ctime, is.ctime) != 0;
        bool names = S_ISDIR(is.mode) && timestamp_cmp(is.ctime, is.mtime) == 0;
        if (S_ISREG(is.mode) && content_differs(m, ino))
                add_touch(m, CHANGE_CONTENT, ino, false);
        if (was.mode != is.mode || was.uid != is.uid || was.gid != is.gid ||
            (touched && !names &&
             (timestamp_cmp(is.ctime, is.mtime) != 0 || !S_ISREG(is.mode) ||
              !content_differs(m, ino))))
                add_touch(m, CHANGE_ATTR, ino, S_ISDIR(is.mode));
}

static bool old_name(void *ctx, uint64_t cookie, const char *text, size_t len, uint64_t ino,
                     uint32_t mode) {
        struct missed *m = ctx;
        g_autofree char *name = g_strndup(text, len);
        uint64_t now = ino_at(m->now, m->dir, name);

        (void)cookie;
        if (is_followed(m, ino))
                return true;
        if (now == ino && survives(m, ino)) {
                compare_inode(m, ino);
                return true;
        }
        /* What replaces a name stands for its removal, too. */
        if (is_followed(m, now) || (now != 0 && !S_ISDIR(mode) && !is_directory(m->now, now)))
                return true;
        struct missed_step s = {{entry(m, CHANGE_ENTRY_DEL, m->dir, name, ino)}, 1};
        if (!survives(m, ino))
                push(&s, (struct change){.kind = CHANGE_INODE_GONE, .ino = ino});
        add(m, S_ISDIR(mode) ? PHASE_RMDIR : PHASE_REMOVE, &s);
        return true;
}

static bool new_name(void *ctx, uint64_t cookie, const char *text, size_t len, uint64_t ino,
                     uint32_t mode) {
        struct missed *m = ctx;
        g_autofree char *name = g_strndup(text, len);
        uint64_t was = ino_at(m->old, m->dir, name);

        (void)cookie;
        if (is_followed(m, ino) || (was == ino && survives(m, ino)))
                return true;
        struct missed_step s = {{entry(m, CHANGE_ENTRY_ADD, m->dir, name, ino)}, 1};
        push(&s, (struct change){.kind = CHANGE_INODE_NEW, .ino = ino});
        add(m, S_ISDIR(mode) && was == 0 ? PHASE_MKDIR : PHASE_REST, &s);
        if (S_ISREG(mode))
                add_touch(m, CHANGE_CONTENT, ino, false);
        return true;
}

static void compare_directory(struct missed *m, uint64_t dir) {
        m->dir = dir;
        add_move(m, dir);
        compare_inode(m, dir);
        (void)tree_readdir(m->old, dir, AFTER_DOTS, old_name, m);
        (void)tree_readdir(m->now, dir, AFTER_DOTS, new_name, m);
}

static bool has_followed_parent(const struct missed *m, uint64_t ino) {
        char name[LIMIT_NAME + 1];
        uint64_t dir = 0;

        return tree_name(m->old, ino, &dir, name) == 0 && is_followed(m, dir);
}

/* A watch keeps its inode in the kernel, but not the directory above. */
static bool compare(void *ctx, const struct tree_inode_state *inode) {
        struct missed *m = ctx;
        const uint64_t ino = inode->attr.ino;

        if (!is_known(m, ino))
                return true;
        if (!survives(m, ino))
                add_touch(m, CHANGE_INODE_GONE, ino, S_ISDIR(inode->attr.mode));
        else if (S_ISDIR(inode->attr.mode))
                compare_directory(m, ino);
        else if (!has_followed_parent(m, ino))
                compare_inode(m, ino);
        return true;
}

struct missed *missed_find(struct fuse_edge *edge, const struct tree *old, const struct state *now,
                           uint64_t lost_ino) {
        g_autoptr(GHashTable) seen = g_hash_table_new(g_direct_hash, g_direct_equal);
        struct missed *m = NEW(struct missed);

        *m = (struct missed){.edge = edge,
                             .seq = now->pos.seq,
                             .names = g_string_chunk_new(LIMIT_PATH),
                             .old = old,
                             .now = now->tree,
                             .lost_ino = lost_ino,
                             .seen = seen};
        for (size_t i = 0; i < PHASES; i++)
                m->steps[i] = g_array_new(false, false, sizeof(struct missed_step));
        tree_each_inode(old, INO_ROOT, compare, m);
        m->seen = NULL;
        return m;
}

void missed_free(struct missed *m) {
        if (!m)
                return;
        for (size_t i = 0; i < PHASES; i++)
                g_array_unref(m->steps[i]);
        g_string_chunk_free(m->names);
        free(m);
}

/* --- telling */

static void told(void *ctx, uint64_t seq) {
        herald_told(ctx, seq);
}

static struct change_set set_of(const struct missed *m, enum phase phase, guint i) {
        struct missed_step *s = &g_array_index(m->steps[phase], struct missed_step, i);
        return (struct change_set){.items = s->items, .n = s->n};
}

static enum phase first_of_end(const struct missed *m) {
        return m->steps[PHASE_MOVE]->len > 0 ? PHASE_REMOVE : PHASE_MKDIR;
}

/* The kernel's names wait for a replay by its sequence number. So each move gets one of its own,
 * below that of the new state, whose events must wait until all caches are dropped. */
void missed_begin(const struct missed *m, struct herald *h) {
        if (!m)
                return;
        uint64_t moves = m->steps[PHASE_MOVE]->len;
        uint64_t seq = m->seq > moves ? m->seq - moves : 1;
        for (enum phase phase = 0; phase < first_of_end(m); phase++)
                for (guint i = 0; i < m->steps[phase]->len; i++) {
                        const struct change_set set = set_of(m, phase, i);
                        seq += phase == PHASE_MOVE && i > 0 && seq < m->seq;
                        herald_changed(h, &set, seq, true);
                        fuse_edge_invalidate(m->edge, &set, seq, false, told, h);
                }
}

void missed_end(const struct missed *m, struct herald *h) {
        if (!m)
                return;
        for (enum phase phase = first_of_end(m); phase < PHASES; phase++)
                for (guint i = 0; i < m->steps[phase]->len; i++) {
                        const struct change_set set = set_of(m, phase, i);
                        herald_changed(h, &set, m->seq, true);
                }
        fuse_edge_invalidate(m->edge, &(struct change_set){0}, m->seq, false, told, h);
}
