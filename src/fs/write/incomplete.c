/* incomplete.c: see incomplete.h. */
#include "incomplete.h"

#include "base/hold.h"
#include "base/log.h"
#include "fs/crash.h"
#include "fs/refused.h"
#include "internal.h"
#include "lock/lock_request.h"

/* The words of CRASH_INCOMPLETE. */
enum { WORD_INO, WORD_LOST, WORDS };
/* The values of WORD_LOST. */
enum loss { LOSS_NONE, LOSS_WRITE, LOSS_INTERRUPTED };

struct incomplete_entry {
        uint64_t ino; /* 0: no longer in the table, because its number means another file */
        struct incomplete *table;
        struct crash_record *record;
        struct crash_record *answered_record;
        unsigned writers;
        int refusals;
        enum loss lost;
        bool answered; /* what it has lost had been answered early */
        bool logged;   /* a refused rename; a program may try again and again */
};

struct incomplete {
        pthread_mutex_t lock; /* guards the rest, and the entries */
        GHashTable *entries;  /* a set by inode */
        struct crash_table *records;
        _Atomic unsigned n_lost; /* also read without the lock */
};

struct incomplete *incomplete_new(struct crash_table *records) {
        struct incomplete *t = NEW(struct incomplete);

        (void)pthread_mutex_init(&t->lock, NULL);
        t->entries = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        t->records = records;
        return t;
}

void incomplete_freeze(struct incomplete *t) {
        t->records = NULL;
}

void incomplete_free(struct incomplete *t) {
        g_hash_table_destroy(t->entries);
        (void)pthread_mutex_destroy(&t->lock);
        free(t);
}

/* --- entries; the lock is held */

static struct incomplete_entry *find_or_add(struct incomplete *t, uint64_t ino) {
        struct incomplete_entry *e = g_hash_table_lookup(t->entries, &ino);

        if (e)
                return e;
        e = NEW(struct incomplete_entry);
        e->ino = ino;
        e->table = t;
        e->record = crash_add(t->records, CRASH_INCOMPLETE, WORDS,
                              &(struct crash_item){.words[WORD_INO] = ino});
        (void)g_hash_table_add(t->entries, e);
        return e;
}

static void set_lost(struct incomplete_entry *e, enum loss lost) {
        (void)atomic_fetch_add(&e->table->n_lost, (unsigned)(!e->lost - !lost));
        e->lost = lost;
        e->logged = false;
        crash_set(e->record, WORD_LOST, lost);
        if (lost)
                return;
        e->answered = false;
        crash_remove(e->table->records, steal_pointer(&e->answered_record));
}

/* Frees the entry unless a writer still has it. */
static void drop(struct incomplete_entry *e) {
        set_lost(e, LOSS_NONE);
        crash_remove(e->table->records, steal_pointer(&e->record));
        (void)g_hash_table_steal(e->table->entries, e);
        e->ino = 0;
        if (e->writers == 0)
                free(e);
}

static bool is_refused(const struct incomplete_entry *e) {
        return e->lost || e->refusals > 0;
}

static void drop_if_unused(struct incomplete_entry *e) {
        if (e->writers == 0 && (!e->lost || e->ino == 0))
                drop(e);
}

/* --- writers */

struct incomplete_entry *incomplete_writer_begin(struct incomplete *t, uint64_t ino) {
        (void)pthread_mutex_lock(&t->lock);
        struct incomplete_entry *e = find_or_add(t, ino);
        e->writers++;
        (void)pthread_mutex_unlock(&t->lock);
        return e;
}

void incomplete_writer_end(struct incomplete_entry *e, bool lost, bool refused) {
        if (!e)
                return;
        struct incomplete *t = e->table;
        (void)pthread_mutex_lock(&t->lock);
        if (lost || refused)
                set_lost(e, LOSS_WRITE);
        e->refusals -= refused;
        e->writers--;
        drop_if_unused(e);
        (void)pthread_mutex_unlock(&t->lock);
}

void incomplete_count_refusal(struct incomplete_entry *e, int delta) {
        if (!e)
                return;
        (void)pthread_mutex_lock(&e->table->lock);
        e->refusals += delta;
        (void)pthread_mutex_unlock(&e->table->lock);
}

/* --- files */

bool incomplete_is(struct incomplete *t, uint64_t ino) {
        (void)pthread_mutex_lock(&t->lock);
        const struct incomplete_entry *e = g_hash_table_lookup(t->entries, &ino);
        bool lost = e && e->lost;
        (void)pthread_mutex_unlock(&t->lock);
        return lost;
}

void incomplete_lacks_answered(struct incomplete *t, uint64_t ino) {
        const struct crash_item item = {
                .words = {[UNREPORTED_INO] = ino, [UNREPORTED_LASTING] = 1}};

        HOLD(&t->lock);
        struct incomplete_entry *e = find_or_add(t, ino);
        set_lost(e, LOSS_WRITE);
        if (!e->answered)
                e->answered_record =
                        crash_add(t->records, CRASH_UNREPORTED, UNREPORTED_WORDS, &item);
        e->answered = true;
}

bool incomplete_fails_sync(struct incomplete *t, uint64_t ino) {
        HOLD(&t->lock);
        const struct incomplete_entry *e = g_hash_table_lookup(t->entries, &ino);
        return e && e->answered;
}

void incomplete_forget_answered(struct incomplete *t) {
        HOLD(&t->lock);
        g_autoptr(GList) all = g_hash_table_get_keys(t->entries);
        for (const GList *l = all; l; l = l->next) {
                struct incomplete_entry *e = l->data;
                if (!e->answered)
                        continue;
                set_lost(e, LOSS_NONE);
                drop_if_unused(e);
        }
}

