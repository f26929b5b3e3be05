/* join_backup.c: see join_backup.h. */
#include "join_backup.h"

#include "site.h"
#include "store/files.h"

#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

/* `last` is the suffix of the file that moves last. */
static char *unused_name(long long seconds, const char *last) {
        for (;; seconds++) {
                g_autofree char *name = g_strdup_printf(SITE_BACKUP_DIR "/config-%lld.db", seconds);
                g_autofree char *file = g_strconcat(name, last, NULL);
                if (access(name, F_OK) < 0 && access(file, F_OK) < 0)
                        return steal_pointer(&name);
        }
}

/* The name has the ctime of the file that moves last. So the start after an interrupted one chooses
 * the same name, and the files stay together. */
errint_t join_backup_collect(void) {
        struct stat st;
        const bool linked = stat(SITE_LINK, &st) == 0;

        if (!linked && stat(SITE_DATABASE OPLOG_SUFFIX, &st) < 0)
                st.st_ctime = time(NULL);
        g_autofree char *to = unused_name(st.st_ctime, linked ? "" : OPLOG_SUFFIX);

        if (mkdir(SITE_BACKUP_DIR, 0700) < 0 && errno != EEXIST)
                return -errno;
        errint_t r = store_files_move(SITE_DATABASE, to);
        if (r == 0 && linked)
                r = io_rename_noreplace(AT_FDCWD, SITE_LINK, AT_FDCWD, to);
        (void)rmdir(SITE_BACKUP_DIR); /* only if there was nothing to keep */
        return r;
}
