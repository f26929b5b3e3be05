/* restore_exact.c: see restore_exact.h. The whole plan is made before anything is sent, so a
 * damaged backup changes nothing. */
#include "restore_exact.h"

#include "common/consent.h"
#include "common/progress.h"
#include "history/exclusions.h"
#include "mounted/mounted.h"
#include "store/history.h"
#include "txn/delegated.h"
#include "txn/submit.h"
#include "write/exclude_options.h"
#include "write/forewarn.h"
#include "write/receipt.h"
#include "write/rounds.h"

struct exact_restore {
        struct repo_session *session;
        const struct cli *cli;
        struct snapshot *snapshot;
        bool dry_run;
        size_t top;   /* its place in the snapshot */
        char *target; /* its path */
        int root;
        GPtrArray *excludes;
        GArray *order; /* size_t: the top, and the paths below it that are not excluded */

        struct review *review; /* of this round */
        struct plan *plan;
        char *position; /* of the last round that has changed something; may be NULL */
        size_t links;   /* files that had several names, and are written anew */
};

static void exact_restore_done(struct exact_restore *r) {
        plan_free(r->plan);
        review_free(r->review);
        g_ptr_array_unref(r->excludes);
        g_array_unref(r->order);
        g_free(r->target);
        g_free(r->position);
        cleanup_fdp_(&r->root);
}

/* --- choosing paths */

static bool is_excluded(void *restore, const char *path, bool is_directory) {
        const struct exact_restore *r = restore;

        if (!path_is_below(path, r->target))
                return false;
        if (r->target[1])
                path += strlen(r->target);
        return exclude_options_match(r->excludes, path + 1, is_directory);
}

/* A pattern for directories protects one that is there now, although the backup has a file. */
static struct cli_problem select_paths(struct exact_restore *r) {
        cleanup_free bool *selected = xcalloc(snapshot_paths(r->snapshot), sizeof(bool));

        selected[r->top] = true;
        g_array_append_val(r->order, r->top);
        for (size_t i = r->top + 1; i < snapshot_paths(r->snapshot); i++) {
                const struct snapshot_path *p = snapshot_path(r->snapshot, i);
                if (!selected[p->parent])
                        continue;
                g_autofree char *path = snapshot_path_text(r->snapshot, i);
                if (is_excluded(r, path, p->is_directory))
                        continue;
                if (is_excluded(r, path, true) && S_ISDIR(mounted_type(r->root, path)))
                        return submit_path_problem(CTL_FAILED, path,
                                                   "this directory is excluded, but the backup has "
                                                   "a file of that name; move it away first");
                selected[i] = true;
                g_array_append_val(r->order, i);
        }
        snapshot_sort_for_reading(r->snapshot, r->order);
        return CLI_NO_PROBLEM;
}

/* --- the plan */

static struct cli_problem damaged(const struct exact_restore *r) {
        json_auto_t *unused = json_object();

        (void)session_report_damage(r->session, unused); /* the problem has the exit status */
        return cli_problem(CTL_FAILED, "nothing was changed, because the backup is damaged; "
                                       "--to restores every file that is not named above");
}

static struct cli_problem want(struct exact_restore *r, size_t i) {
        const struct snapshot_inode *inode = snapshot_path(r->snapshot, i)->inode;
        g_autofree char *path = snapshot_path_text(r->snapshot, i);
        CLEANUP(blob_unrefp) struct blob *content = nullptr;
        errint_t error = repo_check_interrupt(r->session->repo);

        if (!inode)
                return damaged(r);
        struct txn_node node = session_node_of(r->session, r->snapshot, inode);
        if (error == 0 && (S_ISREG(node.mode) || S_ISLNK(node.mode)))
                error = snapshot_read_blob(r->snapshot, inode, &content);
        if (error == -ENODATA)
                return damaged(r);
        if (error < 0)
                return cli_problem(CTL_FAILED, "%s; nothing was changed",
                                   repo_error(r->session->repo));
        node.content = content;

