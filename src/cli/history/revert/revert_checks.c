/* revert_checks.c: see revert_checks.h. */
#include "revert_checks.h"
#include "hazards.h"
#include "history/unfinished.h"

#include "common/typed.h"

#define VERSIONS_PER_PATH 3u /* that the steps may add: a rename away, one back, and the rest */
#define SMALL_SHARE       8u /* of history_bytes_max */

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

int revert_check_undoable(struct revert *r) {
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
        else if (revert_has_several_steps(r) && versions_max < VERSIONS_PER_PATH)
                (void)cli_fail(r->cli, 0,
                               "this revert may be impossible to undo: it needs a "
                               "history_versions_max of %u; raise that or make a backup first",
                               VERSIONS_PER_PATH);
        else
                r->undoable = true;
        return r->undoable || r->request->dry_run ? 0 : confirm(r);
}

/* A time such as "10m ago" has moved on since the interrupted run, perhaps past the mistake. */
bool revert_may_leave_unfinished(const struct revert *r) {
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
        if (!revert_may_leave_unfinished(r))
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

int revert_check(struct revert *r) {
        int exit = check_resumable(r);

        if (exit == 0)
                exit = check_whole_saves(r);
        if (exit == 0)
                exit = check_exposure(r);
        if (exit == 0)
                warn_of_losses(r);
        if (exit == 0)
                exit = revert_check_undoable(r);
        return exit;
}
