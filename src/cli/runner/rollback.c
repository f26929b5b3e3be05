/* rollback.c: see rollback.h. Unlike `coterie revert`, it makes no renames, so that no node sees a
 * state in between. */
#include "rollback.h"

#include "base/resolve.h"
#include "core/feed.h"
#include "history/revert/restoration.h"
#include "history/revert/revert_source.h"
#include "history/revert/ring_conf.h"
#include "mounted/mounted.h"
#include "plan/plan.h"
#include "txn/submit.h"

#include <string.h>

#define ERROR_MAX 380U /* bytes in a report */

struct rollback {
        const struct view *view;
        struct reporter *reporter;
        bool would_undo, applied;
        const char *good;
        struct review *review;
        struct plan *plan;
        char exclude[SETTING_TEXT_MAX]; /* history_exclude */
        GPtrArray *planned;             /* the paths that are taken back */
        const json_t *paths;            /* of the failure */
        uint32_t direct;                /* as in struct path_set */
};

static bool keeps(void *rollback, const char *path, bool is_directory) {
        const struct rollback *r = rollback;

        return restoration_leaves_alone(r->exclude, review_rules(r->review), path, is_directory);
}

static bool is_ignored(const struct rollback *r, const char *path) {
        for (size_t i = 0; i < json_array_size(r->paths); i++) {
                const char *top = json_string_value(json_array_get(r->paths, i)) ?: "";
                if (resolve_below(top, path))
                        return paths_ignore_below(resolve_below(top, path),
                                                  r->direct >> (i % 32) & 1);
        }
        return false;
}

static bool ignores(void *rollback, const char *path, bool is_directory) {
        return is_ignored(rollback, path) || keeps(rollback, path, is_directory);
}

static int confirm_restoration(struct rollback *r, const struct restoration *x) {
        if (!restoration_first_difference(x))
                return 0;
        return cli_fail(r->view->cli, CTL_FAILED,
                        "only a part was taken back, as the paths changed at the same time");
}

static int plan_restoration(struct rollback *r, const struct restoration *x) {
        g_autofree char *shortfall = restoration_shortfall(x, false);
        int exit = shortfall ? cli_fail(r->view->cli, CTL_FAILED, "%s", shortfall) : 0;

        (void)g_strlcpy(r->exclude, x->session->exclude, sizeof(r->exclude));
        g_ptr_array_add(r->planned, g_strdup(x->session->path));
        plan_cover(r->plan, x->session->path, ignores);
        if (exit == 0)
                exit = revert_source_add(r->review, x);
        for (guint i = 0; exit == 0 && i < x->paths->len; i++) {
                const struct restored *path = &g_array_index(x->paths, struct restored, i);
                if (!path->implied)
                        exit = cli_tell(r->view->cli,
                                        plan_take(r->plan, path->path, nullptr, &path->node));
        }
        return exit;
}

static bool holds_ignored(const struct rollback *r, const char *directory) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = r->view->root};

        (void)mounted_walk_enter(&walk, directory); /* it may be a file */
        for (const struct mounted_entry *e; (e = mounted_walk_next(&walk));) {
                if (is_ignored(r, e->path))
                        return true;
                if (e->is_directory)
                        (void)mounted_walk_enter(&walk, e->path);
        }
        return false;
}

/* A new directory stays for the sake of the ignored names in it. */
static void skip_ignored(const struct rollback *r, GTree *changes) {
        g_autoptr(GPtrArray) skipped = g_ptr_array_new();

        for (GTreeNode *n = g_tree_node_first(changes); n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                if (is_ignored(r, c->path) ||
                    (c->from.known && !S_ISDIR(restoration_node(&c->from.state).mode) &&
                     holds_ignored(r, c->path)))
                        g_ptr_array_add(skipped, c->path);
        }
        for (guint i = 0; i < skipped->len; i++)
                g_tree_remove(changes, skipped->pdata[i]);
}

