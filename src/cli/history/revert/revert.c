/* revert.c: `coterie revert`. The old states come from this node's history and travel in a
 * transaction, so no other node needs to have them.
 *
 * 1. The daemon compares the two moments, and then suspends pruning (store/history.h).
 * 2. restoration.c works out the steps and fetches the contents. If one is missing, that is the
 * end.
 * 3. Renames take files and directories back to their paths (moves.h).
 * 4. One transaction restores the rest. If it takes several, those that delete come last.
 * 5. If somebody else's change may have come before the last step, the daemon compares again.
 *
 * Each step is atomic, and a revert keeps no record of them: another run compares again and finds
 * what is left. After an interruption or a failure the hold stays, so that the versions do too. */
#include "revert.h"
#include "commands.h"
#include "hazards.h"
#include "history/list/list.h"
#include "history/list/recent.h"
#include "history/unfinished.h"
#include "parts.h"
#include "range.h"
#include "restoration.h"

#include "base/scratch.h"
#include "common/typed.h"
#include "core/feature.h"
#include "mounted/links.h"
#include "mounted/mounted.h"
#include "store/timeline.h"
#include "txn/plan.h"
#include "txn/submit.h"

#include <fcntl.h>
#include <sys/stat.h>
#include <unistd.h>

#define VERSIONS_PER_PATH 3u /* that the steps may add: a rename away, one back, and the rest */
#define SMALL_SHARE       8u /* of history_bytes_max */

struct revert {
        const struct cli *cli;
        struct session *session;
        struct rule_shaper *rules;
        struct restoration restoration;
        struct plan *plan;
        const struct revert_request *request;
        GHashTable *above;      /* for an undo: the directories above its paths */
        struct position before; /* of the first step */
        bool holds;             /* this run has suspended pruning, and no earlier one had */
        bool resumes;           /* an earlier one had, and was interrupted */
        bool started;           /* the tree may have changed */
        bool overtaken;         /* all steps were made, but their result is not that state */
        bool staggered;         /* some paths go back to a later state than that of `when` */
        bool undoable;
        uint64_t level;   /* of features */
        char *incomplete; /* restoration_shortfall */
};

static void revert_done(struct revert *r) {
        restoration_done(&r->restoration);
        g_clear_pointer(&r->restoration.changes, g_tree_unref);
        g_clear_pointer(&r->above, g_hash_table_unref);
        plan_free(r->plan);
        g_free(r->incomplete);
}

static guint count_moves(const struct revert *r) {
        return r->restoration.moves.steps ? r->restoration.moves.steps->len : 0;
}

static const struct move *move_at(const struct revert *r, guint i) {
        return &g_array_index(r->restoration.moves.steps, struct move, i);
}

static bool has_several_steps(const struct revert *r) {
        return count_moves(r) + (r->restoration.paths->len > 0) > 1;
}

/* --- the paths of an undo */

static GHashTable *directories_above(const struct user_change *c) {
        GHashTable *above = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        GHashTableIter paths;
        void *path;

        g_hash_table_iter_init(&paths, c->paths);
        while (g_hash_table_iter_next(&paths, &path, NULL))
                for (char *dir = g_path_get_dirname(path); g_hash_table_add(above, dir);)
                        dir = g_path_get_dirname(dir);
        return above;
}

/* As session_compare with the present. An undo gets only its paths, and their deleted parents. */
static int compare(const struct revert *r, const char *from, GTree **ret) {
        g_autoptr(GPtrArray) others = g_ptr_array_new();
        int exit = session_compare(r->session, from, "", ret);
        GTreeNode *n = exit == 0 && r->request->only ? g_tree_node_first(*ret) : NULL;

        for (; n; n = g_tree_node_next(n)) {
                const struct path_change *c = g_tree_node_value(n);
                if (!change_concerns(r->request->only, c->path) &&
                    !(c->to.state.mode == 0 && g_hash_table_contains(r->above, c->path)))
                        g_ptr_array_add(others, c->path);
        }
        for (guint i = 0; i < others->len; i++)
                g_tree_remove(*ret, others->pdata[i]);
        return exit;
}

