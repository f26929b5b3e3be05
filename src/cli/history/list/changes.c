/* changes.c: `coterie changes`, the list of changes (grouping.h), newest first. */
#include "change_messages.h"
#include "commands.h"
#include "history/exclusions.h"
#include "list.h"
#include "recent.h"
#include "show.h"
#include "window.h"

#include "common/color.h"
#include "common/diff_queue.h"
#include "common/pager.h"
#include "core/history_settings.h"

#define PATHS_SHOWN 10u /* of one change, on a terminal */

/* The rows of the change that --exclude leaves; *ret_hidden counts the others. */
static GList *shown_rows(const struct recent *r, const struct user_change *c,
                         unsigned *ret_hidden) {
        g_autoptr(GList) all = list_change_rows(c);
        GList *shown = nullptr;

        for (const GList *l = all; l; l = l->next)
                if (!recent_excludes(r, ((const struct row *)l->data)->path))
                        shown = g_list_prepend(shown, l->data);
        *ret_hidden = g_list_length(all) - g_list_length(shown);
        return g_list_reverse(shown);
}

static void print_change(const struct recent *r, const struct user_change *c, const char *message) {
        const struct session *s = r->listing.session;
        g_autofree char *author = recent_author_text(r, c->last);
        unsigned hidden = 0;
        g_autoptr(GList) rows = shown_rows(r, c, &hidden);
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
        change_messages_print(message, out);
        for (; l && room > 0; l = l->next, room--) {
                const struct row *row = l->data;
                g_autofree char *text = row_change_text(s, row);
                cleanup_free char *path = session_shown(s, row->path), *what = cli_shown(text);
                (void)fprintf(out, "    %s  %s\n", path, what);
        }
        if (l)
                (void)fprintf(out, "    and %u more\n", g_list_length(l));
        if (hidden > 0)
                (void)fprintf(out, "    and %u excluded\n", hidden);
}

