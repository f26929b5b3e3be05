/* revert_report.c: see revert_report.h. */
#include "revert_report.h"
#include "history/list/list.h"
#include "range.h"
#include "revert_paths.h"

#include <unistd.h>

static char *undo_line(const struct revert *r, struct position from, struct position to) {
        bool wider = false;
        char *line = range_undo_line(r->session, from, to, revert_is_meant, r, &wider);

        if (wider)
                (void)cli_fail(r->cli, 0,
                               "the command below may also undo changes to other paths; try it "
                               "with --dry-run first");
        else if (r->staggered && to.seq != 0)
                (void)cli_fail(r->cli, 0,
                               "the command that finishes this undo would also take back changes "
                               "between those that you chose; try it with --dry-run first");
        if (r->request->remade && to.seq != 0)
                (void)cli_fail(r->cli, 0,
                               "the command that finishes this undo may refuse the directory that "
                               "was made again; then choose the same change from the list again");
        return line;
}

/* A time such as "10m ago" would mean another moment in the next run. */
char *revert_finishing_line(const struct revert *r) {
        g_autofree char *line = r->request->only
                                        ? undo_line(r, r->request->from, r->request->to)
                                        : session_revert_line(r->session, r->session->from.pos);
        GString *whole = g_string_new(line);

        if (arg_given(&r->cli->args, "--expose"))
                command_line_append(whole, "--expose");
        if (r->consent)
                command_line_append(whole, r->consent);
        return g_string_free(whole, false);
}

void revert_say_how_to_finish(const struct revert *r) {
        g_autofree char *again = revert_finishing_line(r);
        g_autofree char *undo = session_revert_line(r->session, r->before);

        (void)cli_fail(r->cli, 0, "this takes several steps; if it stops early, finish it with: %s",
                       again);
        if (!r->resumes && !r->request->only)
                (void)cli_fail(r->cli, 0, "to go back to the state before the first step: %s",
                               undo);
}

void revert_print_notes(const struct revert *r) {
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

void revert_print_result(const struct revert *r) {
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