        const size_t planned = plan_count(r->plan);
        const struct cli_problem p =
                plan_want(r->plan, (struct wanted_path){.path = path, .node = node});
        r->links +=
                !S_ISDIR(node.mode) && inode->image.attr.nlink > 1 && plan_count(r->plan) > planned;
        return p;
}

/* A directory above the target stays as it is. One that is missing comes back. */
static struct cli_problem want_parent(struct exact_restore *r, const char *path) {
        const uint32_t type = mounted_type(r->root, path);
        size_t at = 0;

        if (snapshot_find(r->snapshot, path, &at) < 0 || !snapshot_path(r->snapshot, at)->inode)
                return damaged(r);
        if (type == 0)
                return want(r, at);
        if (!S_ISDIR(type))
                return submit_path_problem(
                        CTL_FAILED, path,
                        "it is no longer a directory; restore that path, or move it away");
        const struct txn_node then =
                session_node_of(r->session, r->snapshot, snapshot_path(r->snapshot, at)->inode);
        review_add_origin(r->review, nullptr, path, &then);
        return CLI_NO_PROBLEM;
}

static struct cli_problem make_plan(struct exact_restore *r) {
        g_autoptr(GPtrArray) parents = path_directories_above(r->target);
        struct cli_problem p = CLI_NO_PROBLEM;

        for (guint i = 0; i < parents->len && p.exit == 0; i++)
                p = want_parent(r, parents->pdata[i]);
        for (guint i = 0; i < r->order->len && p.exit == 0; i++)
                p = want(r, g_array_index(r->order, size_t, i));
        if (p.exit != 0)
                return p;
        return plan_prune(r->plan, r->target);
}

/* `undo` cannot bring back what has no history. */
static struct cli_problem check_history(const struct exact_restore *r) {
        g_autofree char *patterns = exclusions_ask(r->cli);
        g_autoptr(GArray) entries = plan_entries(r->plan);
        const char *first = nullptr;
        size_t count = 0;

        for (guint i = 0; i < entries->len; i++) {
                const struct txn_entry *e = &g_array_index(entries, struct txn_entry, i);
                const bool loses = e->action == TXN_DELETE || e->set & TXN_SET_CONTENT;
                if (e->condition != TXN_IF_ABSENT && loses && history_excludes(patterns, e->path) &&
                    count++ == 0)
                        first = e->path;
        }
        if (!first)
                return CLI_NO_PROBLEM;
        cleanup_free char *shown = cli_shown(first);
        g_autofree char *harm = g_strdup_printf(
                "this would replace or delete %s that `undo` cannot bring back, because of "
                "history_exclude, such as %s; --exclude leaves paths as they are",
                counted(count, "path", "paths").text, shown);
        return consent_try(r->cli, (struct consent){.option = "--yes", .dry_run = r->dry_run},
                           harm);
}

static struct cli_problem submit(struct exact_restore *r) {
        const struct cli_problem p = check_history(r);

        if (p.exit != 0)
                return p;
        (void)cli_tell(r->cli, p); /* a note of a dry run */
        if (r->dry_run)
                return plan_dry_run(r->plan);
        if (plan_count(r->plan) == 0 || plan_may_split(r->plan))
                return plan_submit(r->plan);
        return receipt_submit(r->cli, r->plan, (struct receipt_place){r->root, r->target},
                              &r->position);
}

/* Replaces r->plan by a new one, which also lists the changes of the old. */
static struct cli_problem run_round(void *restore) {
        struct exact_restore *r = restore;
        struct review_options options = {.command = PLAN_RESTORE_EXACT,
                                         .dry_run = r->dry_run,
                                         .given = r->target,
                                         .warn = forewarn};
        const struct plan_options exact = {
                .times = true, .split = true, .protects = is_excluded, .ctx = r};
        CLEANUP(review_freep) struct review *earlier_review = steal_pointer(&r->review);
        CLEANUP(plan_freep) struct plan *earlier = steal_pointer(&r->plan);

