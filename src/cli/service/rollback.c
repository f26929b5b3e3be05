/* rollback.c: see rollback.h. Unlike `coterie revert`, it makes no renames, so that no node sees a
 * state in between. */
#include "rollback.h"

#include "base/resolve.h"
#include "history/restoration.h"
#include "mounted/mounted.h"
#include "txn/plan.h"
#include "txn/submit.h"

#include <string.h>

#define ERROR_MAX 380U /* bytes in a report */

struct rollback {
        const struct view *view;
        const char *good;
        const struct rule_shaper *rules;
        struct plan *plan;
        struct restoration *current; /* of the path that is being planned */
};

static bool keeps(void *rollback, const char *path, bool is_directory) {
        return restoration_keeps(((struct rollback *)rollback)->current, path, is_directory);
}

static int plan_restoration(struct rollback *r) {
        const struct restoration *x = r->current;
        g_autofree char *shortfall = restoration_shortfall(x, false);
        int exit = shortfall ? cli_fail(r->view->cli, CTL_FAILED, "%s", shortfall) : 0;

        for (guint i = 0; exit == 0 && i < x->paths->len; i++) {
                const struct restored *path = &g_array_index(x->paths, struct restored, i);
                if (!path->implied)
                        exit = plan_want(r->plan, path->path, &path->node);
        }
        return exit;
}

static int plan_path(struct rollback *r, const char *path) {
        SESSION(s, r->view->cli);
        CLEANUP(restoration_done)
        struct restoration x = {
                .session = &s, .rules = r->rules, .when = r->good, .no_renames = true};
        g_autofree char *whole = g_strconcat(r->view->mountpoint, path, NULL);
        g_autoptr(GTree) changes = NULL;
        int exit = session_open_as(&s, whole, true);

        if (exit != 0 || (exit = session_compare(&s, r->good, "", &changes)) != 0)
                return exit;
        x.changes = changes;
        restoration_skip_locks(&x);
        r->current = &x;
        exit = restoration_make(&x) ?: plan_restoration(r);
        r->current = NULL;
        return exit;
}

/* Where a symlink of the tree leads, as a path of the tree to g_free; else NULL. */
static char *target_of(const struct view *v, const char *path) {
        g_autofree char *whole = g_strconcat(v->mountpoint, path, NULL);
        cleanup_free char *resolved = NULL;
        char why[RESOLVE_WHY];

        if (!S_ISLNK(mounted_type(v->root, path)) ||
            resolve_path(whole, (struct resolve_options){.missing = true}, &resolved, why) < 0)
                return NULL;
        return g_strdup(resolve_below(v->mountpoint, resolved));
}

static gboolean holds(const void *directory, const void *path) {
        return directory && resolve_below(directory, path);
}

/* A symlink comes before its target. If the symlink is taken back, that target, such as a new
 * release, was no part of the good state, and stays. Should the service still fail, the next revert
 * restores what the symlink leads to then. */
static int plan_paths(struct rollback *r, const json_t *paths) {
        g_autoptr(GPtrArray) spared = g_ptr_array_new_with_free_func(g_free);
        int exit = 0;

        for (size_t i = 0; exit == 0 && i < json_array_size(paths); i++) {
                const char *path = json_string_value(json_array_get(paths, i));
                const size_t planned = plan_count(r->plan);
                if (!g_ptr_array_find_with_equal_func(spared, path, holds, NULL))
                        exit = plan_path(r, path);
                if (plan_count(r->plan) > planned)
                        g_ptr_array_add(spared, target_of(r->view, path));
        }
        return exit;
}

/* The plan has a condition on each path as it read it. The last look shows that this was still the
 * state that failed. */
static int revert(const struct view *v, const json_t *failure, const char *good) {
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_new();
        struct rollback r = {.view = v, .good = good, .rules = rules};
        CLEANUP(plan_freep)
        struct plan *plan =
                plan_new(v->cli, v->root, (struct plan_options){.keeps = keeps, .ctx = &r});
        const json_t *paths = json_object_get(failure, "paths");
        char change[STATE_TEXT];
        int exit = submit_load_rules(v->cli, rules);

        r.plan = plan;
        exit = exit ?: plan_paths(&r, paths);
        if (exit != 0)
                return exit;
        (void)paths_change(v->root, paths, change); /* "" after an error */
        if (strcmp(change, cli_text(failure, "change")) != 0)
                return cli_fail(v->cli, CTL_CONDITION, "the paths have changed again");
        if (plan_count(plan) == 0)
                return cli_fail(v->cli, CTL_FAILED, "the paths are as in the last good state");
        return plan_submit(plan);
}

char *rollback(const struct view *v, const json_t *failure, const char *good) {
        g_autofree char *error = NULL;
        struct cli cli = *v->cli;
        struct view quiet = *v;

        if (!good[0])
                return g_strdup("no earlier state is known to be good");
        cli.error = &error;
        quiet.cli = &cli;
        if (revert(&quiet, failure, good) == 0)
                return NULL;
        return error ? g_utf8_make_valid(error, (gssize)strnlen(error, ERROR_MAX)) : g_strdup("");
}