static int print_list(struct cli *cli, const struct recent *r, GHashTable *messages,
                      bool begins_later) {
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
                print_change(r, c, g_hash_table_lookup(messages, c));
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

static json_t *change_json(const struct recent *r, const struct user_change *c,
                           const char *message) {
        unsigned hidden = 0;
        g_autoptr(GList) rows = shown_rows(r, c, &hidden);
        json_t *o = list_change_json(c, rows, message);

        if (r->exclude)
                (void)json_object_set_new(o, "excluded", json_integer(hidden));
        return o;
}

/* One by one, since a single value for all of them would take too much memory. */
static int print_json(const struct recent *r, GHashTable *messages, bool begins_later,
                      bool incomplete) {
        json_auto_t *begin = list_begin_json(r->listing.session);

        (void)fputs("{\"begin\": ", stdout);
        (void)json_dumpf(begin, stdout, 0); /* main checks the stream */
        (void)printf(", \"begins_later\": %s, \"incomplete\": %s,\n \"changes\": [\n",
                     begins_later ? "true" : "false", incomplete ? "true" : "false");
        for (guint i = 0; i < r->changes->len; i++) {
                const struct user_change *c = r->changes->pdata[i];
                json_auto_t *change = change_json(r, c, g_hash_table_lookup(messages, c));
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

static bool has_row_after(const struct recent *r, const GArray *rows, struct position since) {
        for (guint i = 0; i < rows->len; i++) {
                const struct row *row = &g_array_index(rows, struct row, i);
                if (position_cmp(row->version.at.pos, since) > 0 && !recent_excludes(r, row->path))
                        return true;
        }
        return false;
}

/* Whether the history lacks versions that the list would otherwise have. */
static bool is_incomplete(const struct recent *r, uint64_t count) {
        const struct history_span *span = &r->listing.session->span;
        const struct user_change *oldest =
                r->changes->len == count ? r->changes->pdata[count - 1] : nullptr;
        const struct position since = oldest ? oldest->before : r->since;

        return has_row_after(r, r->listing.pruned, since) ||
               has_row_after(r, r->listing.damaged, since) || position_cmp(r->lost, since) > 0 ||
               (span->n_gaps > 0 && position_cmp(span->gaps[span->n_gaps - 1].to.pos, since) > 0);
}

/* *ret is in the form of history_exclude, or stays NULL. g_free it. */
static int take_patterns(const struct cli *cli, char **ret) {
        g_autoptr(GString) all = g_string_new(nullptr);
        json_auto_t *status = nullptr;

        if (!arg_given(&cli->args, "--exclude"))
                return 0;
        for (size_t i = 0; i < arg_count(&cli->args, "--exclude"); i++) {
                const char *patterns = arg_nth(&cli->args, "--exclude", i);
                const char *fault = history_exclude_fault(patterns, strlen(patterns));
                if (cli_check_pattern(cli, patterns, PATTERN_LIST) != 0)
                        return CTL_USAGE;
                if (fault) {
                        cleanup_free char *shown = cli_shown(patterns);
                        return cli_fail(cli, CTL_USAGE, "--exclude %s: %s", shown, fault);
                }
                g_string_append_printf(all, "%s%s", i > 0 ? "," : "", patterns);
        }
        const int exit = cli_ask_json(cli, 1, (const char *const[]){"status"}, &status);
        if (exit == 0)
                *ret = exclusions_rooted(cli, status, all->str);
        return exit;
}

/* Leaves `ret` empty if --until sets no limit. The daemon would refuse a time that is still to
 * come, such as the end of this month. */
static int take_until(const struct cli *cli, char ret[WHEN_TEXT]) {
        struct when w;
        int exit = session_when(cli, "--until", ret);

        if (exit != 0 || !ret[0])
                return exit;
        exit = when_option(cli, "--until", &w);
        if (exit == 0 && w.kind == WHEN_TIME && !w.counted &&
            w.sec >= g_get_real_time() / G_USEC_PER_SEC)
                ret[0] = '\0';
        return exit;
}

/* The daemon finds the positions. *until must outlive `r`. */
static int find_period(struct recent *r, const char *since, const char *until_text,
                       struct position *until) {
        struct session *s = r->listing.session;
        int exit = 0;

        if (until_text[0]) {
                CLEANUP(listing_done) struct history_listing unused = listing_of(s);
                exit = listing_fetch_pruned(&unused, until_text);
                *until = s->from.pos;
                r->ended_by = until;
        }
        if (exit == 0 && since[0]) {
                exit = window_fetch_newest(&r->listing, since, 1);
                r->since = s->from.pos;
        }
        if (exit == 0 && r->ended_by && position_cmp(*until, r->since) < 0)
                return cli_usage(s->cli, "--until is earlier than --since; swap them");
        return exit;
}

static int cli_changes(struct cli *cli) {
        SESSION(s, cli);
        char since[WHEN_TEXT], until[WHEN_TEXT];
        g_autofree char *patterns = nullptr;
        struct position ended_by = {};
        const uint64_t count = arg_number(&cli->args, "-n") ?: UINT_MAX;
        CLEANUP(recent_done)
        struct recent r = {.listing = listing_of(&s), .user = arg_text(&cli->args, "--user")};

        if (cli->json && arg_given(&cli->args, "-p"))
                return cli_usage(cli, "-p has no JSON form; give only one of -p and --json");
        int exit = session_when(cli, "--since", since);
        if (exit == 0)
                exit = take_until(cli, until);
        if (exit == 0)
                exit = take_patterns(cli, &patterns);
        r.exclude = s.hidden = patterns;
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit == 0)
                exit = find_period(&r, since, until, &ended_by);
        const bool asks_earlier = !since[0] || is_before(s.from, s.span.begin);
        if (exit == 0)
                exit = recent_read(&r, (unsigned)MIN_OF(count, (uint64_t)UINT_MAX));
        if (exit != 0)
                return exit;
        g_autoptr(GHashTable) messages = change_messages_fetch(&r);
        const bool begins_later = asks_earlier && r.changes->len < count;
        const bool incomplete = is_incomplete(&r, count);
        exit = cli->json ? print_json(&r, messages, begins_later, incomplete)
                         : print_list(cli, &r, messages, begins_later);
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
                "time, author, last program, message and paths. A change is what one typed "
                "command has done, whereas coterie history lists single versions. To take one "
                "back, give the same PATH and its position to coterie undo --change.",
        .examples = "coterie changes -n 10\n"
                    "coterie changes /etc/cluster.d/app -p --user root\n"
                    "coterie changes --since 2026-11-01 --until 2026-12-01 --exclude '*_status'",
        .options = OPTIONS(
                OPTION("-n N", "list only the newest N changes", POSITIVE_COUNT),
                OPTION("-p", "also print each change as coterie diff does"),
                OPTION("--user NAME", "list only this user's changes, also those made with sudo"),
                OPTION_SINCE("list only changes that ended"),
                OPTION("--until WHEN", "list only changes that had ended by then", .ago = true),
                OPTION("--exclude PATTERN",
                       "leave out a name or a /path and all below it; may be repeated"),
                OPTION_NO_FOLLOW, OPTION_JSON));
