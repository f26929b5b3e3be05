/* scratch.c: see base/scratch.h. */
#include "base/scratch.h"

#include <fnmatch.h>
#include <string.h>

static const struct {
        const char *pattern;
        size_t prefix_len, suffix_len;
} swap_names[] = {{".*.sw[a-px]", 1, 4},
                  {".*.swpx", 1, 5},
                  {".*.kate-swp", 1, 9},
                  {".#*", 2, 0},
                  {"#*#", 1, 1}};

/* NAME.git may be a bare repository, or a checkout with a Cargo.lock. */
static const char *const git_locks[] = {"*/.git/*.lock", "*.git/refs/*.lock", "*.git/HEAD.lock",
                                        "*.git/packed-refs.lock"};

size_t scratch_edited_name(const char *name, size_t *ret_start) {
        for (size_t i = 0; i < ARRAY_LEN(swap_names); i++) {
                if (name[0] != swap_names[i].pattern[0] ||
                    fnmatch(swap_names[i].pattern, name, 0) != 0)
                        continue;
                *ret_start = swap_names[i].prefix_len;
                return strlen(name) - *ret_start - swap_names[i].suffix_len;
        }
        return 0;
}

bool scratch_is_swap(const char *name) {
        size_t start = 0;

        (void)scratch_edited_name(name, &start); /* which may be empty */
        return start > 0;
}

bool scratch_matches(const char *path) {
        const char *slash = strrchr(path, '/'), *name = slash ? slash + 1 : path;

        for (size_t i = 0; i < ARRAY_LEN(git_locks) && strstr(name, ".lock"); i++)
                if (fnmatch(git_locks[i], path, 0) == 0)
                        return true;
        return name[0] == '.' && scratch_is_swap(name);
}
