/* list.c: `coterie history`. */
#include "list.h"
#include "commands.h"
#include "forget.h"
#include "history/listing.h"
#include "window.h"

#include "base/text.h"
#include "common/nodes.h"
#include "common/pager.h"
#include "mounted/mounted.h"

#include <dirent.h>
#include <sys/stat.h>

#define PRUNED_SHOWN 5u
#define PATH_COLUMN  5u

/* --- as a table */

/* Returns the time of day in `time`, after a row with the date and the zone if those are new. */
static const char *add_day(struct table *t, char time[TIME_TEXT], char day[TIME_TEXT]) {
        const char *date = strsep(&time, " "), *clock = strsep(&time, " "), *zone = time ?: "";
        g_autofree char *now = g_strconcat(date, zone, NULL);

        if (strcmp(now, day) != 0)
                table_row(t, (const char *const[]){date, zone, "", "", "", "", ""});
        (void)g_strlcpy(day, now, TIME_TEXT);
        return clock ?: "";
}

/* With `day`, which is that of the row above, the row is short enough for a terminal. */
static void add_row(const struct session *s, struct table *t, const struct row *row, char *day) {
        const struct history_version *v = &row->version;
        const bool anonymous = (v->what & VERSION_CAUGHT_UP) != 0;
        char time[TIME_TEXT] = "?", user[AUTHOR_TEXT];
        g_autofree char *program = g_strndup(v->caller.program, LIMIT_PROGRAM);
        g_autofree char *path = g_strconcat(s->mountpoint, row->path[1] ? row->path : "", NULL);
        g_autofree char *change = row_change_text(s, row);

        size_t above = 0; /* the length of the directory that holds the session's path */
        if (day && row->path[1] && history_path_within(row->path, s->path))
                above = strlen(s->mountpoint) + (size_t)(strrchr(s->path, '/') + 1 - s->path);
        (void)local_time_text(v->at.time.sec, time);
        table_row(t,
                  (const char *const[]){
                          POSITION_WORD(v->at.pos), day ? add_day(t, time, day) : time,
                          anonymous ? "-" : node_listed(s->cli, v->node),
                          anonymous ? "-" : author_text(v->caller.uid, v->caller.facts.login, user),
                          program[0] ? program : "-", path + above, change});
}

static bool gap_is_listed(const struct session *s, const struct history_gap *g) {
        return position_cmp(g->to.pos, s->from.pos) > 0;
}

void list_print_begin(const struct session *s) {
        char mark[MARK_TEXT];

        (void)printf("This node's history begins at %s.\n", mark_text(s->span.begin, mark));
}

static void print_notes(const struct history_listing *l) {
        const struct session *s = l->session;
        char mark[MARK_TEXT];

        if (position_cmp(s->from.pos, s->span.begin.pos) <= 0)
                list_print_begin(s);
        for (size_t i = 0; i < s->span.n_gaps; i++) {
                const struct history_gap *g = &s->span.gaps[i];
                g_autofree char *away = session_away_text(g);
                if (gap_is_listed(s, g) && g->patterns[0])
                        (void)printf("Not recorded until %s: %s.\n", mark_text(g->to, mark),
                                     g->patterns);
                else if (gap_is_listed(s, g))
                        (void)printf("Gap: %s; other nodes may have the individual changes.\n",
                                     away);
        }
        if (s->exclude[0])
                (void)printf("Not recorded: %s.\n", s->exclude);
        for (guint i = 0; i < MIN_OF(l->pruned->len, PRUNED_SHOWN); i++) {
                const struct row *row = &g_array_index(l->pruned, struct row, i);
                cleanup_free char *shown = session_shown(s, row->path);
                (void)printf("Versions of %s up to %s were pruned or forgotten.\n", shown,
                             mark_text(row->version.at, mark));
        }
        if (l->pruned->len > PRUNED_SHOWN)
                (void)printf("Versions of %u more paths were pruned; --json lists them.\n",
                             l->pruned->len - PRUNED_SHOWN);
}

static void print_damage(const struct history_listing *l) {
        g_autofree char *lost = session_lost_text(l->session);
        char mark[MARK_TEXT];

        for (guint i = 0; i < l->damaged->len; i++) {
                const struct row *row = &g_array_index(l->damaged, struct row, i);
                cleanup_free char *shown = session_shown(l->session, row->path);
                (void)printf(row->only_content ? "The content of %s before %s is damaged.\n"
                                               : "A version of %s up to %s is damaged.\n",
                             shown, mark_text(row->version.at, mark));
        }
        if (lost)
                (void)printf("Incomplete: %s.\n", lost);
}

