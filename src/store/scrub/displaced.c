/* displaced.c: see displaced.h. */
#include "displaced.h"

#include "base/disk_wait.h"
#include "store/files.h"

#include <errno.h>
#include <glib.h>
#include <sys/stat.h>
#include <unistd.h>

#define KEPT_MAX 9u

static bool is_same_file(const char *path, const char *other) {
        struct stat a, b;

        return lstat(path, &a) == 0 && lstat(other, &b) == 0 && a.st_dev == b.st_dev &&
               a.st_ino == b.st_ino;
}

char *displaced_keep(const char *db) {
        DISK_WAIT();

        for (unsigned number = 1; number <= KEPT_MAX; number++) {
                g_autofree char *name = g_strdup_printf("%s" DISPLACED_SUFFIX "%u", db, number);
                if (link(db, name) == 0)
                        return g_steal_pointer(&name);
                if (errno != EEXIST || is_same_file(db, name))
                        break;
        }
        return nullptr;
}