/* The states that the revert is to restore, compared with the present. */
static int compare_wanted(struct revert *r, GTree **ret) {
        const GPtrArray *parts = r->request->parts;
        int exit = compare(r, r->request->when, ret);

        for (guint i = 1; exit == 0 && parts && i < parts->len; i++) {
                const struct user_change *part = parts->pdata[i];
                g_autoptr(GTree) later = NULL;
                r->session->aside = true;
                exit = compare(r, POSITION_WORD(part->before), &later);
                r->session->aside = false;
                if (exit == 0 && parts_overlay(parts, part, later, *ret))
                        r->staggered = true;
        }
        return exit;
}

static bool keeps(void *revert, const char *path, bool is_directory) {
        return restoration_keeps(&((struct revert *)revert)->restoration, path, is_directory);
}

static bool is_meant(const void *revert, const char *path) {
        const struct revert *r = revert;

        return !r->request->only || change_concerns(r->request->only, path) ||
               g_hash_table_contains(r->above, path);
}

/* Whether somebody else may change the path while the revert runs. */
static bool ignores(void *revert, const char *path, bool is_directory) {
        return keeps(revert, path, is_directory) || !is_meant(revert, path) ||
               (!is_directory && scratch_matches(path));
}

/* The user has agreed to undo one change, and not one that came while the question was open. */
static int check_unchanged(const struct revert *r) {
        g_autoptr(GTree) changes = NULL;

        if (!r->request->only || r->started)
                return 0;
        r->session->aside = true;
        int exit = compare(r, POSITION_WORD(r->request->seen), &changes);
        r->session->aside = false;
        if (exit != 0)
                return exit;
        for (GTreeNode *at = g_tree_node_first(changes); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                if (!path_state_equal(&c->from.state, &c->to.state))
                        return submit_fail_path(r->cli, CTL_CONDITION, c->path,
                                                "it was changed in the meantime");
        }
        return 0;
}

/* --- preparing */

/* NULL from a daemon of version 0.2.0, which does not know the request. */
static json_t *ask_hold(const struct revert *r, const char *request) {
        return cli_ask_quietly(r->cli, r->cli->timeout_ms, 3,
                               (const char *const[]){"history", request, r->session->path});
}

static void hold(struct revert *r) {
        json_auto_t *reply = ask_hold(r, "hold");

        r->holds = r->holds || cli_flag(reply, "changed");
        r->resumes = reply && !r->holds;
}

static int restore(struct revert *r, bool cautious) {
        r->restoration.cautious = cautious;
        int exit = restoration_make(&r->restoration);

        if (exit == 0 && hazards_renames_expose(&r->restoration)) {
                r->restoration.no_renames = true;
                exit = restoration_make(&r->restoration);
        }
        g_free(r->incomplete);
        r->incomplete =
                exit == 0 ? restoration_shortfall(&r->restoration, r->request->partial) : NULL;
        return exit;
}

static int prepare(struct revert *r) {
        struct restoration *x = &r->restoration;

        restoration_done(x);
        g_clear_pointer(&x->changes, g_tree_unref);
        int exit = compare_wanted(r, &x->changes);
        if (exit != 0)
                return exit;
        if (!r->request->dry_run)
                hold(r);
        restoration_skip_locks(x);
        exit = restore(r, false);
        if (r->incomplete && r->request->partial)
                exit = restore(r, true);
        if (exit != 0 || !r->incomplete || r->request->partial)
                return exit;
        g_autofree char *read_only =
                r->request->dry_run ? NULL : session_read_only_reason(r->session);
        if (read_only)
                return cli_fail(r->cli, CTL_NO_QUORUM, "the node is read-only: %s", read_only);
        g_autofree char *line = session_revert_line(r->session, r->session->from.pos);
        g_autofree char *partial = g_strdup_printf(": %s --partial", line);
        const struct session *s = r->session;
        const bool local = session_away_at(s, s->from) || s->lost.pos.seq != 0 ||
                           g_hash_table_size(s->damaged) > 0; /* all nodes prune alike */
        return cli_fail(r->cli, CTL_FAILED, "%s: %s; %s, or restore the rest with%s",
                        r->started ? "incomplete" : "nothing was changed", r->incomplete,
                        x->obstacle ? "move it back yourself first"
                        : local     ? "try another node or time"
                                    : "try another time",
                        r->request->only ? " --partial" : partial);
}