static void print_table(const struct history_listing *l) {
        struct table *t = table_new(7);
        const bool on_terminal = cli_terminal_width() > 0;
        char day[TIME_TEXT] = "";

        table_row(t, (const char *const[]){"POSITION", "TIME", "NODE", "USER", "PROGRAM", "PATH",
                                           "CHANGE"});
        for (guint i = 0, n = l->versions->len; i < n; i++)
                add_row(l->session, t,
                        &g_array_index(l->versions, struct row, on_terminal ? n - 1 - i : i),
                        on_terminal ? day : NULL);
        if (l->versions->len > 0)
                table_print_folded(t, PATH_COLUMN);
        else
                (void)puts("No changes.");
        table_free(t);
        print_notes(l);
        print_damage(l);
}

/* --- as JSON */

static void set(json_t *o, const char *key, json_t *value) {
        (void)json_object_set_new(o, key, value); /* fails only without memory */
}

/* As in the change feed: what is not printable is escaped, and KEY_hex has the exact bytes. */
static void set_bytes(json_t *o, const char *key, const char *text, size_t n) {
        cleanup_free char *escaped = xmalloc(4 * n + 1);
        size_t len = 0;

        (void)text_escape(text, n, escaped, 4 * n + 1, &len); /* fits */
        set(o, key, json_stringn(escaped, len));
        if (len == n)
                return;
        g_autofree char *hex_key = g_strconcat(key, "_hex", NULL);
        for (size_t i = 0; i < n; i++)
                (void)snprintf(escaped + 2 * i, 3, "%02x", (uint8_t)text[i]);
        set(o, hex_key, json_stringn(escaped, 2 * n));
}

static json_t *position_json(struct position pos) {
        return json_string(POSITION_WORD(pos));
}

static json_t *mark_json(struct history_mark m) {
        char time[WHEN_TEXT];
        return json_pack("{s:o, s:s}", "position", position_json(m.pos), "time",
                         exact_time_text(m.time, time));
}

json_t *list_begin_json(const struct session *s) {
        return mark_json(s->span.begin);
}

static json_t *pruned_json(const struct row *row) {
        json_t *o = mark_json(row->version.at);

        set_bytes(o, "path", row->path, strlen(row->path));
        return o;
}

static json_t *damaged_json(const struct row *row) {
        json_t *o = pruned_json(row);

        set(o, "part", json_string(row->only_content ? "content" : "version"));
        return o;
}

static json_t *version_json(const struct row *row) {
        const struct history_version *v = &row->version;
        const bool anonymous = (v->what & VERSION_CAUGHT_UP) != 0;
        g_autofree char *other = row_other_path(row);
        json_t *o = pruned_json(row), *changed = json_array();
        char user[64], time[WHEN_TEXT];

        set(o, "before", position_json(version_before(v)));
        set(o, "change", json_string(row_kind_text(row)));
        for (size_t i = 0; i < ARRAY_LEN(row_aspects); i++)
                if (v->what & row_aspects[i].bit)
                        (void)json_array_append_new(changed, json_string(row_aspects[i].name));
        set(o, "changed", changed);
        if (other)
                set_bytes(o, "other", other, strlen(other));
        if (history_follows_gap(v))
                set(o, "after_pruned", json_true());
        if (row->discarded)
                set(o, "discarded", json_true());
        set(o, "away", json_boolean(anonymous));
        if (anonymous)
                return o;
        set(o, "node", json_integer(v->node));
        if (row->written.sec != 0)
                set(o, "writer_time", json_string(exact_time_text(row->written, time)));
        set(o, "uid", json_integer(v->caller.uid));
        (void)user_text(v->caller.uid, user);
        set_bytes(o, "user", user, strlen(user));
        author_facts_to_json(&v->caller.facts, o);
        set(o, "pid", json_integer(v->caller.pid));
        set_bytes(o, "program", v->caller.program, strnlen(v->caller.program, LIMIT_PROGRAM));
        return o;
}

static gint rows_by_path(gconstpointer a, gconstpointer b) {
        return strcmp(((const struct row *)a)->path, ((const struct row *)b)->path);
}

GList *list_change_rows(const struct user_change *c) {
        return g_list_sort(g_hash_table_get_values(c->paths), rows_by_path);
}

