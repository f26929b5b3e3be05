/* undo.c: `coterie undo`, a revert of only the paths of one change, to just before it. */
#include "answer.h"
#include "caveats.h"
#include "commands.h"
#include "confirm.h"
#include "doubts.h"
#include "history/grouper.h"
#include "history/list/change_messages.h"
#include "history/list/list.h"
#include "history/list/recent.h"
#include "history/list/show.h"
#include "history/revert/range.h"
#include "history/revert/revert.h"
#include "menu.h"
#include "obstacles.h"
#include "remade.h"
#include "script.h"
#include "selection.h"

#include "common/consent.h"
#include "mounted/mounted.h"
#include "txn/message.h"
#include "txn/submit.h"

#include <sys/stat.h>
#include <unistd.h>

#define ADJOINING_SHOWN 10u
#define THIS_CHANGE     "this change"

static int refuse_no_change(const struct recent *r, const char *choice) {
        const struct session *s = r->listing.session;
        cleanup_free char *shown = session_shown(s, s->path);
        char mark[MARK_TEXT];

        list_changed_targets(s, "", true);
        if (caveats_is_chosen(r))
                return cli_fail(s->cli, CTL_FAILED,
                                "%s has no change %s %s; nothing was changed; `coterie changes` "
                                "with this path lists the positions",
                                shown, choice ? "at" : "by", choice ?: r->user);
        return cli_fail(s->cli, CTL_FAILED,
                        "nothing to undo: this node's history, which begins at %s, has no change "
                        "to %s%s",
                        mark_text(s->span.begin, mark), shown,
                        r->listing.pruned->len > 0 ? " that is not pruned or forgotten" : "");
}

/* The change as the only part of an undo (parts.h). Unref the array. */
static GPtrArray *only_part(struct user_change *c) {
        GPtrArray *parts = g_ptr_array_new();

        g_ptr_array_add(parts, c);
        return parts;
}

/* The newest row that somebody else has made to a path of the change while it lasted, or NULL. */
static const struct row *last_obstacle(const struct recent *r, struct user_change *c) {
        g_autoptr(GPtrArray) parts = only_part(c);
        g_autoptr(GPtrArray) rows = obstacles_find(r, parts, OBSTACLES_ANY_MEANWHILE);

        return rows->len > 0 ? rows->pdata[rows->len - 1] : NULL;
}

static int refuse_entangled(const struct recent *r, struct user_change *c) {
        const struct session *s = r->listing.session;
        const struct row *row = last_obstacle(r, c);

        if (!row)
                return 0;
        cleanup_free char *shown = session_shown(s, row->path);
        g_autofree char *author = recent_author_text(r, row);
        g_autofree char *line = session_revert_line(s, c->before);
        return cli_fail(s->cli, CTL_FAILED,
                        "this change cannot be undone alone, because %s was also changed "
                        "by %s since it began; nothing was changed; to undo all that came "
                        "after its beginning: %s",
                        shown, author, line);
}

static int refuse_changed_since(struct session *s, const struct user_change *c,
                                struct position undone) {
        g_autofree char *path = NULL;
        int exit = range_changed_since(s, c, undone, &path);

        if (!path)
                return exit;
        cleanup_free char *shown = session_shown(s, path);
        g_autofree char *line = session_revert_line(s, c->before);
        return cli_fail(s->cli, CTL_FAILED,
                        "this change cannot be undone alone, because %s has changed since; nothing "
                        "was changed; undo the later changes first, or all that came after its "
                        "beginning: %s",
                        shown, line);
}

/* A path for which the undo of all these changes would be refused, or NULL; g_free it. */
static char *find_obstacle(const struct recent *r, const GPtrArray *adjoining) {
        CLEANUP(change_union_done) struct user_change all = change_union(adjoining);
        const struct user_change *newest = adjoining->pdata[0];
        const char *above = NULL;

        const struct row *row = last_obstacle(r, &all);
        char *path = g_strdup(row ? row->path : caveats_find_beside(r, &all, &above));
        if (!path && caveats_is_chosen(r)) /* refuse_changed_since meets the same errors */
                (void)range_changed_since(r->listing.session, &all, newest->before, &path);
        return path;
}

static char *range_text(const struct user_change *oldest, const struct user_change *newest) {
        return g_strconcat(POSITION_WORD(oldest->last->version.at.pos), "..",
                           POSITION_WORD(newest->last->version.at.pos), NULL);
}

