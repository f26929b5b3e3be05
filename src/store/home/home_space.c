/* home_space.c: the disk space that the database and its journal occupy without using it. */
#include "home_holes.h"
#include "home_private.h"
#include "store/files.h"

static uint64_t pragma_bytes(struct home *h, const char *sql) {
        sqlite3_stmt *st = NULL;
        uint64_t pages = 0;
        if (sqlite3_prepare_v2(h->db, sql, -1, &st, NULL) == SQLITE_OK &&
            sqlite3_step(st) == SQLITE_ROW)
                pages = (uint64_t)sqlite3_column_int64(st, 0);
        (void)sqlite3_finalize(st); /* repeats the error of step */
        return pages * HOME_PAGE_SIZE;
}

static errint_t open_journal(struct home *h, struct disk_file **ret) {
        cleanup_free char *path = home_path_with(h->path, JOURNAL_SUFFIX);

        return disk_open(h->disk, path, 0, ret);
}

uint64_t home_disk_bytes(struct home *h) {
        CLEANUP(disk_closep) struct disk_file *journal = NULL;
        const uint64_t pages = pragma_bytes(h, "PRAGMA page_count");
        uint64_t journal_size = 0;
        errint_t r = open_journal(h, &journal);

        if (r == 0)
                r = journal->ops->size(journal, &journal_size);
        if (pages == 0 || (r < 0 && r != -ENOENT))
                return UINT64_MAX;
        return pages + journal_size;
}

uint64_t home_unused_bytes(struct home *h) {
        const uint64_t unused = pragma_bytes(h, "PRAGMA freelist_count");

        h->hole_bytes = MIN_OF(h->hole_bytes, unused);
        return unused - h->hole_bytes;
}

void home_release_unused(struct home *h) {
        struct disk_file *f = vfs_database_file(h->db);

        PRE(!h->in_transaction);
        if (f)
                h->hole_bytes = home_punch_free_pages(f);
}

errint_t home_shrink(struct home *h, uint64_t wanted_free) {
        PRE(!h->in_transaction);
        CLEANUP(disk_closep) struct disk_file *journal = NULL;
        struct disk_info info = {0};
        uint64_t journal_size = 0;

        errint_t r = open_journal(h, &journal);
        if (r == 0)
                r = journal->ops->size(journal, &journal_size);
        if (r == 0)
                r = h->disk->ops->info(h->disk, h->path, &info);
        if (r < 0 || info.fs_free >= wanted_free)
                return r;
        uint64_t room = info.fs_free + journal_size;
        uint64_t unused = pragma_bytes(h, "PRAGMA freelist_count");
        uint64_t total = pragma_bytes(h, "PRAGMA page_count");
        /* VACUUM copies every used page to the journal. On btrfs, overwriting them takes as much
         * again, and so would a rollback: without room for that, the database could not be used. */
        uint64_t copies = info.extent_max > 0 ? 3 : 1;
        bool vacuum = unused > total / 4 && copies * (total - unused) < room;
        if (vacuum)
                r = home_exec(h, "VACUUM");
        if (r == 0 && (vacuum || room >= wanted_free))
                r = journal->ops->truncate(journal, 0);
        return r;
}

errint_t home_vacuum(struct home *h) {
        PRE(!h->in_transaction);
        struct disk_info info = {0};
        errint_t r = h->disk->ops->info(h->disk, h->path, &info);

        if (r == 0 && 3 * pragma_bytes(h, "PRAGMA page_count") >= info.fs_free)
                return -ENOSPC; /* see home_shrink */
        return r < 0 ? r : home_exec(h, "VACUUM");
}
