/* files.c: see store/files.h. */
#include "store/files.h"

#include "base/io.h"
#include "store/exchange.h"

#include <glib.h>
#include <unistd.h>

const struct store_file store_files[] = {
        {"", true},
        {OPLOG_SUFFIX, true},
        {CONTENT_SUFFIX, true},
        {JOURNAL_SUFFIX, true},
        {BALLAST_SUFFIX, true},
        {"-wal", false}, /* SQLite's, if another program has opened the database in that mode */
        {"-shm", false},
        {CUT_SUFFIX OPLOG_SUFFIX, false},
        {CUT_SUFFIX CONTENT_SUFFIX, false},
        {DAMAGED_SUFFIX, false},
        {REPAIR_SUFFIX, false},
        {REPAIR_SUFFIX OPLOG_SUFFIX, false},
        {REPAIR_SUFFIX CONTENT_SUFFIX, false},
        {REPAIR_SUFFIX JOURNAL_SUFFIX, false},
        {REPAIRED_SUFFIX, true},
        {REPAIRS_SUFFIX, false},
        {NEXT_SUFFIX, false},
        {NOTE_SUFFIX, false},
        {HOLDS_SUFFIX, false},
        {CONFLICTS_SUFFIX, false},
};

errint_t store_files_move_at(int from_dir, const char *from, int to_dir, const char *to) {
        for (size_t i = STORE_FILES; i-- > 0;) {
                g_autofree char *source = g_strconcat(from, store_files[i].suffix, NULL);
                g_autofree char *target = g_strconcat(to, store_files[i].suffix, NULL);
                struct stat st;

                if (fstatat(from_dir, source, &st, AT_SYMLINK_NOFOLLOW) < 0 && errno == ENOENT)
                        continue;
                errint_t error = io_rename_noreplace(from_dir, source, to_dir, target);
                if (error < 0)
                        return error;
        }
        return 0;
}

unsigned store_files_absent(const char *db) {
        unsigned mask = 0;
        struct stat st;
        cleanup_free char *located = exchange_locate(disk_system(), db, "");

        if (strcmp(located, db) != 0) /* opening makes that the database */
                return 0;
        for (size_t i = 0; i < STORE_FILES; i++) {
                g_autofree char *path = g_strconcat(db, store_files[i].suffix, NULL);
                if (lstat(path, &st) < 0 ? errno == ENOENT
                                         : i == 0 && S_ISREG(st.st_mode) && st.st_size == 0)
                        mask |= 1u << i;
        }
        return mask & 1u ? mask : 0;
}

void store_files_remove(const char *db, unsigned mask) {
        for (size_t i = 0; i < STORE_FILES; i++) {
                g_autofree char *path = g_strconcat(db, store_files[i].suffix, NULL);
                if (mask & 1u << i)
                        (void)unlink(path); /* it may not have been created yet */
        }
}
