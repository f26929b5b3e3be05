/* revert_checks.c: see revert_checks.h. */
#include "revert_checks.h"
#include "hazards.h"
#include "history/unfinished.h"
#include "revert_source.h"

#include "common/consent.h"
#include "txn/read_only.h"

#include <unistd.h>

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

/* Every script has to give --yes to an undo, so that is no consent to more. */
static int ask(struct revert *r, const char *harm) {
        const struct consent consent = {.option = r->request->only ? "--force" : "--yes",
                                        .dry_run = r->request->dry_run};

        r->consent = consent.option;
        if (r->request->listed) /* the user has seen the harm before the undo's question */
                return 0;
        return consent_ask(r->cli, consent, "%s", harm);
}

int revert_check_undoable(struct revert *r) {
        uint64_t bytes_max = 0, versions_max = 0;
        char bytes[32], limit[32];

        int exit = get_setting(r->cli, "history_bytes_max", &bytes_max);
        if (exit != 0 || (exit = get_setting(r->cli, "history_versions_max", &versions_max)) != 0)
                return exit;
        cli_bytes(r->restoration.displaced_bytes, bytes, sizeof(bytes));
        cli_bytes(bytes_max, limit, sizeof(limit));
        g_autofree char *harm = NULL;
        if (!fits_history(r, bytes_max))
                harm = g_strdup_printf(
                        "this revert may be impossible to undo: it replaces or deletes %s, "
                        "too much for what is left of history_bytes_max (%s); raise that "
                        "or make a backup first",
                        bytes, limit);
        else if (revert_has_several_steps(r) && versions_max < VERSIONS_PER_PATH)
                harm = g_strdup_printf(
                        "this revert may be impossible to undo: it needs a "
                        "history_versions_max of %u; raise that or make a backup first",
                        VERSIONS_PER_PATH);
        r->undoable = !harm;
        return r->undoable ? 0 : ask(r, harm);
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

static int check_resumable(struct revert *r) {
        const struct row *last = r->request->only ? r->request->only->last : NULL;

        if (r->resumes && last && row_is_by_us(last))
                return refuse_undoing_steps(r);
        if (!revert_may_leave_unfinished(r))
                return 0;
        return ask(r, "an earlier revert of this path is unfinished, and a relative time now "
                      "means a later moment; to finish that revert, use the command that it "
                      "printed, or a position from coterie history");
}

static int check_whole_saves(struct revert *r) {
        if (r->request->only || !unfinished_warn(r->session, r->session->from.pos))
                return 0;
        return ask(r, "the result may be half of a file");
}

static void note_losses(const struct revert *r) {
        cleanup_free char *shown = session_shown(r->session, r->session->path);

        /* Cron would mail it, although the revert has done what was asked. */
        if (!r->request->only && !r->request->confirmed && isatty(STDERR_FILENO) &&
            restoration_empties(&r->restoration))
                (void)cli_fail(r->cli, 0,
                               "%s had no files at that time, so this deletes all of them", shown);
        if (!r->request->listed)
                hazards_name_in_use(&r->restoration);
}

/* The mount through which the user has named the path may be another than the daemon's. */
static int review(const struct revert *r) {
        const struct session *s = r->session;

        if (s->read_only && !arg_given(&r->cli->args, "--dry-run"))
                return cli_tell(r->cli, read_only_problem(r->cli->args.words[0] ?: s->mountpoint));
        const int exit = revert_source_add(r->review, &r->restoration);
        return exit ?: cli_tell(r->cli, review_check(r->review, nullptr, 0));
}

int revert_check(struct revert *r) {
        int exit = review(r);

        if (exit == 0)
                exit = check_resumable(r);
        if (exit == 0)
                exit = check_whole_saves(r);
        if (exit == 0)
                note_losses(r);
        if (exit == 0)
                exit = revert_check_undoable(r);
        return exit;
}
