/* unreported.c: see unreported.h. */
#include "unreported.h"

#include "base/hold.h"
#include "base/log.h"
#include "internal.h"

struct unreported {
        pthread_mutex_t lock; /* guards the rest */
        bool by_any;
        GHashTable *once, *files; /* sets of inodes; `once` also has FS_WHOLE_TREE */
};

struct unreported *unreported_new(void) {
        struct unreported *u = NEW(struct unreported);

        (void)pthread_mutex_init(&u->lock, NULL);
        u->once = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        u->files = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        return u;
}

void unreported_free(struct unreported *u) {
        g_hash_table_destroy(u->once);
        g_hash_table_destroy(u->files);
        (void)pthread_mutex_destroy(&u->lock);
        free(u);
}

static void add(struct unreported *u, uint64_t ino, bool incomplete) {
        HOLD(&u->lock);
        u->by_any = true;
        (void)g_hash_table_add(incomplete ? u->files : u->once, g_memdup2(&ino, sizeof(ino)));
}

void fs_lost_changes(struct fs *fs, const struct lost_change *lost, size_t n) {
        log_warning("changes that were acknowledged locally are lost, so the next fsync fails; "
                    "run coterie conflicts");
        add(fs->unreported, FS_WHOLE_TREE, false);
        for (size_t i = 0; i < n; i++) {
                add(fs->unreported, lost[i].ino, lost[i].incomplete);
                if (lost[i].incomplete)
                        incomplete_writer_end(incomplete_writer_begin(fs->incomplete, lost[i].ino),
                                              true, false);
        }
}

bool fs_take_loss(struct fs *fs, uint64_t ino) {
        struct unreported *u = fs->unreported;

        HOLD(&u->lock);
        bool lost = g_hash_table_remove(u->once, &ino) || u->by_any ||
                    (g_hash_table_contains(u->files, &ino) && incomplete_is(fs->incomplete, ino));
        u->by_any = false;
        return lost;
}

static gboolean accept_file(void *ino, void *same, void *incomplete) {
        (void)same;
        incomplete_clear(incomplete, *(const uint64_t *)ino);
        return TRUE;
}

void fs_forget_losses(struct fs *fs) {
        HOLD(&fs->unreported->lock);
        fs->unreported->by_any = false;
        g_hash_table_remove_all(fs->unreported->once);
        (void)g_hash_table_foreach_remove(fs->unreported->files, accept_file, fs->incomplete);
}
