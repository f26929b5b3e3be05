/* user_dirs.c: see user_dirs.h. */
#include "base/user_dirs.h"

#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define SUBDIRECTORY "/coterie"

bool user_run_dir(char ret[RUN_DIR_MAX + 1]) {
        const char *base = getenv("XDG_RUNTIME_DIR");
        struct stat st;

        if (geteuid() == 0 || !base || base[0] != '/' ||
            strlen(base) + strlen(SUBDIRECTORY) > RUN_DIR_MAX)
                return false;
        if (stat(base, &st) < 0 || !S_ISDIR(st.st_mode) || st.st_uid != geteuid())
                return false;
        (void)snprintf(ret, RUN_DIR_MAX + 1, "%s" SUBDIRECTORY, base);
        return true;
}
