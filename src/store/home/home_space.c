/* home_space.c: the disk space that the database and its journal occupy without using it. */
#include "home_private.h"
#include "store/files.h"

#define JOURNAL_KEPT (64 * KIB) /* for a start, or a step of pruning */

static uint64_t pragma_bytes(struct home *h, const char *sql) {
        sqlite3_stmt *st = NULL;
        uint64_t pages = 0;
        if (sqlite3_prepare_v2(h->db, sql, -1, &st, NULL) == SQLITE_OK &&
            sqlite3_step(st) == SQLITE_ROW)
                pages = (uint64_t)sqlite3_column_int64(st, 0);
        (void)sqlite3_finalize(st); /* repeats the error of step */
        return pages * HOME_PAGE_SIZE;
}

uint64_t home_unused_bytes(struct home *h) {
        return pragma_bytes(h, "PRAGMA freelist_count");
}

uint64_t home_used_bytes(struct home *h) {
        const uint64_t all = pragma_bytes(h, "PRAGMA page_count");

        return all - MIN_OF(all, home_unused_bytes(h));
}

uint64_t home_take_growth(struct home *h) {
        return vfs_take_growth(h->vfs);
}

/* Version 0.8.0 punched holes in place of free pages. A VACUUM that found no room for them could
 * not be rolled back either. */
static errint_t vacuum(struct home *h, uint64_t used) {
        struct disk_file *f = vfs_database_file(h->db);
        errint_t r = f ? f->ops->allocate(f, 0, used) : 0;

        return disk_is_full(r) ? r : home_exec(h, "VACUUM");
}

errint_t home_shrink(struct home *h, uint64_t wanted_free) {
        PRE(!h->in_transaction);
        cleanup_free char *path = home_path_with(h->path, JOURNAL_SUFFIX);
        CLEANUP(disk_closep) struct disk_file *journal = NULL;
        struct disk_info info = {0};
        uint64_t journal_size = 0;

        errint_t r = disk_open(h->disk, path, 0, &journal);
        if (r == 0)
                r = journal->ops->size(journal, &journal_size);
        if (r == 0)
                r = h->disk->ops->info(h->disk, h->path, &info);
        if (r < 0 || info.fs_free >= wanted_free)
                return r;
        const uint64_t kept = MIN_OF(journal_size, JOURNAL_KEPT);
        const uint64_t room = info.fs_free + journal_size, unused = home_unused_bytes(h);
        const uint64_t used = home_used_bytes(h);
        /* VACUUM copies every used page to the journal. On btrfs, overwriting them takes as much
         * again, and so would a rollback: without room for that, the database could not be used. */
        const uint64_t copies = info.extent_max > 0 ? 3 : 1;
        const uint64_t gain = unused > used / 3 && copies * used < room ? unused : 0;
        if (room + gain < wanted_free + kept)
                return 0;
        if (gain > 0)
                r = vacuum(h, used);
        return r < 0 ? r : journal->ops->truncate(journal, kept);
}

errint_t home_vacuum(struct home *h) {
        PRE(!h->in_transaction);
        struct disk_info info = {0};
        errint_t r = h->disk->ops->info(h->disk, h->path, &info);

        if (r == 0 && 3 * pragma_bytes(h, "PRAGMA page_count") >= info.fs_free)
                return -ENOSPC; /* see home_shrink */
        return r < 0 ? r : home_exec(h, "VACUUM");
}
