/* undo.c: `coterie undo`, a revert of only the paths of the last change, to just before it. */
#include "commands.h"
#include "list.h"
#include "range.h"
#include "recent.h"
#include "revert.h"

#include "txn/submit.h"

#include <unistd.h>

static int refuse_no_change(const struct recent *r) {
        const struct session *s = r->listing.session;
        cleanup_free char *shown = session_shown(s, s->path);
        char mark[MARK_TEXT];

        list_changed_targets(s, "", true);
        return cli_fail(s->cli, CTL_FAILED,
                        "nothing to undo: this node's history, which begins at %s, has no change "
                        "to %s%s",
                        mark_text(s->span.begin, mark), shown,
                        r->listing.pruned->len > 0 ? " that is not pruned or forgotten" : "");
}

/* One position for all paths would take back what somebody else did to one of them meanwhile. */
static int refuse_entangled(const struct recent *r, const struct user_change *c) {
        const struct session *s = r->listing.session;

        for (guint i = r->rows->len; i-- > 0;) {
                const struct row *row = r->rows->pdata[i];
                const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, row);
                if (position_cmp(row->version.at.pos, c->before) <= 0)
                        break;
                if (!owner || owner == c || !change_concerns(c, row->path))
                        continue;
                cleanup_free char *shown = session_shown(s, row->path);
                g_autofree char *author = recent_author_text(r, row);
                g_autofree char *line = session_revert_line(s, c->before);
                return cli_fail(s->cli, CTL_FAILED,
                                "this change cannot be undone alone, because %s was also changed "
                                "by %s since it began; nothing was changed; to undo all that came "
                                "after its beginning: %s",
                                shown, author, line);
        }
        return 0;
}

/* A version that is gone may be part of the change, or later than it. With its path among those of
 * the change, the revert finds it missing. */
static void add_missing(const struct recent *r, struct user_change *c, GArray *missing) {
        g_autoptr(GHashTable) listed = g_hash_table_new(g_str_hash, g_str_equal);

        for (guint i = 0; missing == r->listing.pruned && i < r->rows->len; i++)
                g_hash_table_add(listed, (char *)((struct row *)r->rows->pdata[i])->path);
        for (guint i = 0; i < missing->len; i++) {
                struct row *row = &g_array_index(missing, struct row, i);
                if (position_cmp(row->version.at.pos, c->before) > 0 && !row->only_content &&
                    history_path_within(row->path, r->path) &&
                    !g_hash_table_contains(listed, row->path) &&
                    !g_hash_table_contains(c->paths, row->path))
                        g_hash_table_insert(c->paths, (char *)row->path, row);
        }
}

/* Whether the last version before the change is gone, and so may have been part of it. */
static bool follows_pruned(const struct recent *r, const struct user_change *c) {
        const struct position previous = recent_previous(r, c);

        for (guint i = 0; i < r->listing.pruned->len; i++) {
                const struct row *row = &g_array_index(r->listing.pruned, struct row, i);
                if (position_cmp(row->version.at.pos, previous) > 0 &&
                    position_cmp(row->version.at.pos, c->before) <= 0 &&
                    history_path_within(row->path, r->path) &&
                    !g_hash_table_contains(c->paths, row->path))
                        return true;
        }
        return false;
}

static void describe(const struct recent *r, const struct user_change *c) {
        const struct cli *cli = r->listing.session->cli;
        FILE *out = cli->json ? stderr : stdout;
        g_autofree char *text = recent_change_text(r, c), *author = recent_author_text(r, c->last);
        g_autofree char *whole = g_strconcat(r->listing.session->mountpoint, r->path, NULL);
        g_autofree char *list = cli_command_line(cli, "revert", whole, NULL);
        const struct row *newest = r->rows->pdata[r->rows->len - 1];

        (void)fprintf(out, "Last change: %s\nMade by %s", text, author);
        if (c->processes > 1)
                (void)fprintf(out, " (%u processes)", c->processes);
        (void)fputs(".\n", out);
        if (c->last->version.caller.pid == 0)
                (void)fputs("The daemon could not see the process, so commands that followed each "
                            "other within a second may count as one.\n",
                            out);
        if (row_changes_nothing(newest) &&
            position_cmp(newest->version.at.pos, c->last->version.at.pos) > 0)
                (void)fputs("Later saves have changed nothing.\n", out);
        if (follows_pruned(r, c))
                (void)fputs(
                        "The version before it was pruned or forgotten. If that was part of this "
                        "change, it is not undone.\n",
                        out);
        if (change_may_be_part(&r->grouping, c))
                (void)fprintf(out,
                              "It may be the end of a larger change, whose rest is not undone; "
                              "for earlier ones: %s\n",
                              list);
        (void)fflush(out); /* main checks the stream */
}