static int get_setting(const struct cli *cli, const char *name, uint64_t *ret) {
        json_auto_t *list = NULL;
        int exit = cli_ask_json(cli, 2, (const char *const[]){"get", name}, &list);

        *ret = cli_number(json_array_get(list, 0), "value");
        return exit;
}

/* An eighth of the limit is a margin for the versions' records. A history that is full of other
 * versions keeps small additions, as the oldest go first. What the revert restores is no loss. */
static bool fits_history(const struct revert *r, uint64_t limit) {
        const uint64_t needed = r->restoration.displaced_bytes;

        if (needed > limit - limit / 8 || needed <= limit / SMALL_SHARE)
                return needed <= limit / SMALL_SHARE;
        json_auto_t *size = cli_ask_quietly(r->cli, r->cli->timeout_ms, 2,
                                            (const char *const[]){"history", "size"});
        return cli_number(size, "bytes") + needed <= limit + r->restoration.restored_bytes;
}

static int confirm(const struct revert *r) {
        return r->request->confirmed || cli_confirm("Revert anyway?", UNATTENDED_YES)
                       ? 0
                       : cli_fail(r->cli, CTL_FAILED, "canceled; nothing was changed");
}

static int check_undoable(struct revert *r) {
        uint64_t bytes_max = 0, versions_max = 0;
        char bytes[32], limit[32];

        int exit = get_setting(r->cli, "history_bytes_max", &bytes_max);
        if (exit != 0 || (exit = get_setting(r->cli, "history_versions_max", &versions_max)) != 0)
                return exit;
        cli_bytes(r->restoration.displaced_bytes, bytes, sizeof(bytes));
        cli_bytes(bytes_max, limit, sizeof(limit));
        if (!fits_history(r, bytes_max))
                (void)cli_fail(r->cli, 0,
                               "this revert may be impossible to undo: it replaces or deletes %s, "
                               "too much for what is left of history_bytes_max (%s); raise that "
                               "or make a backup first",
                               bytes, limit);
        else if (has_several_steps(r) && versions_max < VERSIONS_PER_PATH)
                (void)cli_fail(r->cli, 0,
                               "this revert may be impossible to undo: it needs a "
                               "history_versions_max of %u; raise that or make a backup first",
                               VERSIONS_PER_PATH);
        else
                r->undoable = true;
        return r->undoable || r->request->dry_run ? 0 : confirm(r);
}

/* A time such as "10m ago" has moved on since the interrupted run, perhaps past the mistake. */
static bool may_leave_unfinished(const struct revert *r) {
        return r->resumes &&
               g_str_has_suffix(r->request->when, " ago"); /* as session_when writes it */
}

/* Whoever repeats an interrupted undo wants to finish it, but the last change is now its own. */
static int refuse_undoing_steps(const struct revert *r) {
        g_autofree char *line = session_revert_line(r->session, r->request->only->before);

        return cli_fail(r->cli, CTL_FAILED,
                        "an earlier undo or revert of this path is unfinished, and this change may "
                        "be a part of it; nothing was changed; finish it with the command that it "
                        "printed, or undo this change and all after it with: %s",
                        line);
}

static int check_resumable(const struct revert *r) {
        const struct row *last = r->request->only ? r->request->only->last : NULL;

        if (r->resumes && last && row_is_by_us(last))
                return refuse_undoing_steps(r);
        if (!may_leave_unfinished(r))
                return 0;
        (void)cli_fail(r->cli, 0,
                       "an earlier revert of this path is unfinished, and a relative time now "
                       "means a later moment; to finish that revert, use the command that it "
                       "printed, or a position from coterie history");
        return confirm(r);
}

static int check_whole_saves(const struct revert *r) {
        if (r->request->only || !unfinished_warn(r->session, r->session->from.pos))
                return 0;
        return r->request->dry_run ? 0 : confirm(r);
}

