/* lock_filter.c: see lock_filter.h. */
#include "lock_filter.h"

#include "core/rule_shape.h"
#include "txn/tree_path.h"

struct lock_filter {
        const struct cli *cli;
        struct rule_shaper *rules;
        char *top; /* the directory's path in the tree */
        bool told;
};

struct lock_filter *lock_filter_new(const struct cli *cli, const char *directory) {
        CLEANUP(lock_filter_freep) struct lock_filter *f = NEW(struct lock_filter);

        f->cli = cli;
        f->rules = tree_path_rules(cli, directory, &f->top);
        if (!f->rules || !rule_shaper_has_locks(f->rules))
                return NULL;
        return steal_pointer(&f);
}

void lock_filter_free(struct lock_filter *f) {
        if (!f)
                return;
        rule_shaper_free(f->rules);
        free(f->top);
        free(f);
}

bool lock_filter_covers(const struct lock_filter *f, const char *path, bool is_directory) {
        g_autofree char *at = g_build_filename(f->top, path, is_directory ? "/" : NULL, NULL);

        for (char *slash; (slash = strrchr(at, '/')) > at + strlen(f->top);) {
                *slash = '\0';
                if (rule_shaper_is_lock(f->rules, at))
                        return true;
        }
        return false;
}

bool lock_filter_skips(void *filter, const char *path, bool is_directory) {
        struct lock_filter *f = filter;

        if (!lock_filter_covers(f, path, is_directory))
                return false;
        if (!f->told)
                (void)cli_fail(f->cli, 0, "lock directories stay as they are");
        f->told = true;
        return true;
}