static void print_adjoining(const struct recent *r, const GPtrArray *adjoining, const char *path,
                            FILE *out) {
        const struct cli *cli = r->listing.session->cli;
        const struct user_change *oldest = adjoining->pdata[adjoining->len - 1];

        (void)fputs(
                oldest->absorbed_by
                        ? "Together with:\n"
                        : "It may be the end of a larger change. These came just before, and are not undone:\n",
                out);
        for (guint i = 1; i < adjoining->len && i <= ADJOINING_SHOWN; i++) {
                const struct user_change *c = adjoining->pdata[i];
                g_autofree char *text = recent_change_text(r, c),
                                *author = recent_author_text(r, c->last);
                (void)fprintf(out, "  %s, by %s\n", text, author);
        }
        if (adjoining->len - 1 > ADJOINING_SHOWN)
                (void)fprintf(out, "  and %u more\n", adjoining->len - 1 - ADJOINING_SHOWN);
        if (oldest->absorbed_by)
                return;
        g_autofree char *obstacle = find_obstacle(r, adjoining);
        if (obstacle) {
                cleanup_free char *shown = session_shown(r->listing.session, obstacle);
                (void)fprintf(out,
                              "They cannot be undone together without losing other work on %s.\n",
                              shown);
                return;
        }
        g_autofree char *range = range_text(oldest, adjoining->pdata[0]);
        g_autofree char *line =
                cli_command_line(cli, "undo", path, "--change", range,
                                 arg_given(&cli->args, "--no-follow") ? "--no-follow" : NULL, NULL);
        (void)fprintf(out, "To undo all %u: %s%s\n", adjoining->len, line,
                      arg_given(&cli->args, "--yes") ? " --yes" : "");
}

/* Whether another change was still under way when this one began. */
static bool overlaps_another(const struct recent *r, const struct user_change *c) {
        const GPtrArray *all = r->grouping.changes;
        const struct user_change *previous = all->len > 1 ? all->pdata[all->len - 2] : c;

        return previous != c && position_cmp(previous->last->version.at.pos, c->before) > 0;
}

static void describe(const struct recent *r, struct user_change *c, const GPtrArray *adjoining,
                     bool has_menu) {
        const struct cli *cli = r->listing.session->cli;
        FILE *out = cli->json ? stderr : stdout;
        g_autofree char *text = recent_change_text(r, c), *author = recent_author_text(r, c->last);
        g_autofree char *whole = g_strconcat(r->listing.session->mountpoint, r->path, NULL);
        g_autofree char *list = cli_command_line(cli, "changes", whole, NULL);
        const struct row *newest = r->rows->pdata[r->rows->len - 1];

        (void)fprintf(out, "%s: %s\nMade by %s", caveats_is_chosen(r) ? "Change" : "Last change",
                      text, author);
        if (c->processes > 1)
                (void)fprintf(out, " (%u processes)", c->processes);
        (void)fputs(".\n", out);
        caveats_print_unseen(c, out);
        if (!caveats_is_chosen(r) && row_changes_nothing(newest) &&
            position_cmp(newest->version.at.pos, c->last->version.at.pos) > 0)
                (void)fputs("Later saves have changed nothing.\n", out);
        caveats_print_pruned(r, c, out);
        if (has_menu || r->own_job) /* it shows the other changes, or the job has none */
                return;
        if (!caveats_is_chosen(r) && overlaps_another(r, c))
                (void)fprintf(out,
                              "Other changes were made meanwhile, and are not undone; see: %s\n",
                              list);
        if (adjoining->len > 1)
                print_adjoining(r, adjoining, whole, out);
        else if (change_may_be_part(&r->grouping, c))
                (void)fprintf(out,
                              "It may be the end of a larger change, whose rest is not undone; "
                              "for earlier ones: %s\n",
                              list);
}

/* The symlinks in a directory are only named. */
static int refuse_link(const struct session *s, struct position last) {
        if (arg_given(&s->cli->args, "--no-follow") ||
            !list_changed_targets(s, POSITION_WORD(last), last.seq != s->span.end.pos.seq) ||
            !S_ISLNK(mounted_type(s->root, s->path)))
                return 0;
        return cli_fail(s->cli, CTL_USAGE,
                        "nothing was changed; to undo the last change of the symlink itself, add "
                        "--no-follow");
}

/* It comes first, so that the warnings stay on the screen with the question. */
static void show_content(struct session *s, const struct revert_request *request) {
        if (!request->confirmed && !s->cli->json && isatty(STDOUT_FILENO))
                (void)show_change(s, request->only, request->to, true); /* the revert fails too */
}

/* Asks again after an unclear yes, but not after a wrong number: whoever has typed ahead the `y`
 * for the second question would then undo change 1. `offers_yes`: that can be undone alone. */
