/* files.c: see store/files.h. */
#include "store/files.h"

#include <fcntl.h>
#include <glib.h>
#include <stdio.h>
#include <sys/stat.h>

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
        {NOTE_SUFFIX, false},
        {CONFLICTS_SUFFIX, false},
};

/* Some filesystems, such as ZFS before 2.2, lack RENAME_NOREPLACE. */
static errint_t move(const char *from, const char *to) {
        struct stat st;

        if (renameat2(AT_FDCWD, from, AT_FDCWD, to, RENAME_NOREPLACE) == 0)
                return 0;
        if (errno != EINVAL)
                return -errno;
        if (lstat(to, &st) == 0)
                return -EEXIST;
        return rename(from, to) < 0 ? -errno : 0;
}

errint_t store_files_move(const char *from, const char *to) {
        for (size_t i = STORE_FILES; i-- > 0;) {
                g_autofree char *source = g_strconcat(from, store_files[i].suffix, NULL);
                g_autofree char *target = g_strconcat(to, store_files[i].suffix, NULL);
                struct stat st;

                if (lstat(source, &st) < 0 && errno == ENOENT)
                        continue;
                errint_t error = move(source, target);
                if (error < 0)
                        return error;
        }
        return 0;
}