static int refuse_link(const struct session *s, const char *since) {
        if (arg_given(&s->cli->args, "--no-follow") || !list_changed_targets(s, since, false))
                return 0;
        return cli_fail(s->cli, CTL_USAGE,
                        "nothing was changed; to undo the last change of the symlink itself, add "
                        "--no-follow");
}

static int ask_and_revert(struct session *s, struct revert_request request) {
        const struct cli *cli = s->cli;

        if (request.dry_run || request.confirmed)
                return revert_run(s, &request);
        request.dry_run = true;
        int exit = revert_run(s, &request);
        if (exit != 0 && !(request.partial && exit == CTL_FAILED))
                return exit;
        if (!isatty(STDIN_FILENO))
                return cli_fail(cli, CTL_USAGE,
                                "nothing was changed; without a terminal, give --yes to undo this");
        if (!cli_confirm("Undo this change?"))
                return cli_fail(cli, CTL_FAILED, "canceled; nothing was changed");
        request.dry_run = false;
        request.confirmed = request.listed = true;
        return submit_catch_up(cli) ?: revert_run(s, &request);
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
        exit = exit ?: session_open(s, cli->args.words[0]) ?: range_read(s, from, to, &paths);
        if (exit != 0)
                return exit;
        request.when = from;
        request.only = &(struct user_change){.paths = paths, .before = request.from};
        request.seen = s->span.end.pos;
        return ask_and_revert(s, request);
}

static int cli_undo(struct cli *cli) {
        SESSION(s, cli);
        CLEANUP(recent_done) struct recent r = {.listing = listing_of(&s)};
        char before[POSITION_TEXT], last[POSITION_TEXT];
        struct revert_request request = {.when = before,
                                         .dry_run = arg_given(&cli->args, "--dry-run"),
                                         .partial = arg_given(&cli->args, "--partial"),
                                         .confirmed = arg_given(&cli->args, "--yes")};

        if (cli->json && !request.dry_run && !request.confirmed)
                return cli_usage(cli, "--json needs --yes or --dry-run");
        if (arg_given(&cli->args, "--from") || arg_given(&cli->args, "--to"))
                return undo_range(&s, request);
        int exit = request.dry_run ? 0 : submit_catch_up(cli);
        exit = exit ?: session_open(&s, cli->args.words[0]) ?: recent_read(&r, 1);
        if (exit != 0 || r.changes->len == 0)
                return exit != 0 ? exit : refuse_no_change(&r);

        struct user_change *c = r.changes->pdata[0];
        request.only = c;
        request.seen = s.span.end.pos;
        position_text(c->before, before);
        position_text(c->last->version.at.pos, last);
        if (c->last->version.what & VERSION_CAUGHT_UP)
                return cli_fail(cli, CTL_FAILED,
                                "this node was offline during the last change, and knows only the "
                                "result of all that it missed; run this on another node");
        if ((exit = refuse_link(&s, last)) != 0)
                return exit;
        describe(&r, c);
        (void)recent_widen(&r, c); /* only the change's paths are reverted in any case */
        request.from = recent_beginning(&r, c);
        request.to = c->last->version.at.pos;
        add_missing(&r, c, r.listing.pruned);
        add_missing(&r, c, r.listing.damaged);
        return refuse_entangled(&r, c) ?: ask_and_revert(&s, request);
}

const struct cli_command command_undo = COMMAND(
        "undo", "PATH", cli_undo, "take back the last change of a file or directory",
        .help = "A change is one save, one transaction, or all that one command such as rm -r, "
                "rsync or git pull has done at or below PATH. Shows who made it and what would "
                "change, asks, and then reverts the paths of that change. What others have changed "
                "beside them stays. An undo is a change too, so a second one takes it back; to go "
                "further back, use coterie revert.",
        .examples = "coterie undo /etc/cluster.d/app/app.conf\n"
                    "coterie undo /etc/cluster.d/app --yes",
        .options = OPTIONS(
                OPTION("--yes", "do not ask; required without a terminal"),
                OPTION("--dry-run", "only show the change and list what would change"),
                OPTION("--from POSITION", "instead of the last change, undo what came after this"),
                OPTION("--to POSITION", "with --from: the end of what is undone"),
                OPTION("--partial",
                       "if versions are missing, restore the rest; the exit status is still 1"),
                OPTION_NO_FOLLOW, OPTION_JSON));