void incomplete_clear(struct incomplete *t, uint64_t ino) {
        if (atomic_load(&t->n_lost) == 0)
                return;
        (void)pthread_mutex_lock(&t->lock);
        struct incomplete_entry *e = g_hash_table_lookup(t->entries, &ino);
        if (e) {
                set_lost(e, LOSS_NONE);
                drop_if_unused(e);
        }
        (void)pthread_mutex_unlock(&t->lock);
}

/* This node's own rewrites count from their truncation. An operation of its own that arrives here
 * may be just the beginning of the file, sent before the loss. */
void incomplete_changed(struct fs *fs, const struct change_set *changes) {
        if (atomic_load(&fs->incomplete->n_lost) == 0)
                return;
        bool foreign = backend_of(fs)->self && changes->origin != self(fs, 0).node;
        for (size_t i = 0; i < changes->n; i++) {
                const struct change *c = &changes->items[i];
                if (c->kind == CHANGE_INODE_GONE ||
                    (c->kind == CHANGE_CONTENT && c->whole && foreign))
                        incomplete_clear(fs->incomplete, c->ino);
        }
}

/* A file that a damaged tree lacked keeps its entry when the node heals. */
void incomplete_replaced(struct fs *fs, const struct tree *old, uint64_t lost_ino) {
        (void)pthread_mutex_lock(&fs->incomplete->lock);
        g_autoptr(GList) all = g_hash_table_get_keys(fs->incomplete->entries);
        for (const GList *l = all; l; l = l->next) {
                struct incomplete_entry *e = l->data;
                if (e->ino >= lost_ino && history_has_other_path(fs, old, e->ino))
                        drop(e);
        }
        (void)pthread_mutex_unlock(&fs->incomplete->lock);
}

static const char *name_of(struct fs *fs, uint64_t ino, char name[FS_LOG_NAME]) {
        const char *text = fs_log_name(shared_state_read(fs->config.state)->tree, ino, name);

        shared_state_done_read(fs->config.state);
        return text;
}

errint_t incomplete_check(struct fs *fs, uint64_t ino) {
        char name[FS_LOG_NAME];

        (void)pthread_mutex_lock(&fs->incomplete->lock);
        struct incomplete_entry *e = g_hash_table_lookup(fs->incomplete->entries, &ino);
        bool refused = e && is_refused(e);
        bool is_news = refused && !e->logged;
        if (is_news)
                e->logged = true;
        (void)pthread_mutex_unlock(&fs->incomplete->lock);
        if (is_news)
                log_warning("refusing to rename or link %s, which may have lost a write: write "
                            "it again, or remove it",
                            name_of(fs, ino, name));
        return refused ? -EIO : 0;
}

static int by_inode(const void *left, const void *right) {
        const struct fs_incomplete *a = left, *b = right;

        return (a->ino > b->ino) - (a->ino < b->ino);
}

static enum incomplete_cause cause_of(const struct incomplete_entry *e) {
        if (e->answered)
                return INCOMPLETE_DISCARDED;
        return e->lost == LOSS_INTERRUPTED ? INCOMPLETE_INTERRUPTED : INCOMPLETE_LOST_WRITE;
}

size_t fs_list_incomplete(struct fs *fs, struct fs_incomplete **ret) {
        struct incomplete *t = fs->incomplete;
        GHashTableIter iter;
        gpointer key = NULL;
        size_t n = 0;

        (void)pthread_mutex_lock(&t->lock);
        struct fs_incomplete *all =
                xcalloc((size_t)g_hash_table_size(t->entries) + 1, sizeof(*all));
        g_hash_table_iter_init(&iter, t->entries);
        while (g_hash_table_iter_next(&iter, &key, NULL)) {
                const struct incomplete_entry *e = key;
                if (is_refused(e))
                        all[n++] = (struct fs_incomplete){e->ino, cause_of(e)};
        }
        (void)pthread_mutex_unlock(&t->lock);
        qsort(all, n, sizeof(*all), by_inode);
        *ret = all;
        return n;
}

/* --- the previous daemon's records */

static enum loss inherited_loss(uint64_t word, bool restart) {
        if (word == LOSS_NONE)
                return restart ? LOSS_NONE : LOSS_INTERRUPTED;
        return word == LOSS_INTERRUPTED ? LOSS_INTERRUPTED : LOSS_WRITE;
}

void fs_inherit_incomplete(struct fs *fs, const struct crash_view *v, bool restart, bool damaged) {
        struct incomplete *t = fs->incomplete;
        char name[FS_LOG_NAME];
        struct crash_item item;

        for (size_t at = 0; crash_next(v, CRASH_INCOMPLETE, &at, &item);) {
                const uint64_t ino = item.words[WORD_INO];
                const bool was_lost = item.words[WORD_LOST] != 0;
                if (ino == 0 || !(restart || damaged || fs_is_linked(fs, ino)))
                        continue;
                (void)pthread_mutex_lock(&t->lock);
                set_lost(find_or_add(t, ino), inherited_loss(item.words[WORD_LOST], restart));
                (void)pthread_mutex_unlock(&t->lock);
                if (!was_lost && !restart)
                        log_warning("%s was being written when the previous daemon ended: it "
                                    "cannot be renamed or linked until it is written again",
                                    name_of(fs, ino, name));
        }
        unreported_inherit(fs, v);
}

void incomplete_resumed(struct incomplete *t) {
        (void)pthread_mutex_lock(&t->lock);
        g_autoptr(GList) all = g_hash_table_get_keys(t->entries);
        for (const GList *l = all; l; l = l->next)
                drop_if_unused(l->data);
        (void)pthread_mutex_unlock(&t->lock);
}