/* Calls `use` with what it takes to bring the path back to the good state. */
static int compare_path(struct rollback *r, const char *path,
                        int (*use)(struct rollback *r, const struct restoration *x)) {
        SESSION(s, r->view->cli);
        CLEANUP(restoration_done)
        struct restoration x = {.session = &s,
                                .rules = review_rules(r->review),
                                .when = r->good,
                                .no_renames = true};
        g_autofree char *whole = g_strconcat(r->view->mountpoint, path, NULL);
        g_autoptr(GTree) changes = NULL;
        int exit = session_open_as(&s, whole, true);

        if (exit != 0 || (exit = session_compare(&s, r->good, "", &changes)) != 0)
                return exit;
        skip_ignored(r, changes);
        (void)ring_conf_leave_out(&s, changes); /* the rest goes back all the same */
        x.changes = changes;
        restoration_skip_spared(&x);
        return restoration_make(&x) ?: use(r, &x);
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
static int plan_paths(struct rollback *r, const json_t *paths, uint64_t left_alone) {
        g_autoptr(GPtrArray) link_targets = g_ptr_array_new_with_free_func(g_free);
        int exit = 0;

        for (size_t i = 0; exit == 0 && i < json_array_size(paths); i++) {
                const char *path = json_string_value(json_array_get(paths, i));
                const size_t planned = plan_count(r->plan);
                if (!((left_alone >> (i % 64)) & 1) &&
                    !g_ptr_array_find_with_equal_func(link_targets, path, holds, NULL))
                        exit = compare_path(r, path, plan_restoration);
                if (plan_count(r->plan) > planned)
                        g_ptr_array_add(link_targets, target_of(r->view, path));
        }
        return exit;
}

static void rollback_done(struct rollback *r) {
        plan_free(r->plan);
        review_free(r->review);
        g_clear_pointer(&r->planned, g_ptr_array_unref);
}

static int begin_plan(struct rollback *r) {
        const struct view *v = r->view;
        const struct review_options options = {.command = PLAN_ROLLBACK};
        const int exit = cli_tell(v->cli, review_open(v->cli, v->root, options, &r->review));

        if (exit != 0)
                return exit;
        r->plan = plan_new(r->review, (struct plan_options){.keeps = keeps, .ctx = r});
        r->planned = g_ptr_array_new_with_free_func(g_free);
        return 0;
}

char *rollback_foresee(const struct view *view, const json_t *paths, struct position good,
                       char *(*use)(void *ctx, GArray *entries), void *ctx) {
        g_autofree char *error = NULL;
        struct view quiet = *view;
        struct cli cli = *view->cli;
        char position[POSITION_TEXT];
        CLEANUP(rollback_done)
        struct rollback r = {.view = &quiet, .good = position, .paths = paths};

        position_text(good, position);
        cli.error = &error;
        quiet.cli = &cli;
        int exit = begin_plan(&r);
        for (size_t i = 0; exit == 0 && i < json_array_size(paths); i++)
                exit = compare_path(&r, json_string_value(json_array_get(paths, i)),
                                    plan_restoration);
        if (exit != 0)
                return g_strdup(error ?: "the history cannot be read");
        g_autoptr(GArray) entries = plan_entries(r.plan);
        return use(ctx, entries);
}

static int refuse_to_undo(struct rollback *r) {
        g_autoptr(GArray) reverts = view_reverts(r->reporter->view);
        g_autoptr(GArray) entries = plan_entries(r->plan);

        for (guint i = 0; reverts && i < reverts->len; i++) {
                const struct service_revert *revert =
                        &g_array_index(reverts, struct service_revert, i);
                json_auto_t *paths = path_set_list(&revert->revert.paths);
                for (guint k = 0; revert->stands && k < entries->len; k++) {
                        const struct txn_entry *e = &g_array_index(entries, struct txn_entry, k);
                        r->would_undo = paths_overlap(paths, e->path);
                        if (r->would_undo)
                                return cli_fail(r->view->cli, CTL_FAILED,
                                                "that would undo a revert of the service %s",
                                                revert->service);
                }
        }
        return reverts ? 0 : cli_fail(r->view->cli, CTL_FAILED, "coteried does not answer");
}

/* Names can be private, so the cluster log gets none. */
static void name_files(const struct rollback *r, GArray *entries) {
        struct taken_back *t = &r->reporter->report->failure.taken_back;

        *t = (struct taken_back){0};
        REPORT_SET(t->name, cli_text(json_array_get(r->view->members, 0), "name"));
        for (guint i = 0; i < entries->len; i++) {
                const struct txn_entry *e = &g_array_index(entries, struct txn_entry, i);
                if (e->action == TXN_CHECK ||
                    (e->action == TXN_PUT && !(e->set & ~(TXN_SET_MTIME | TXN_SET_ATIME))))
                        continue;
                g_autofree char *whole = g_strconcat(r->view->mountpoint, e->path, NULL);
                cleanup_free char *shown = cli_shown(whole);
                g_autofree char *line = g_strconcat(shown, "\n", NULL);
                reporter_say(r->reporter, NULL,
                             e->action == TXN_PUT ? "the revert restored" : "the revert removed",
                             shown);
                t->count++;
                if (strlen(t->paths) + strlen(line) < sizeof(t->paths))
                        (void)g_strlcat(t->paths, line, sizeof(t->paths));
        }
}

static int submit_plan(struct rollback *r) {
        g_autoptr(GArray) entries = plan_entries(r->plan);
        int exit = cli_tell(r->view->cli, plan_submit(r->plan));

        r->applied = exit == 0;
        if (r->applied)
                name_files(r, entries);
        for (guint i = 0; exit == 0 && !plan_is_confirmed(r->plan) && i < r->planned->len; i++)
                exit = compare_path(r, r->planned->pdata[i], confirm_restoration);
        return exit;
}

/* The revert is published first, so that nobody can take its result for an ordinary change. */
static int submit(struct rollback *r, const struct failure *failure) {
        struct report_revert *revert = &r->reporter->report->revert;

        *revert = (struct report_revert){.present = true, .paths = failure->paths};
        REPORT_SET(revert->change, failure->change);
        const int exit = reporter_publish(r->reporter)
                                 ? submit_plan(r)
                                 : cli_fail(r->view->cli, CTL_FAILED, "coteried does not answer");
        if (exit != 0) {
                *revert = (struct report_revert){0};
                return exit;
        }
        const struct paths_digests after =
                paths_read(r->view->root, &failure->paths, &r->reporter->view->recall,
                           &r->reporter->view->memory);
        REPORT_SET(revert->after, after.change);
        REPORT_SET(revert->state, after.state);
        return 0;
}

/* The plan holds only for the paths as it read them. The last look shows that this was still the
 * state that failed. */
static int revert(struct rollback *r) {
        const struct view *v = r->view;
        const struct failure *failure = &r->reporter->report->failure;
        json_auto_t *paths = path_set_list(&failure->paths);
        int exit = begin_plan(r);

        r->paths = paths;
        r->direct = failure->paths.direct;
        exit = exit ?: plan_paths(r, paths, failure->not_to_revert);
        if (exit != 0)
                return exit;
        const struct paths_digests now =
                paths_read(v->root, &failure->paths, &r->reporter->view->recall, NULL);
        if (strcmp(now.change, failure->change) != 0)
                return cli_fail(v->cli, CTL_CONDITION, "the paths have changed again");
        if (plan_count(r->plan) == 0)
                return cli_fail(v->cli, CTL_FAILED, "the paths are as in the last good state");
        exit = refuse_to_undo(r) ?: cli_tell(v->cli, plan_check(r->plan));
        return exit ?: submit(r, failure);
}

enum attempt rollback(struct reporter *reporter, struct position good, char **ret_problem) {
        g_autofree char *error = NULL;
        struct view quiet = *reporter->view;
        struct cli cli = *quiet.cli;
        char position[POSITION_TEXT];
        CLEANUP(rollback_done)
        struct rollback r = {.view = &quiet, .reporter = reporter, .good = position};

        position_text(good, position);
        cli.error = &error;
        quiet.cli = &cli;
        if (!position_is_known(good))
                error = g_strdup("no earlier state is known to be good");
        else if (submit_catch_up(&cli) == 0 && revert(&r) == 0)
                return ATTEMPT_DONE;
        *ret_problem =
                error ? g_utf8_make_valid(error, (gssize)strnlen(error, ERROR_MAX)) : g_strdup("");
        if (r.applied)
                return ATTEMPT_OVERTAKEN;
        return r.would_undo ? ATTEMPT_WOULD_UNDO : ATTEMPT_FAILED;
}
