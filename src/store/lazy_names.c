/* lazy_names.c: see store/lazy_names.h. */
#include "store/lazy_names.h"

#include "base/temp_match.h"
#include "store/history.h"

#include <glib.h>
#include <string.h>

char *lazy_names_rooted(const char *patterns, const char *mountpoint) {
        g_auto(GStrv) list = g_strsplit(patterns, ",", -1);
        const size_t n = strlen(mountpoint);

        for (char **p = list; *p; p++) {
                if (n <= 1 || !history_path_within(*p, mountpoint))
                        continue;
                g_autofree char *whole = *p;
                *p = g_strdup(whole[n] ? whole + n : "/*");
        }
        return g_strjoinv(",", list);
}

static bool is_temporary(const char *temp_names, const char *name) {
        return temp_looks_derived(name) || temp_is_listed("?*.tmp,?*.new", name) ||
               temp_is_listed(temp_names, name);
}

bool lazy_names_match(const char *patterns, const char *temp_names, const char *whole) {
        const char *name = strrchr(whole, '/') + 1;
        char path[LIMIT_PATH + LIMIT_NAME + 2];

        if (g_strlcpy(path, whole, sizeof(path)) >= sizeof(path))
                return false;
        char *last = path + (name - whole);
        if (history_excludes(patterns, path))
                return true;
        if (!is_temporary(temp_names, name))
                return false;
        for (int skip = 0; skip <= (name[0] == '.'); skip++) {
                (void)g_strlcpy(last, name + skip, strlen(name) + 1);
                for (char *dot; (dot = strrchr(last, '.')) && dot > last;) {
                        *dot = '\0';
                        if (history_excludes(patterns, path))
                                return true;
                }
        }
        return false;
}