json_t *list_change_json(const struct user_change *c, const GList *rows, const char *message) {
        static const char *const of_path[] = {"path",    "path_hex", "change",
                                              "changed", "other",    "other_hex"};
        json_t *o = version_json(c->last), *paths = json_array();

        for (size_t i = 0; i < ARRAY_LEN(of_path); i++)
                (void)json_object_del(o, of_path[i]); /* some are optional */
        for (const GList *l = rows; l; l = l->next)
                (void)json_array_append_new(paths, version_json(l->data));
        set(o, "before", position_json(c->before));
        g_autofree char *valid = message ? g_utf8_make_valid(message, -1) : nullptr;
        set(o, "message", valid ? json_string(valid) : json_null());
        set(o, "paths", paths);
        return o;
}

json_t *list_range_json(const struct session *s, struct position from) {
        json_auto_t *now =
                cli_ask_quietly(s->cli, s->cli->timeout_ms, 1, (const char *const[]){"status"});
        const struct position to = {cli_number(now, "epoch"), cli_number(now, "sequence")};

        if (!now)
                return NULL;
        json_t *o = json_pack("{s:o, s:o}", "from", position_json(from), "to", position_json(to));
        set_bytes(o, "path", s->path, strlen(s->path));
        return o;
}

static void dump(json_t *value) {
        (void)json_dumpf(value, stdout, JSON_ENCODE_ANY); /* main checks the stream */
        json_decref(value);
}

/* Row by row: a million versions would take gigabytes as one JSON value. */
static void dump_rows(const char *key, const GArray *rows, json_t *(*to_json)(const struct row *)) {
        (void)printf(",\n \"%s\": [", key);
        for (guint i = 0; i < rows->len; i++) {
                (void)fputs(i > 0 ? ",\n  " : "\n  ", stdout);
                dump(to_json(&g_array_index(rows, struct row, i)));
        }
        (void)putchar(']');
}

static void print_json(const struct history_listing *l) {
        const struct session *s = l->session;
        json_t *gaps = json_array();

        for (const struct history_gap *g = s->span.gaps; g < s->span.gaps + s->span.n_gaps; g++) {
                if (!gap_is_listed(s, g))
                        continue;
                json_t *o = json_pack("{s:o}", "to", mark_json(g->to));
                if (g->patterns[0])
                        set(o, "excluded", json_string(g->patterns));
                else
                        set(o, "from", mark_json(g->from));
                (void)json_array_append_new(gaps, o);
        }
        (void)fputs("{\"begin\": ", stdout);
        dump(list_begin_json(s));
        (void)fputs(",\n \"position\": ", stdout);
        dump(position_json(s->span.end.pos));
        (void)fputs(",\n \"excluded\": ", stdout);
        dump(json_string(s->exclude));
        (void)fputs(",\n \"gaps\": ", stdout);
        dump(gaps);
        dump_rows("pruned", l->pruned, pruned_json);
        if (l->damaged->len > 0)
                dump_rows("damaged", l->damaged, damaged_json);
        if (s->lost.pos.seq != 0) {
                (void)fputs(",\n \"damaged_until\": ", stdout);
                dump(mark_json(s->lost));
        }
        dump_rows("versions", l->versions, version_json);
        (void)puts("}");
}

/* --- hints */

static bool name_target(const struct session *of, const char *link, const char *since) {
        g_autofree char *followed = g_strconcat(link, "/", NULL);
        SESSION(s, of->cli);
        CLEANUP(listing_done) struct history_listing l = listing_of(&s);

        s.quiet = true;
        (void)session_open_as(&s, followed, false); /* an ambiguous target is named too */
        if (!s.path || history_path_within(s.path, of->path) || listing_fetch(&l, since) != 0 ||
            l.versions->len + l.pruned->len == 0)
                return false;
        cleanup_free char *shown = cli_shown(link), *target = session_shown(&s, s.path);
        (void)cli_fail(of->cli, 0,
                       "%s is a symlink, and its target has changes; for those, give %s", shown,
                       target);
        return true;
}

static bool name_targets_below(const struct session *s, const char *path, const char *since) {
        DIR *dir = opendir(path);
        bool named = false;

        for (const struct dirent *e; dir && (e = readdir(dir));) {
                g_autofree char *entry = g_build_filename(path, e->d_name, NULL);
                if (e->d_type == DT_LNK)
                        named |= name_target(s, entry, since);
                if (e->d_type == DT_DIR && !g_str_equal(e->d_name, ".") &&
                    !g_str_equal(e->d_name, ".."))
                        named |= name_targets_below(s, entry, since);
        }
        if (dir)
                (void)closedir(dir); /* it was only read */
        return named;
}

