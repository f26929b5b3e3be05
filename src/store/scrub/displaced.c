/* displaced.c: see displaced.h. */
#include "displaced.h"

#include "base/disk_wait.h"
#include "base/log.h"
#include "store/files.h"

#include <errno.h>
#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

static char *kept_name(const char *db, unsigned number, const char *suffix) {
        return g_strdup_printf("%s" DISPLACED_SUFFIX "%u%s", db, number, suffix);
}

/* A name that an earlier attempt has given to the same file is not taken. */
static bool is_taken(const char *db, unsigned number, const char *const *suffixes) {
        for (; *suffixes; suffixes++) {
                g_autofree char *path = g_strconcat(db, *suffixes, NULL);
                g_autofree char *kept = kept_name(db, number, *suffixes);
                struct stat a, b;
                if (lstat(kept, &a) == 0 && lstat(path, &b) == 0 &&
                    (a.st_dev != b.st_dev || a.st_ino != b.st_ino))
                        return true;
        }
        return false;
}

/* rename(2) replaces neither a directory nor a mount. */
static bool is_at_risk(const char *path) {
        struct statx st;

        if (statx(AT_FDCWD, path, AT_SYMLINK_NOFOLLOW, STATX_TYPE, &st) < 0)
                return errno != ENOENT;
        return !S_ISDIR(st.stx_mode) && !(st.stx_attributes & STATX_ATTR_MOUNT_ROOT);
}

/* A link is better than a rename: after a crash, the next start still finds a file at the name. */
static errint_t keep(const char *path, const char *kept) {
        if (link(path, kept) < 0) {
                if (errno == EEXIST) /* from an earlier attempt */
                        return 0;
                errint_t r = io_rename_noreplace(AT_FDCWD, path, AT_FDCWD, kept);
                if (r < 0)
                        return r;
        }
        log_warning("store: the file that was put at %s has no effect, and is kept as %s; to "
                    "restore it, stop the daemon first",
                    path, kept);
        return 0;
}

errint_t displaced_keep(const char *db, const char *const *suffixes) {
        DISK_WAIT();
        unsigned number = 1;
        errint_t r = 0;

        while (is_taken(db, number, suffixes))
                number++;
        for (; r == 0 && *suffixes; suffixes++) {
                g_autofree char *path = g_strconcat(db, *suffixes, NULL);
                g_autofree char *kept = kept_name(db, number, *suffixes);
                if (is_at_risk(path))
                        r = keep(path, kept);
        }
        return r;
}