static enum answer ask_for_numbers(const struct cli *cli, unsigned count, bool offers_yes,
                                   bool *ret_chosen) {
        const char *examples = count > 2 ? "2, 1-3 or 1,3" : "2 or 1-2";
        g_autofree char *prompt = NULL;

        if (offers_yes)
                prompt = g_strdup_printf(
                        "Undo change 1? For others, type numbers such as %s. [y/N] ", examples);
        else
                prompt = g_strdup_printf(
                        "Change 1 cannot be undone alone. Type numbers such as %s, or n: ",
                        examples);
        for (;;) {
                g_autofree char *typed = cli_read_answer(prompt);
                const enum answer answer = answer_parse(typed, count, ret_chosen);
                if (answer == ANSWER_UNCLEAR || answer == ANSWER_INVALID ||
                    (answer == ANSWER_YES && !offers_yes))
                        (void)cli_fail(cli, 0,
                                       "%sthe answer must be %snumbers from 1 to %u, such as %s",
                                       answer == ANSWER_UNCLEAR ? "" : "nothing was changed; ",
                                       offers_yes ? "y, n, or " : "", count, examples);
                if (answer != ANSWER_UNCLEAR)
                        return answer;
        }
}

/* `refusal`: the exit status with which the last change was refused, or 0. Other changes, or the
 * last together with others, may still be possible then. */
static int ask_with_menu(struct session *s, struct revert_request request, struct menu *menu,
                         int refusal) {
        cleanup_free bool *chosen = xcalloc(menu_count(menu) + 1, sizeof(*chosen));

        if (refusal == 0) {
                confirm_print_heading(s->cli, THIS_CHANGE);
                if (confirm_list_paths(s, request, NULL, &refusal))
                        refusal = 0; /* --partial accepts what is missing */
        }
        if (refusal != 0 && refusal != CTL_FAILED)
                return refusal;
        menu_print(menu);
        const enum answer answer = ask_for_numbers(s->cli, menu_count(menu), refusal == 0, chosen);
        if (answer == ANSWER_NUMBERS)
                return selection_undo(menu, chosen, &request);
        if (answer == ANSWER_NO)
                return cli_fail(s->cli, CTL_FAILED, "canceled; nothing was changed");
        if (answer == ANSWER_INVALID || refusal != 0)
                return CTL_FAILED;
        return confirm_revert_as_listed(s, request);
}

static int undo_range(struct session *s, struct revert_request request) {
        const struct cli *cli = s->cli;
        const char *from = arg_text(&cli->args, "--from"), *to = arg_text(&cli->args, "--to");
        g_autoptr(GHashTable) paths = NULL;

        if (!from || !to)
                return cli_usage(cli, "give both --from and --to, or use coterie revert");
        if (position_parse(from, &request.from) < 0 || position_parse(to, &request.to) < 0 ||
            position_cmp(request.from, request.to) >= 0)
                return cli_usage(cli,
                                 "--from takes a position such as 3.1042, and --to a later one");
        int exit = request.dry_run ? 0 : submit_catch_up(cli);
        if (exit == 0)
                exit = session_open(s, cli->args.words[0]);
        if (exit == 0)
                exit = range_read(s, from, to, &paths);
        if (exit != 0)
                return exit;
        request.when = from;
        request.only = &(struct user_change){.paths = paths, .before = request.from};
        request.seen = s->span.end.pos;
        show_content(s, &request);
        return confirm_and_revert(s, request, THIS_CHANGE);
}

static bool is_change_id(const char *choice) {
        return g_str_has_suffix(choice, CHANGE_ID_SUFFIX);
}

/* POSITION, a change ID, or FIRST..LAST. */
static bool parse_choice(const char *text, struct position *first, struct position *last) {
        if (is_change_id(text)) {
                g_autofree char *position =
                        g_strndup(text, strlen(text) - strlen(CHANGE_ID_SUFFIX));
                return position_parse(position, last) >= 0;
        }
        const char *dots = strstr(text, "..");
        g_autofree char *head = dots ? g_strndup(text, (size_t)(dots - text)) : NULL;

        return position_parse(dots ? dots + 2 : text, last) >= 0 &&
               (!head || (position_parse(head, first) >= 0 && first->seq != 0 &&
                          position_cmp(*first, *last) <= 0));
}

/* Makes one change of those back to `first`, and drops the rest. False: none has that position. */
static bool absorb_back_to(GPtrArray *adjoining, struct position first) {
        for (guint i = 0; i < adjoining->len; i++) {
                struct user_change *c = adjoining->pdata[i];
                if (i > 0)
                        change_absorb(adjoining->pdata[0], c);
                if (position_cmp(c->last->version.at.pos, first) == 0) {
                        g_ptr_array_set_size(adjoining, (gint)i + 1);
                        return true;
                }
        }
        return false;
}

