/* changes.c: `coterie changes`, the list of changes (grouping.h), newest first. */
#include "commands.h"
#include "list.h"
#include "recent.h"
#include "show.h"
#include "window.h"

#include "common/color.h"
#include "common/diff_queue.h"
#include "common/pager.h"

#define PATHS_SHOWN 10u /* of one change, on a terminal */

static void print_change(const struct recent *r, const struct user_change *c) {
        const struct session *s = r->listing.session;
        g_autofree char *author = recent_author_text(r, c->last);
        g_autoptr(GList) rows = list_change_rows(c);
        unsigned room = cli_terminal_width() > 0 ? PATHS_SHOWN : UINT_MAX;
        char time[TIME_TEXT];
        GList *l = rows;
        FILE *out = diff_queue_output();

        (void)fprintf(out, "%s%s%s  %s  %s", color_on(COLOR_YELLOW),
                      POSITION_WORD(c->last->version.at.pos), color_off(COLOR_YELLOW),
                      local_time_text(c->last->version.at.time.sec, time), author);
        if (c->processes > 1)
                (void)fprintf(out, " (%u processes)", c->processes);
        (void)fputc('\n', out);
        for (; l && room > 0; l = l->next, room--) {
                const struct row *row = l->data;
                g_autofree char *text = row_change_text(s, row);
                cleanup_free char *path = session_shown(s, row->path), *what = cli_shown(text);
                (void)fprintf(out, "    %s  %s\n", path, what);
        }
        if (l)
                (void)fprintf(out, "    and %u more\n", g_list_length(l));
}

static int print_list(struct cli *cli, const struct recent *r, bool begins_later) {
        const bool patches = arg_given(&cli->args, "-p");
        struct session *s = r->listing.session;
        int exit = 0;

        pager_begin(cli);
        if (r->changes->len == 0)
                (void)puts("No changes.");
        if (patches)
                diff_queue_begin(cli);
        for (guint i = 0; i < r->changes->len && exit <= CTL_FAILED && !pager_was_quit(); i++) {
                const struct user_change *c = r->changes->pdata[i];
                print_change(r, c);
                if (!patches)
                        continue;
                exit = show_change(s, c, c->last->version.at.pos, false) ?: exit;
                (void)fputc('\n', diff_queue_output());
                diff_queue_step();
        }
        if (patches)
                exit = diff_queue_end(exit);
        if (begins_later)
                list_print_begin(s);
        return exit;
}

/* One by one, since a single value for all of them would take too much memory. */
static int print_json(const struct recent *r, bool begins_later, bool incomplete) {
        json_auto_t *begin = list_begin_json(r->listing.session);

        (void)fputs("{\"begin\": ", stdout);
        (void)json_dumpf(begin, stdout, 0); /* main checks the stream */
        (void)printf(", \"begins_later\": %s, \"incomplete\": %s,\n \"changes\": [\n",
                     begins_later ? "true" : "false", incomplete ? "true" : "false");
        for (guint i = 0; i < r->changes->len; i++) {
                json_auto_t *change = list_change_json(r->changes->pdata[i]);
                (void)fputs(i > 0 ? "," : " ", stdout);
                cli_dump_json(change, stdout, 0);
        }
        (void)puts("]}");
        return 0;
}

/* The daemon gives a time before the history the position of its beginning. */
static bool is_before(struct history_mark asked, struct history_mark begin) {
        const int order = position_cmp(asked.pos, begin.pos);

        if (order != 0 || asked.time.sec == 0)
                return order < 0;
        return timestamp_cmp(asked.time, begin.time) < 0;
}

static bool has_row_after(const GArray *rows, struct position since) {
        for (guint i = 0; i < rows->len; i++)
                if (position_cmp(g_array_index(rows, struct row, i).version.at.pos, since) > 0)
                        return true;
        return false;
}

/* Whether the history lacks versions that the list would otherwise have. */
static bool is_incomplete(const struct recent *r, uint64_t count) {
        const struct history_span *span = &r->listing.session->span;
        const struct user_change *oldest =
                r->changes->len == count ? r->changes->pdata[count - 1] : nullptr;
        const struct position since = oldest ? oldest->before : r->since;

        return has_row_after(r->listing.pruned, since) ||
               has_row_after(r->listing.damaged, since) || position_cmp(r->lost, since) > 0 ||
               (span->n_gaps > 0 && position_cmp(span->gaps[span->n_gaps - 1].to.pos, since) > 0);
}

static int cli_changes(struct cli *cli) {
        SESSION(s, cli);
        char since[WHEN_TEXT];
        const uint64_t count = arg_number(&cli->args, "-n") ?: UINT_MAX;
        CLEANUP(recent_done)
        struct recent r = {.listing = listing_of(&s), .user = arg_text(&cli->args, "--user")};

        if (cli->json && arg_given(&cli->args, "-p"))
                return cli_usage(cli, "-p has no JSON form; give only one of -p and --json");
        int exit = session_when(cli, "--since", since);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit == 0 && since[0]) { /* the daemon finds the position */
                exit = window_fetch_newest(&r.listing, since, 1);
                r.since = s.from.pos;
        }
        const bool asks_earlier = !since[0] || is_before(s.from, s.span.begin);
        if (exit == 0)
                exit = recent_read(&r, (unsigned)MIN_OF(count, (uint64_t)UINT_MAX));
        if (exit != 0)
                return exit;
        const bool begins_later = asks_earlier && r.changes->len < count;
        const bool incomplete = is_incomplete(&r, count);
        exit = cli->json ? print_json(&r, begins_later, incomplete)
                         : print_list(cli, &r, begins_later);
        (void)fflush(stdout); /* main checks the stream */
        if (incomplete)
                (void)cli_fail(cli, 0,
                               "some versions are pruned or missing; see `coterie history`");
        list_changed_targets(&s, "", r.changes->len == 0);
        session_warn_if_behind(&s);
        return pager_end(cli, exit);
}

const struct cli_command command_changes = COMMAND(
        "changes", "[PATH]", cli_changes, "list what each command has changed, newest first",
        .help = "Lists the changes at or below PATH, or in the whole tree, each with its position, "
                "time, author, last program and paths. A change is what one typed command has "
                "done, whereas coterie history lists single versions. To take one back, give the "
                "same PATH and its position to coterie undo --change.",
        .examples = "coterie changes -n 10\n"
                    "coterie changes /etc/cluster.d/app -p --user root",
        .options = OPTIONS(
                OPTION("-n N", "list only the newest N changes", POSITIVE_COUNT),
                OPTION("-p", "also print each change as coterie diff does"),
                OPTION("--user NAME", "list only this user's changes, also those made with sudo"),
                OPTION_SINCE("list only changes that ended"), OPTION_NO_FOLLOW, OPTION_JSON));