static void warn_of_losses(const struct revert *r) {
        cleanup_free char *shown = session_shown(r->session, r->session->path);

        if (!r->request->only && !r->request->confirmed && cli_is_typed(r->cli) &&
            restoration_empties(&r->restoration))
                (void)cli_fail(r->cli, 0,
                               "warning: %s had no files at that time, so this deletes all of them",
                               shown);
        if (!r->request->listed)
                hazards_warn_in_use(&r->restoration);
}

/* --yes is no consent to this, because every script has to give it. */
static int check_exposure(struct revert *r) {
        bool exposes = false;
        const int exit = hazards_warn_exposed(&r->restoration, &exposes);

        if (exit != 0 || !exposes || r->request->dry_run || arg_given(&r->cli->args, "--expose"))
                return exit;
        return cli_fail(r->cli, CTL_FAILED,
                        "nothing was changed; give that directory its former permissions "
                        "first, or add --expose to let them read it");
}

/* --- changing the tree */

static struct plan *new_plan(struct revert *r, bool is_step) {
        return plan_new(r->cli, r->session->root,
                        (struct plan_options){.times = true,
                                              .split = true,
                                              .is_step = is_step,
                                              .revokes = r->level >= FEATURE_LEVEL_REVOKE,
                                              .keeps = keeps,
                                              .ctx = r});
}

static void note_move(const struct revert *r, const struct move *m) {
        const char *verb = m->kind == MOVE_MKDIR      ? m->blocker ? "replace" : "create"
                           : m->kind == MOVE_EXCHANGE ? "swap"
                                                      : "rename";

        plan_note(r->plan, verb, m->from, m->to, S_ISDIR(m->source->mode));
}

/* *ret_refused: a rule or a mount forbids the rename, but a transaction may have the same effect.
 */
static int make_move(struct revert *r, const struct move *m, bool *ret_refused) {
        errint_t error = m->kind == MOVE_MKDIR ? 0 : move_make(r->session->root, m);

        if (m->kind == MOVE_MKDIR) {
                CLEANUP(plan_freep) struct plan *plan = new_plan(r, true);
                const struct txn_node node = restoration_node(m->source);
                int exit = plan_want(plan, m->to, &node);
                return exit != 0 ? exit : plan_submit(plan);
        }
        if (error == -ESTALE)
                return submit_fail_path(r->cli, CTL_CONDITION, m->from,
                                        "it was changed in the meantime");
        if (error == -EIO || error == -ENOTCONN || error == -ECONNABORTED)
                return submit_fail_path(r->cli, CTL_FAILED, m->from, strerror(-error));
        *ret_refused = error < 0; /* if the tree takes no changes at all, the plan says why */
        return 0;
}

/* If a rename is refused, the revert starts over without renames. */
static int make_moves(struct revert *r) {
        bool refused = false;

        for (guint i = 0; i < count_moves(r); i++) {
                int exit = make_move(r, move_at(r, i), &refused);
                r->started = r->started || !refused; /* a failure may leave the outcome unknown */
                if (exit != 0)
                        return exit;
                if (refused) {
                        r->restoration.no_renames = true;
                        exit = prepare(r);
                        return exit != 0 || !r->undoable ? exit : check_undoable(r);
                }
                note_move(r, move_at(r, i));
        }
        return 0;
}

/* After an undo, make and rsync must see that such a file has changed. */
static bool gets_present_time(const struct revert *r, const struct path_change *c) {
        return r->request->only && c && S_ISREG(c->from.state.mode) && c->to.state.mode != 0 &&
               version_what(&c->from.state, &c->to.state) & VERSION_CONTENT;
}

/* For the contents that came back by a rename. */
static void touch_renamed(const struct revert *r) {
        for (GTreeNode *at = g_tree_node_first(r->restoration.changes); at;
             at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                cleanup_fd int parent = -1;
                const char *name = NULL;
                if (gets_present_time(r, c) &&
                    mounted_parent(r->session->root, c->path, &parent, &name) == 0 &&
                    utimensat(parent, name, NULL, AT_SYMLINK_NOFOLLOW) < 0)
                        (void)submit_fail_path(r->cli, 0, c->path, "it keeps its old time");
        }
}

