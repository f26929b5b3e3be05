/* history_saves.c: see history_saves.h. */
#include "history_saves.h"

#include "base/hash.h"

#include <glib.h>
#include <sys/stat.h>

#define STEP_SECONDS  10    /* between two calls of one program */
#define WRITE_SECONDS 3600  /* between two writes through one descriptor */
#define GENERATION    1024u /* saves; one ends after at least so many others have had a step */

enum phase {
        VACATED, /* the name is free; the key is the hash of the path */
        CREATED, /* from here on, the key is the inode */
        WRITTEN, /* an existing file was emptied or extended */
        PATCHED, /* its bytes were overwritten; no write continues that */
};

struct open_save {
        uint64_t key;
        enum phase phase;
        bool stamped; /* the writer has set the file's times */
        uint64_t ino;
        /* Of the last step: */
        struct position pos;
        int64_t sec;
        uint32_t node, uid;
        int32_t pid;
};

struct saves {
        GHashTable *young, *old; /* key -> struct open_save */
};

static GHashTable *generation_new(void) {
        return g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, free);
}

struct saves *saves_new(void) {
        struct saves *s = NEW(struct saves);

        *s = (struct saves){generation_new(), generation_new()};
        return s;
}

void saves_free(struct saves *s) {
        g_hash_table_destroy(s->young);
        g_hash_table_destroy(s->old);
        free(s);
}

void saves_end_all(struct saves *s) {
        g_hash_table_remove_all(s->young);
        g_hash_table_remove_all(s->old);
}

static struct open_save *find(const struct saves *s, uint64_t key) {
        return g_hash_table_lookup(s->young, &key) ?: g_hash_table_lookup(s->old, &key);
}

/* Removes the save and returns it; all zeros if there is none. */
static struct open_save take(struct saves *s, uint64_t key) {
        const struct open_save *found = find(s, key), save = found ? *found : (struct open_save){0};

        if (found && !g_hash_table_remove(s->young, &key))
                (void)g_hash_table_remove(s->old, &key);
        return save;
}

static void put(struct saves *s, struct open_save save) {
        struct open_save *copy = NEW(struct open_save);

        if (g_hash_table_size(s->young) == GENERATION) {
                g_hash_table_destroy(s->old);
                *s = (struct saves){generation_new(), s->young};
        }
        *copy = save;
        g_hash_table_replace(s->young, &copy->key, copy);
}

static uint64_t vacant_key(const char *path) {
        return hash128_of(path, strlen(path)).lo;
}

void saves_end_vacant(struct saves *s, const char *path) {
        (void)take(s, vacant_key(path));
}

/* Of the save that the item may continue. */
static uint64_t key_of(const struct version_item *n) {
        return n->was.mode == 0 ? vacant_key(n->path) : n->was.ino;
}

static bool follows(const struct open_save *last, const struct open_save *now, int64_t seconds) {
        return last->key != 0 && last->pos.epoch == now->pos.epoch && last->node == now->node &&
               now->sec <= last->sec + seconds;
}

static bool same_process(const struct open_save *last, const struct open_save *now) {
        return follows(last, now, STEP_SECONDS) && last->pid != 0 && last->pid == now->pid;
}

/* At the offset where a descriptor's previous write has ended. */
static bool extends(const struct op *op, uint64_t old_size) {
        return !(op->write.flags & WRITE_APPEND) && op->write.keep == BLOB_KEEP_ALL &&
               op->write.size >= old_size && op->write.n_extents > 0 &&
               op->write.extents[0].offset == old_size;
}

static bool write_continues(const struct open_save *last, const struct open_save *now,
                            const struct op *op, uint64_t old_size) {
        const bool appends = (op->write.flags & WRITE_APPEND) != 0;
        const bool destroys =
                !appends && (MIN_OF(op->write.keep, op->write.size) < old_size ||
                             (op->write.n_extents > 0 && op->write.extents[0].offset < old_size));

        if (last->phase == PATCHED)
                return false;
        /* With sudo or runuser, one descriptor serves several users. Two ordinary users who both
         * write get a version each, so that neither hides the other. */
        if (extends(op, old_size))
                return follows(last, now, WRITE_SECONDS) &&
                       (last->uid == now->uid || last->uid == 0 || now->uid == 0 || old_size == 0);
        if (appends || op->write.keep == 0)
                return last->phase == CREATED && old_size == 0 && follows(last, now, STEP_SECONDS);
        return !destroys && same_process(last, now); /* it leaves a hole */
}