static bool is_interactive(const struct cli *cli, const struct revert_request *request) {
        return !request->confirmed && consent_can_ask(cli) && isatty(STDOUT_FILENO);
}

/* Leaves *ret alone if nobody is asked, if --change has answered, or if the change is the only one.
 */
static int open_menu(const struct recent *r, const struct revert_request *request,
                     struct menu **ret) {
        CLEANUP(menu_freep) struct menu *menu = NULL;

        if (request->dry_run || r->at || !is_interactive(r->listing.session->cli, request))
                return 0;
        const int exit = menu_read(r, request->seen, &menu);
        if (exit == 0 && menu_count(menu) > 1)
                *ret = steal_pointer(&menu);
        return exit;
}

/* For a change that is not from the list. `undone`: as for range_changed_since. */
static int judge_alone(const struct recent *r, struct user_change *c, struct position undone) {
        int exit = caveats_is_chosen(r) ? refuse_changed_since(r->listing.session, c, undone) : 0;

        if (exit == 0)
                exit = refuse_entangled(r, c);
        if (exit == 0)
                exit = caveats_refuse_wider(r, c);
        return exit;
}

static json_t *undone_json(const struct recent *r, const struct user_change *c) {
        g_autoptr(GList) rows = list_change_rows(c);
        g_autoptr(GHashTable) messages = change_messages_fetch(r);

        return list_change_json(c, rows, g_hash_table_lookup(messages, c));
}

static int undo_change(struct recent *r, const char *choice, struct position first,
                       struct revert_request request) {
        struct session *s = r->listing.session;
        struct user_change *c = r->changes->pdata[0];
        g_autoptr(GPtrArray) adjoining = change_adjoining(&r->grouping, c, r->adjoining_ns);
        /* The undo that has printed FIRST..LAST may have taken LAST back already. */
        const struct position undone = c->before;
        CLEANUP(menu_freep) struct menu *menu = NULL;

        int exit = caveats_refuse_offline(r, c);
        if (exit != 0)
                return exit;
        if (first.seq != 0 && !absorb_back_to(adjoining, first))
                return cli_fail(s->cli, CTL_FAILED,
                                "%s are not adjoining changes of one user; nothing was changed; "
                                "undo them one by one, or use --from and --to",
                                choice);
        g_autofree char *doubt = NULL;
        if (request.confirmed && !request.dry_run && !choice && !r->own_job)
                doubt = doubts_find(r, c, adjoining);
        if (doubt && consent_can_ask(s->cli)) {
                (void)cli_fail(s->cli, 0, "%s", doubt); /* returns 0 */
                request.confirmed = false;
        }
        request.only = c;
        request.when = POSITION_WORD(c->before);
        request.seen = s->span.end.pos;
        request.to = c->last->version.at.pos;
        exit = r->at || r->user ? 0 : refuse_link(s, request.to);
        if (exit == 0)
                exit = open_menu(r, &request, &menu);
        if (exit != 0)
                return exit;
        if (request.report)
                (void)json_object_set_new(request.report, "undone", undone_json(r, c));
        (void)recent_widen(r, c); /* only the change's paths are reverted in any case */
        show_content(s, &request);
        describe(r, c, adjoining, menu != NULL);
        request.from = recent_beginning(r, c);
        g_autoptr(GPtrArray) parts = only_part(c);
        if (is_interactive(s->cli, &request)) { /* for a script, the change stays refused */
                g_autofree char *notes = remade_leave_out(r, parts);
                (void)fputs(notes, stdout);
                request.remade = notes[0] != '\0';
        }
        (void)fflush(stdout); /* main checks the stream */
        if (menu) {
                exit = selection_judge(menu, r, parts);
                caveats_add_missing(r, c);
                return ask_with_menu(s, request, menu, exit);
        }
        caveats_add_missing(r, c);
        exit = judge_alone(r, c, undone);
        if (exit != 0)
                return exit;
        if (doubt && request.confirmed)
                return consent_refuse(s->cli, doubt, "--change", POSITION_WORD(request.to), NULL);
        return confirm_and_revert(s, request, THIS_CHANGE);
}

/* `changes` lists where a job's change ends, so that position means all of it. An earlier position
 * of apply or put means that command alone, and so does its change ID. */