        if (!r->target[1]) /* as from "/$unset" */
                options.doubt_of_deletions = "this restores the whole tree";
        struct cli_problem p = review_open(r->cli, r->root, options, &r->review);
        if (p.exit != 0)
                return p;
        r->plan = plan_new(r->review, exact);
        p = make_plan(r);
        if (p.exit == 0)
                p = submit(r);
        if (p.exit == 0 && earlier)
                plan_note_earlier(r->plan, earlier);
        return p;
}

/* --- the command */

static int open_tree(struct exact_restore *r) {
        const char *to = arg_text(r->session->args, "--to");
        const struct tree_path_options options = {.follow = true, .writes = !r->dry_run};
        g_autofree char *twice = g_strconcat(r->target, r->target, nullptr);
        cleanup_free char *directory = nullptr;
        int exit = r->dry_run ? 0 : submit_catch_up(r->cli);

        if (exit == 0)
                exit = delegated_open_path(r->cli, to, options, &r->root, &directory);
        if (exit == 0 && directory[1])
                return cli_usage(r->cli, "--exact restores PATH in its own place; leave out --to");
        if (exit == 0)
                exit = delegated_check_path(r->cli, r->root, r->target, DELEGATED_DIRECTORY);
        if (exit != 0)
                return exit;
        const bool has_twice = snapshot_find(r->snapshot, twice, &(size_t){}) == 0;
        return exclude_options_check(r->cli, r->excludes,
                                     (struct exclude_top){r->root, r->target, "PATH", has_twice});
}

static void report(const struct exact_restore *r, const struct backup *b) {
        json_auto_t *more = json_pack("{s:s}", "id", b->name);
        cleanup_free char *shown = cli_shown(r->target);
        const size_t ruled = review_count_ruled(r->review);

        (void)json_object_update_new(more, receipt_json(r->position));
        plan_print_with(r->plan, more);
        if (r->links > 0)
                (void)cli_fail(r->cli, 0, "hard links are restored as separate files (%zu)",
                               r->links);
        if (ruled > 0)
                (void)cli_fail(r->cli, 0,
                               "path rules give %s another owner or mode than the backup has; see "
                               "`coterie rule list`",
                               counted(ruled, "path", "paths").text);
        if (plan_count(r->plan) == 0)
                (void)cli_done(r->cli, "%s is as in backup %.8s%s", shown, b->name,
                               ruled > 0 ? ", except for what path rules force" : "");
        receipt_print(r->cli, r->position, plan_count(r->plan) == 0);
}

int restore_exact(struct repo_session *s, const struct backup *b, struct snapshot *snapshot,
                  bool dry_run) {
        CLEANUP(exact_restore_done)
        struct exact_restore r = {.session = s,
                                  .cli = s->cli,
                                  .snapshot = snapshot,
                                  .dry_run = dry_run,
                                  .root = -1,
                                  .excludes = g_ptr_array_new_with_free_func(g_free),
                                  .order = g_array_new(FALSE, FALSE, sizeof(size_t))};

        progress_end();
        if (!snapshot_has_all_metadata(snapshot)) /* a lost name would count as a new one */
                return cli_tell(s->cli, damaged(&r));
        int exit = cli_tell(s->cli, exclude_options_take(s->args, r.excludes));
        if (exit == 0)
                exit = session_find_path(s, snapshot, s->args->words[2], &r.top);
        if (exit != 0)
                return exit;
        r.target = snapshot_path_text(snapshot, r.top);
        exit = open_tree(&r);
        if (exit == 0)
                exit = cli_tell(s->cli, select_paths(&r));
        if (exit == 0)
                exit = cli_tell(s->cli, run_round(&r));
        if (exit == 0 && !dry_run)
                exit = rounds_confirm(s->cli, r.target, &r.plan, run_round, &r);
        if (exit == 0)
                report(&r, b);
        return exit;
}