/* The file itself changes, under all its names. */
static uint64_t step_in_place(struct saves *s, const struct op *op, struct open_save now,
                              const struct version_item *n) {
        const struct open_save last = take(s, n->was.ino);
        const bool writes = op->kind == OP_WRITE;
        const bool continues =
                writes ? write_continues(&last, &now, op, n->was.size)
                       : (last.phase == CREATED || last.stamped) && same_process(&last, &now);
        const bool fills =
                writes && (op->write.keep == 0 || op->write.size == 0 || extends(op, n->was.size));

        now.key = n->was.ino;
        now.phase = continues ? last.phase : fills ? WRITTEN : PATCHED;
        now.stamped = continues && last.stamped;
        if (continues || writes)
                put(s, now);
        return continues ? now.pos.seq - last.pos.seq : 0;
}

static bool creates_file(const struct op *op) {
        return (op->kind == OP_CREATE && S_ISREG(op->create.mode)) ||
               (op->kind == OP_ADOPT && op->adopt.how == ADOPT_PUBLISH);
}

/* A name is added, removed or given to another file. */
static uint64_t step_of_name(struct saves *s, const struct op *op, struct open_save now,
                             const struct version_item *n) {
        const struct open_save last = take(s, key_of(n));

        (void)take(s, n->ino_now);
        if (n->what & VERSION_DELETED && !S_ISDIR(n->was.mode)) {
                now.key = vacant_key(n->path);
                now.ino = n->was.ino;
                put(s, now);
        } else if (creates_file(op)) {
                now.key = n->ino_now;
                now.phase = CREATED;
                put(s, now);
        }
        const bool fills = n->what & VERSION_CREATED && last.ino != n->ino_now &&
                           !(op->kind == OP_CREATE && S_ISDIR(op->create.mode));
        return fills && same_process(&last, &now) ? now.pos.seq - last.pos.seq : 0;
}

/* Setting times makes no version. Neither does emptying an empty file, or writing the bytes that it
 * has already; but that shows that the file was opened again. */
static void step_without_version(struct saves *s, const struct op *op,
                                 const struct open_save *now) {
        const bool writes = op->kind == OP_WRITE;

        if (!writes && op->kind != OP_SETATTR)
                return;
        struct open_save *last = find(s, writes ? op->write.ino : op->setattr.ino);
        if (!last)
                return;
        if (writes && !(last->phase == CREATED && same_process(last, now)))
                (void)take(s, last->key);
        else if (!writes && op->setattr.mask & SETATTR_MTIME && same_process(last, now))
                last->stamped = true;
}

static bool changes_in_place(const struct op *op) {
        return op->kind == OP_WRITE || op->kind == OP_SETATTR || op->kind == OP_SETXATTR ||
               op->kind == OP_REMOVEXATTR;
}

uint64_t saves_step(struct saves *s, const struct op *op, struct position pos,
                    const struct version_list *l, const char **ret_path) {
        const struct open_save now = {.pos = pos,
                                      .sec = op->time.sec,
                                      .node = op->origin.node,
                                      .uid = op->caller.uid,
                                      .pid = op->caller.pid};
        uint64_t back = 0;

        *ret_path = NULL;
        if (l->n == 0) {
                step_without_version(s, op, &now);
                return 0;
        }
        if (changes_in_place(op))
                return step_in_place(s, op, now, &l->items[0]);
        for (const struct version_item *n = l->items; n < l->items + l->n; n++) {
                if (op->kind == OP_TXN || l->n > 2) {
                        (void)take(s, key_of(n));
                        continue;
                }
                const uint64_t step = step_of_name(s, op, now, n);
                *ret_path = step > 0 ? n->path : *ret_path;
                back = MAX_OF(back, step);
        }
        return back;
}