static int fill_plan(struct revert *r) {
        const struct timestamp now = timeline_timestamp(1000 * g_get_real_time());
        const GArray *paths = r->restoration.paths;
        int exit = 0;

        for (guint i = 0; exit == 0 && i < paths->len; i++) {
                const struct restored *x = &g_array_index(paths, struct restored, i);
                struct txn_node node = x->node;
                if (gets_present_time(r, g_tree_lookup(r->restoration.changes, x->path)))
                        node.mtime = now;
                if (r->request->dry_run &&
                    count_moves(r) > 0) /* the mount does not show these paths yet */
                        plan_note(r->plan, x->verb, NULL, x->path, x->is_directory);
                else if (!x->implied)
                        exit = plan_want(r->plan, x->path, &node);
        }
        return exit;
}

static int dry_run(struct revert *r) {
        int exit = r->request->parts ? check_unchanged(r) : 0; /* the first question took time */

        if (exit != 0)
                return exit;
        for (guint i = 0; i < count_moves(r); i++)
                note_move(r, move_at(r, i));
        exit = fill_plan(r);
        return exit != 0 ? exit : plan_dry_run(r->plan);
}

static char *undo_line(const struct revert *r, struct position from, struct position to) {
        bool wider = false;
        char *line = range_undo_line(r->session, from, to, is_meant, r, &wider);

        if (wider)
                (void)cli_fail(r->cli, 0,
                               "the command below may also undo changes to other paths; try it "
                               "with --dry-run first");
        else if (r->staggered && to.seq != 0)
                (void)cli_fail(r->cli, 0,
                               "the command that finishes this undo would also take back changes "
                               "between those that you chose; try it with --dry-run first");
        return line;
}

/* A time such as "10m ago" would mean another moment in the next run. */
static char *finishing_line(const struct revert *r) {
        g_autofree char *line = r->request->only
                                        ? undo_line(r, r->request->from, r->request->to)
                                        : session_revert_line(r->session, r->session->from.pos);

        return g_strconcat(line, arg_given(&r->cli->args, "--expose") ? " --expose" : NULL, NULL);
}

static void say_how_to_finish(const struct revert *r) {
        g_autofree char *again = finishing_line(r);
        g_autofree char *undo = session_revert_line(r->session, r->before);

        (void)cli_fail(r->cli, 0, "this takes several steps; if it stops early, finish it with: %s",
                       again);
        if (!r->resumes && !r->request->only)
                (void)cli_fail(r->cli, 0, "to go back to the state before the first step: %s",
                               undo);
}

static int compare_again(struct revert *r) {
        struct session *s = r->session;
        g_autoptr(GTree) changes = NULL;
        CLEANUP(restoration_done)
        struct restoration rest = {
                .session = s, .rules = r->rules, .when = r->request->when, .no_renames = true};
        int exit = compare_wanted(r, &changes);

        r->started = true;
        if (exit == 0) {
                rest.changes = changes;
                restoration_skip_locks(&rest);
                exit = restoration_make(&rest);
        }
        const char *path = exit == 0 ? restoration_first_difference(&rest) : NULL;
        if (path)
                (void)submit_fail_path(r->cli, 0, path, "it was changed during the revert");
        r->overtaken = exit != 0 || path;
        return r->overtaken ? CTL_FAILED : 0;
}

static int carry_out(struct revert *r) {
        const bool announced = has_several_steps(r);

        int exit = count_moves(r) > 0 ? check_unchanged(r) : 0;
        if (exit == 0 && announced)
                say_how_to_finish(r);
        if (exit == 0)
                exit = make_moves(r);
        if (exit == 0)
                exit = fill_plan(r);
        if (exit == 0)
                exit = check_unchanged(r);
        if (exit != 0)
                return exit;
        if (plan_may_split(r->plan)) {
                r->started = true;
                if (!announced)
                        say_how_to_finish(r);
        }
        exit = plan_submit(r->plan);
        if (exit == 0 && count_moves(r) > 0)
                touch_renamed(r);
        return exit != 0 || r->incomplete || plan_is_confirmed(r->plan) ? exit : compare_again(r);
}

