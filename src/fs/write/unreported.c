/* unreported.c: see unreported.h. */
#include "unreported.h"

#include "base/hold.h"
#include "base/log.h"
#include "internal.h"
#include "lock/rule_locks.h"

#define ANY_BARRIER UINT64_MAX /* in place of an inode, like FS_WHOLE_TREE */

struct unreported_loss {
        uint64_t ino;
        struct crash_record *record;
};

struct unreported {
        pthread_mutex_t lock; /* guards the set */
        GHashTable *once;     /* struct unreported_loss by inode: its next barrier fails */
        struct crash_table *records;
};

struct unreported *unreported_new(struct crash_table *records) {
        struct unreported *u = NEW(struct unreported);

        (void)pthread_mutex_init(&u->lock, NULL);
        u->once = g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
        u->records = records;
        return u;
}

void unreported_free(struct unreported *u) {
        g_hash_table_destroy(u->once);
        (void)pthread_mutex_destroy(&u->lock);
        free(u);
}

static void add(struct unreported *u, uint64_t ino) {
        const struct crash_item item = {.words[UNREPORTED_INO] = ino};

        HOLD(&u->lock);
        if (g_hash_table_contains(u->once, &ino))
                return;
        struct unreported_loss *loss = NEW(struct unreported_loss);
        *loss = (struct unreported_loss){
                ino, crash_add(u->records, CRASH_UNREPORTED, UNREPORTED_WORDS, &item)};
        (void)g_hash_table_add(u->once, loss);
}

void unreported_inherit(struct fs *fs, const struct crash_view *v) {
        struct crash_item item;

        for (size_t at = 0; crash_next(v, CRASH_UNREPORTED, &at, &item);) {
                const uint64_t ino = item.words[UNREPORTED_INO];
                if (item.words[UNREPORTED_LASTING] == 0)
                        add(fs->unreported, ino);
                else if (incomplete_is(fs->incomplete, ino))
                        incomplete_lacks_answered(fs->incomplete, ino);
        }
}

void fs_lost_changes(struct fs *fs, const struct lost_change *lost, size_t n) {
        log_warning("changes that were acknowledged locally are lost, so the next fsync fails; "
                    "run coterie conflicts");
        add(fs->unreported, ANY_BARRIER);
        add(fs->unreported, FS_WHOLE_TREE);
        rule_locks_lost_changes(fs);
        for (size_t i = 0; i < n; i++) {
                if (lost[i].incomplete)
                        incomplete_lacks_answered(fs->incomplete, lost[i].ino);
                else
                        add(fs->unreported, lost[i].ino);
        }
}

/* The lock is held. */
static bool take(struct unreported *u, uint64_t ino) {
        const struct unreported_loss *loss = g_hash_table_lookup(u->once, &ino);

        if (!loss)
                return false;
        crash_remove(u->records, loss->record);
        return g_hash_table_remove(u->once, &ino);
}

bool fs_take_loss(struct fs *fs, uint64_t ino) {
        struct unreported *u = fs->unreported;

        HOLD(&u->lock);
        const bool any = take(u, ANY_BARRIER);
        return take(u, ino) || any || incomplete_fails_sync(fs->incomplete, ino);
}

void fs_forget_losses(struct fs *fs) {
        struct unreported *u = fs->unreported;

        HOLD(&u->lock);
        g_autoptr(GList) once = g_hash_table_get_keys(u->once);
        for (const GList *l = once; l; l = l->next)
                (void)take(u, ((const struct unreported_loss *)l->data)->ino);
        incomplete_forget_answered(fs->incomplete);
}