static int read_named(struct recent *r, bool is_id) {
        const int exit = recent_read(r, 1);

        for (guint i = 0; exit == 0 && r->changes->len > 0 && i < r->rows->len; i++) {
                const struct user_change *c = r->changes->pdata[0];
                const struct row named = *(const struct row *)r->rows->pdata[i];
                if (position_cmp(named.version.at.pos, *r->at) != 0 || !row_is_by_us(&named) ||
                    (!is_id && same_process(&named, c->last)))
                        continue;
                r->apart = &named;
                const int again = recent_read(r, 1);
                r->apart = nullptr;
                return again;
        }
        return exit;
}

/* `choice`: as --change takes it, or NULL for the last change. */
static int undo_choice(const struct cli *cli, const char *choice, struct revert_request request) {
        SESSION(s, cli);
        struct position first = {0}, last = {0};
        CLEANUP(recent_done) struct recent r = {.listing = listing_of(&s)};

        if (choice && !parse_choice(choice, &first, &last))
                return cli_usage(cli,
                                 "--change takes a position such as 3.1042, or 3.1030..3.1042, or "
                                 "the change ID that apply or put has printed");
        r.at = choice ? &last : NULL;
        r.user = arg_text(&cli->args, "--user");
        r.whole_jobs = request.confirmed && !choice;
        const bool means_own = r.whole_jobs && !r.user && script_is_caller();
        /* A script may run the command after "To undo all", so that keeps to the short pause. */
        r.adjoining_ns = first.seq != 0 ? LONG_PAUSE_NS : STEP_PAUSE_NS;
        int exit = request.dry_run ? 0 : submit_catch_up(cli);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit != 0)
                return exit;
        if (means_own)
                exit = script_read_change(&r);
        else if (choice && first.seq == 0)
                exit = read_named(&r, is_change_id(choice));
        else
                exit = recent_read(&r, 1);
        if (exit != 0)
                return exit;
        if (r.changes->len == 0)
                return refuse_no_change(&r, choice);
        return undo_change(&r, choice, first, request);
}

static int cli_undo(struct cli *cli) {
        SESSION(s, cli);
        const char *choice = arg_text(&cli->args, "--change");
        const bool range = arg_given(&cli->args, "--from") || arg_given(&cli->args, "--to");
        json_auto_t *report = cli->json ? json_object() : NULL;
        const struct revert_request request = {.report = report,
                                               .dry_run = arg_given(&cli->args, "--dry-run"),
                                               .partial = arg_given(&cli->args, "--partial"),
                                               .confirmed = arg_given(&cli->args, "--yes")};

        if (cli->json && !request.dry_run && !request.confirmed)
                return cli_usage(cli, "--json needs --yes or --dry-run");
        if (range && (choice || arg_given(&cli->args, "--user")))
                return cli_usage(cli, "give either --from and --to, or --change or --user");
        return range ? undo_range(&s, request) : undo_choice(cli, choice, request);
}

const struct cli_command command_undo = COMMAND(
        "undo", "PATH", cli_undo, "take back the last change of a file or directory",
        .help = "A change is what one typed command, such as a script or git pull, has done at or "
                "below PATH until it paused. Shows the last change, whoever made it, and asks. On "
                "a terminal it also numbers the recent changes, with one line for those that "
                "repeat; answer 2, 1-3 or 1,3 to see what undoing those would change, and then "
                "confirm. An undo is a change too, so a second one takes it back; coterie changes "
                "lists earlier ones. In a script, --yes takes back all that the script's own "
                "process group has done at or below PATH. If that is nothing, or several changes "
                "with pauses between them, it changes nothing and exits with 1. For any other "
                "change, a script gives --change, for example with the change ID that apply or put "
                "has printed.",
        .examples = "coterie undo /etc/cluster.d/app/app.conf\n"
                    "coterie undo /etc/cluster.d/app --user alice",
        .options = OPTIONS(
                OPTION_YES(
                        "do not ask if the change is your own, or is named; required without a terminal"),
                OPTION("--dry-run", "only show the change and list what would change"),
                OPTION("--change POSITION",
                       "undo the change with this position or ID; FIRST..LAST undoes adjoining changes of one user"),
                OPTION("--user NAME", "undo this user's last change, also one made with sudo"),
                OPTION("--from POSITION", "instead of the last change, undo what came after this"),
                OPTION("--to POSITION", "with --from: the end of what is undone"),
                OPTION("--partial",
                       "if versions are missing, restore the rest; the exit status is still 1"),
                OPTION("--force", "go on even if the history cannot keep what the undo replaces"),
                OPTION_MESSAGE, OPTION_EXPOSE, OPTION_NO_FOLLOW, OPTION_JSON));