/* --- the result */

static void print_notes(const struct revert *r) {
        const struct session *s = r->session;
        const struct restoration *x = &r->restoration;

        if (s->exclude[0] && session_may_be_directory(s, x->changes))
                (void)cli_fail(s->cli, 0,
                               "paths that match %s have no history and stay as they are",
                               s->exclude);
        if (x->skips_locks)
                (void)cli_fail(s->cli, 0, "lock directories stay as they are");
        if (x->forced > 0)
                (void)cli_fail(
                        s->cli, 0,
                        "a path rule keeps the old owner or mode from coming back (%zu path%s)",
                        x->forced, x->forced == 1 ? "" : "s");
        if (x->links > 0)
                (void)cli_fail(s->cli, 0, "hard links are restored as separate files (%zu)",
                               x->links);
        for (guint i = 0; i < x->saves->len; i++) {
                cleanup_free char *shown = session_shown(s, x->saves->pdata[i]);
                (void)cli_fail(s->cli, 0,
                               "%s was saved from an excluded name; that version stays only in "
                               "the history",
                               shown);
        }
        for (guint i = 0; i < x->missing->len; i++) {
                cleanup_free char *shown = session_shown(s, x->missing->pdata[i]);
                (void)cli_fail(s->cli, 0, "left unchanged: %s", shown);
        }
        if (r->incomplete)
                (void)cli_fail(s->cli, 0, "INCOMPLETE: %s", r->incomplete);
}

static void print_result(const struct revert *r) {
        const size_t count = plan_count(r->plan);
        const bool undoes = r->request->only && isatty(STDOUT_FILENO);

        if (r->request->ret_count)
                *r->request->ret_count = count;
        if (r->request->report && count > 0 && !r->request->dry_run)
                (void)json_object_set_new(r->request->report, "redo",
                                          list_range_json(r->session, r->before));
        if (!r->request->listed)
                plan_print_with(r->plan, r->request->report);
        if (r->cli->json || r->request->dry_run)
                return;
        if (count == 0) {
                (void)puts(undoes          ? "Nothing was undone."
                           : r->incomplete ? "Nothing was reverted."
                                           : "Nothing to revert.");
                return;
        }
        g_autofree char *undo = r->request->only ? undo_line(r, r->before, (struct position){0})
                                                 : session_revert_line(r->session, r->before);
        const char *done = undoes ? "Undid the change to" : "Reverted";
        if (r->request->parts && r->request->parts->len > 1)
                done = "Undid the changes to";
        (void)printf("%s %zu path%s%s. To %s%s%s: %s\n", done, count, count == 1 ? "" : "s",
                     r->incomplete ? ", but not all" : "", r->request->only ? "redo" : "undo",
                     r->resumes ? " this run, but not the interrupted one before it" : "",
                     r->undoable ? "" : " as far as the history allows", undo);
}

static int run(struct revert *r) {
        json_auto_t *status =
                cli_ask_quietly(r->cli, r->cli->timeout_ms, 1, (const char *const[]){"status"});

        r->level = cli_number(status, "feature_level");
        r->plan = new_plan(r, false);
        plan_cover(r->plan, r->session->path, ignores);
        int exit = prepare(r);
        if (exit == 0)
                exit = check_resumable(r);
        if (exit == 0)
                exit = check_whole_saves(r);
        if (exit == 0)
                exit = check_exposure(r);
        if (exit == 0)
                warn_of_losses(r);
        if (exit == 0)
                exit = check_undoable(r);
        if (exit != 0)
                return exit;
        r->before = r->session->span.end.pos;
        return r->request->dry_run ? dry_run(r) : carry_out(r);
}

