/* exclude_options.c: see exclude_options.h. */
#include "exclude_options.h"

#include "excludes.h"
#include "mounted/mounted.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

struct cli_problem exclude_options_take(const struct arguments *args, GPtrArray *into) {
        struct cli_problem p = CLI_NO_PROBLEM;

        for (size_t i = 0; i < arg_count(args, "--exclude"); i++) {
                const char *pattern = arg_nth(args, "--exclude", i);
                const char *mistake = excludes_mistake(pattern);
                if (mistake)
                        return submit_path_problem(CTL_USAGE, pattern, mistake);
                g_ptr_array_add(into, g_strdup(pattern));
        }
        for (size_t i = 0; p.exit == 0 && i < arg_count(args, "--exclude-from"); i++)
                p = excludes_read_file(arg_nth(args, "--exclude-from", i), into);
        return p;
}

bool exclude_options_match(const GPtrArray *patterns, const char *path, bool is_directory) {
        for (guint i = 0; i < patterns->len; i++)
                if (excludes_match(patterns->pdata[i], path, is_directory))
                        return true;
        return false;
}

/* "/app/keys" for the subtree /app, where the copy has no "app". */
static bool repeats_target(struct exclude_top top, const char *pattern) {
        g_autofree char *twice = g_strconcat(top.target, top.target, nullptr);

        return top.target[1] && path_is_below(pattern, top.target) &&
               mounted_type(top.root, twice) == 0 && !top.source_has_target;
}

int exclude_options_check(const struct cli *cli, const GPtrArray *patterns,
                          struct exclude_top top) {
        g_autofree char *mountpoint = tree_mount_path(top.root);
        g_autofree char *why = g_strdup_printf(
                "a pattern begins at the top of %s; write /NAME for an entry there", top.name);

        for (guint i = 0; i < patterns->len; i++)
                if (path_is_below(patterns->pdata[i], mountpoint) ||
                    repeats_target(top, patterns->pdata[i]))
                        return submit_fail_path(cli, CTL_USAGE, patterns->pdata[i], why);
        return 0;
}
