/* adopt_excluded.c: see adopt_excluded.h. */
#include "adopt_excluded.h"

#include "base/resolve.h"
#include "mounted/mounted.h"
#include "rollout/definition.h"

#include <fcntl.h>

#define MATCHES_SHOWN 10u

/* A directory that matches counts as one. Appends the first few to `names`. */
static unsigned find_matches(int root, const char *directory, const char *pattern, GString *names) {
        g_auto(GStrv) patterns = g_strsplit(pattern, "\n", -1);
        CLEANUP(mounted_walk_done)
        struct mounted_walk walk = {.root = root, .sorted = true, .foreign = true};
        unsigned count = 0;

        (void)mounted_walk_enter(&walk, "/"); /* the adoption reports what cannot be read */
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                if (!definition_excludes(patterns, e->path + 1)) {
                        if (e->is_directory)
                                (void)mounted_walk_enter(&walk, e->path); /* likewise */
                        continue;
                }
                if (++count <= MATCHES_SHOWN)
                        g_string_append_printf(names, "%s%s%s", count > 1 ? ", " : "", directory,
                                               e->path);
        }
        return count;
}

void adopt_excluded_print(const struct cli *cli, const char *node, const char *directory,
                          const char *pattern) {
        g_autoptr(GString) names = g_string_new(NULL);
        cleanup_fd int root = -1;
        char why[RESOLVE_WHY];
        unsigned count = 0;

        if (resolve_open(directory, O_PATH | O_DIRECTORY, 0, &root, why) == 0)
                count = find_matches(root, directory, pattern, names);
        if (count == 0)
                g_string_printf(names, "nothing in %s", directory);
        if (count > MATCHES_SHOWN)
                g_string_append_printf(names, " and %u more", count - MATCHES_SHOWN);
        cleanup_free char *given = cli_shown(pattern), *shown = cli_shown(names->str);
        (void)cli_done(cli, "%s: the pattern %s excludes %s", node, given, shown);
}