static int refuse_foreign_links(const struct session *s) {
        for (guint i = 0; i < s->links->len; i++) {
                g_autofree char *whole = g_strconcat(s->mountpoint, s->links->pdata[i], NULL);
                cleanup_free char *link = cli_shown(whole), *end = session_shown(s, s->path);
                if (links_is_foreign(whole))
                        return cli_fail(s->cli, CTL_FAILED,
                                        "the symlink %s belongs to another user; nothing was "
                                        "changed; to revert what the path leads to, give %s",
                                        link, end);
        }
        return 0;
}

int revert_run(struct session *s, const struct revert_request *request) {
        const struct cli *cli = s->cli;
        CLEANUP(rule_shaper_freep) struct rule_shaper *rules = rule_shaper_new();
        CLEANUP(revert_done)
        struct revert r = {.cli = cli,
                           .session = s,
                           .rules = rules,
                           .restoration = {.session = s,
                                           .rules = rules,
                                           .when = request->when,
                                           .parts = request->parts},
                           .request = request,
                           .above = request->only ? directories_above(request->only) : NULL};

        int exit = list_check_links(s, request->when, CTL_USAGE);
        if (exit == 0)
                exit = refuse_foreign_links(s);
        if (exit == 0)
                exit = submit_load_rules(cli, rules);
        if (exit != 0)
                return exit;
        exit = run(&r);
        if (!request->dry_run && !may_leave_unfinished(&r) &&
            (exit == 0 || (r.holds && !r.started)))
                json_decref(ask_hold(&r, "release")); /* else it lapses */
        if (r.overtaken || (exit != 0 && r.started && count_moves(&r) > 0)) {
                g_autofree char *again = finishing_line(&r);
                return cli_fail(cli, exit, "incomplete: %s; finish it with: %s",
                                r.overtaken ? "the other paths were reverted"
                                            : "some paths may have been renamed back",
                                again);
        }
        if (exit != 0)
                return exit;
        if (request->only && r.restoration.forced > 0 && plan_count(r.plan) == 0)
                return cli_fail(cli, CTL_FAILED,
                                "a path rule keeps the old owner or mode from coming back; nothing "
                                "was changed; see `coterie rule list`");
        print_result(&r);
        if (!request->listed || r.incomplete)
                print_notes(&r);
        if (!request->only)
                list_changed_targets(s, request->when, plan_count(r.plan) == 0);
        if (request->dry_run)
                session_warn_if_behind(s);
        return r.incomplete ? CTL_FAILED : 0;
}

static int cli_revert(struct cli *cli) {
        SESSION(s, cli);
        char when[WHEN_TEXT];
        const struct revert_request request = {.when = when,
                                               .dry_run = arg_given(&cli->args, "--dry-run"),
                                               .partial = arg_given(&cli->args, "--partial"),
                                               .confirmed = arg_given(&cli->args, "--yes")};

        if (!arg_given(&cli->args, "--to")) {
                int usage = cli_usage(cli, "--to WHEN is missing");
                recent_print_commands(cli, cli->args.words[0]);
                return usage;
        }
        int exit = session_when(cli, "--to", when);
        if (exit == 0 && !request.dry_run)
                exit = submit_catch_up(cli);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit != 0)
                return exit;
        return revert_run(&s, &request);
}

const struct cli_command command_revert = COMMAND(
        "revert", "PATH", cli_revert,
        "bring a file, a directory or the tree back to an earlier state",
        .help = "Undoes renames by renaming. Then restores what was changed or deleted since "
                "WHEN, and deletes what was created, in one transaction, or in several if it is "
                "too large. If it is interrupted, finish it with the command that it printed. If a "
                "version is missing, nothing is changed. A revert can itself be reverted, or says "
                "beforehand that it cannot.",
        .examples = "coterie revert /etc/cluster.d/app --to '10m ago' --dry-run\n"
                    "coterie revert /etc/cluster.d --to 3.1042",
        .options = OPTIONS(
                OPTION("--to WHEN", "the point in time, as for coterie history", .ago = true,
                       .required = true, .self_checked = true),
                OPTION_YES("do not ask on a terminal"),
                OPTION("--dry-run", "only list what would change"),
                OPTION("--partial",
                       "if versions are missing, restore the rest; the exit status is still 1"),
                OPTION_EXPOSE, OPTION_NO_FOLLOW, OPTION_JSON));
