/* unreported.c: see unreported.h. */
#include "unreported.h"

#include "base/hold.h"
#include "base/log.h"
#include "internal.h"

#define ANY_BARRIER UINT64_MAX /* in place of an inode, like FS_WHOLE_TREE */

/* The words of CRASH_UNREPORTED. */
enum { WORD_INO, WORD_LASTING, WORDS };

struct loss {
        uint64_t ino;
        struct crash_record *record;
};

struct unreported {
        pthread_mutex_t lock; /* guards the sets */
        GHashTable *once;     /* struct loss by inode: its next barrier fails */
        GHashTable *lasting;  /* likewise: its barriers fail while the file is incomplete */
        struct crash_table *records;
};

struct unreported *unreported_new(struct crash_table *records) {
        struct unreported *u = NEW(struct unreported);

        (void)pthread_mutex_init(&u->lock, NULL);
        u->once = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        u->lasting = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        u->records = records;
        return u;
}

void unreported_free(struct unreported *u) {
        g_hash_table_destroy(u->once);
        g_hash_table_destroy(u->lasting);
        (void)pthread_mutex_destroy(&u->lock);
        free(u);
}

static void add(struct unreported *u, uint64_t ino, bool lasting) {
        const struct crash_item item = {.words = {[WORD_INO] = ino, [WORD_LASTING] = lasting}};
        GHashTable *set = lasting ? u->lasting : u->once;

        HOLD(&u->lock);
        if (g_hash_table_contains(set, &ino))
                return;
        struct loss *loss = NEW(struct loss);
        *loss = (struct loss){ino, crash_add(u->records, CRASH_UNREPORTED, WORDS, &item)};
        (void)g_hash_table_add(set, loss);
}

void unreported_inherit(struct unreported *u, const struct crash_view *v) {
        struct crash_item item;

        for (size_t at = 0; crash_next(v, CRASH_UNREPORTED, &at, &item);)
                add(u, item.words[WORD_INO], item.words[WORD_LASTING] != 0);
}

void fs_lost_changes(struct fs *fs, const struct lost_change *lost, size_t n) {
        log_warning("changes that were acknowledged locally are lost, so the next fsync fails; "
                    "run coterie conflicts");
        add(fs->unreported, ANY_BARRIER, false);
        add(fs->unreported, FS_WHOLE_TREE, false);
        for (size_t i = 0; i < n; i++) {
                add(fs->unreported, lost[i].ino, lost[i].incomplete);
                if (lost[i].incomplete)
                        incomplete_writer_end(incomplete_writer_begin(fs->incomplete, lost[i].ino),
                                              true, false);
        }
}

/* The lock is held. */
static bool take(struct unreported *u, GHashTable *set, uint64_t ino) {
        const struct loss *loss = g_hash_table_lookup(set, &ino);

        if (!loss)
                return false;
        crash_remove(u->records, loss->record);
        return g_hash_table_remove(set, &ino);
}

bool fs_take_loss(struct fs *fs, uint64_t ino) {
        struct unreported *u = fs->unreported;

        HOLD(&u->lock);
        const bool any = take(u, u->once, ANY_BARRIER);
        return take(u, u->once, ino) || any ||
               (g_hash_table_contains(u->lasting, &ino) && incomplete_is(fs->incomplete, ino));
}

void fs_forget_losses(struct fs *fs) {
        struct unreported *u = fs->unreported;

        HOLD(&u->lock);
        g_autoptr(GList) once = g_hash_table_get_keys(u->once);
        g_autoptr(GList) lasting = g_hash_table_get_keys(u->lasting);
        for (const GList *l = once; l; l = l->next)
                (void)take(u, u->once, ((const struct loss *)l->data)->ino);
        for (const GList *l = lasting; l; l = l->next) {
                const uint64_t ino = ((const struct loss *)l->data)->ino;
                incomplete_clear(fs->incomplete, ino);
                (void)take(u, u->lasting, ino);
        }
}