bool list_changed_targets(const struct session *s, const char *since, bool entries) {
        g_autofree char *whole = g_strconcat(s->mountpoint, s->path, NULL);
        const uint32_t type = s->path[1] ? mounted_type(s->root, s->path) : 0;

        return S_ISLNK(type) ? name_target(s, whole, since)
                             : entries && S_ISDIR(type) && name_targets_below(s, whole, since);
}

/* Whether the link has other text than it had at that time, or that cannot be ruled out. */
static bool is_retargeted(const struct session *of, const char *link, const char *since) {
        g_autofree char *whole = g_strconcat(of->mountpoint, link, NULL);
        CLEANUP(mounted_state_done) struct mounted_state now = {0};
        CLEANUP(blob_unrefp) struct blob *then = NULL;
        SESSION(s, of->cli);
        CLEANUP(listing_done) struct history_listing l = listing_of(&s);
        struct path_change change;
        bool kept = false;

        s.quiet = true;
        if (session_open_as(&s, whole, true) != 0 || listing_fetch(&l, since) != 0 ||
            l.versions->len + l.pruned->len + l.damaged->len == 0)
                return false;
        return session_state(&s, link, since, &change) != 0 || !change.from.known ||
               !S_ISLNK(change.from.state.mode) ||
               session_content(&s, link, &change.from, &then, &kept) != 0 || !kept ||
               mounted_read(s.root, link, &now) < 0 || !blob_equal(then, now.node.content);
}

int list_check_links(const struct session *s, const char *since, int exit) {
        for (guint i = 0; since[0] && i < s->links->len; i++) {
                if (!is_retargeted(s, s->links->pdata[i], since))
                        continue;
                cleanup_free char *link = session_shown(s, s->links->pdata[i]),
                                  *to = session_shown(s, s->path);
                if (exit == 0)
                        return cli_fail(
                                s->cli, 0,
                                "the symlink %s has changed since then; this is about %s, where the path leads now",
                                link, to);
                return cli_fail(s->cli, exit,
                                "a symlink in the path has changed since then; give %s to revert "
                                "the link, or %s to revert what the path leads to now",
                                link, to);
        }
        return 0;
}

/* --- the command */

static int cli_history(struct cli *cli) {
        SESSION(s, cli);
        CLEANUP(listing_done) struct history_listing l = listing_of(&s);
        const uint64_t count = arg_number(&cli->args, "-n");
        char since[WHEN_TEXT];

        int exit = session_when(cli, "--since", since);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit == 0)
                exit = count > 0 ? window_fetch_newest(&l, since, count) : listing_fetch(&l, since);
        if (exit != 0)
                return exit;
        if (count > 0 && count < l.versions->len)
                g_array_remove_range(l.versions, 0, l.versions->len - (guint)count);
        pager_begin(cli);
        (cli->json ? print_json : print_table)(&l);
        (void)list_check_links(&s, since, 0);
        list_changed_targets(&s, since, l.versions->len == 0);
        session_warn_if_behind(&s);
        return pager_end(cli, 0);
}

const struct cli_command command_history = COMMAND(
        "history", "[PATH]", cli_history, "list who changed what, also for deleted paths",
        .help = "Lists the versions that this node keeps of PATH and everything below it, or "
                "of the whole tree: newest first on a terminal, otherwise oldest first. PATH need "
                "not exist any more. WHEN is a position (3.1042), a time (2026-11-30 18:05, today "
                "09:00), or a duration (10m ago). Users other than root see only the directories "
                "that were handed over to them. coterie changes lists whole commands, and has -p and --user.",
        .examples = "coterie history /etc/cluster.d/app --since '2h ago'\n"
                    "coterie history forget /etc/cluster.d/app/password",
        .options = OPTIONS(OPTION_SINCE("list only changes"),
                           OPTION("-n N", "list only the newest N changes", POSITIVE_COUNT),
                           OPTION_NO_FOLLOW, OPTION_JSON),
        .subcommands = SUBCOMMANDS(COMMAND(
                "forget", "PATH", cli_history_forget,
                "erase the versions of PATH and everything below it, on all nodes; replace or delete a leaked secret first",
                .options = OPTIONS(
                        OPTION("--all", "confirm that PATH is a directory, or the whole tree")))));
