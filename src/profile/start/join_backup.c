/* join_backup.c: see join_backup.h. */
#include "join_backup.h"

#include "base/log.h"
#include "site.h"
#include "store/files.h"

#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

void join_backup_prepare(void) {
        if (access(SITE_DATABASE, F_OK) < 0) /* the link may be all that is left */
                return;
        if ((unlink(SITE_LINK) < 0 && errno != ENOENT) || link(SITE_DATABASE, SITE_LINK) < 0)
                log_error("cannot create the link %s: %s", SITE_LINK, strerror(errno));
}

static char *unused_name(long long seconds) {
        for (;; seconds++) {
                g_autofree char *name = g_strdup_printf(SITE_BACKUP_DIR "/config-%lld.db", seconds);
                if (access(name, F_OK) < 0)
                        return steal_pointer(&name);
        }
}

/* The link moves last, and its ctime is the time of the join. So the start after an interrupted one
 * chooses the same name, and the files stay together. */
errint_t join_backup_collect(void) {
        struct stat st;
        bool linked = stat(SITE_LINK, &st) == 0;
        g_autofree char *to = unused_name(linked ? st.st_ctime : time(NULL));

        if (mkdir(SITE_BACKUP_DIR, 0700) < 0 && errno != EEXIST)
                return -errno;
        errint_t r = store_files_move(SITE_DATABASE, to);
        if (r == 0 && linked)
                r = io_rename_noreplace(AT_FDCWD, SITE_LINK, AT_FDCWD, to);
        (void)rmdir(SITE_BACKUP_DIR); /* only if there was nothing to keep */
        return r;
}
