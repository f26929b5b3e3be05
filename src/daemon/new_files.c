/* new_files.c: see new_files.h. */
#include "new_files.h"

#include "config/options.h"
#include "store/files.h"

#include <sys/stat.h>
#include <unistd.h>

unsigned new_files_find(const char *db) {
        char path[OPTION_TEXT_MAX + 16];
        unsigned mask = 0;
        struct stat st;

        for (size_t i = 0; i < STORE_FILES; i++) {
                (void)snprintf(path, sizeof(path), "%s%s", db, store_files[i].suffix);
                if (lstat(path, &st) < 0 ? errno == ENOENT
                                         : i == 0 && S_ISREG(st.st_mode) && st.st_size == 0)
                        mask |= 1u << i;
        }
        return mask & 1u ? mask : 0;
}

void new_files_remove(const char *db, unsigned mask) {
        char path[OPTION_TEXT_MAX + 16];

        for (size_t i = 0; i < STORE_FILES; i++) {
                (void)snprintf(path, sizeof(path), "%s%s", db, store_files[i].suffix);
                if (mask & 1u << i)
                        (void)unlink(path); /* it may not have been created yet */
        }
}
