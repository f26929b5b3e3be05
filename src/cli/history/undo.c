/* undo.c: `coterie undo`, a revert of only the paths of one change, to just before it. */
#include "commands.h"
#include "grouper.h"
#include "list.h"
#include "range.h"
#include "recent.h"
#include "revert.h"
#include "show.h"

#include "mounted/mounted.h"
#include "txn/submit.h"

#include <sys/stat.h>
#include <unistd.h>

#define ADJOINING_SHOWN 10u
#define RUNS_OFFERED    4u /* that end with one change; so one digit can name each offer */

/* What the question offers: the values for --change, and a line for each. The first is for `y`. */
struct offers {
        GPtrArray *ranges;
        GString *text;
        bool any_blocked; /* the text names a range that cannot be chosen */
};

static int undo_choice(const struct cli *cli, const char *choice, struct revert_request request);

/* An option selects the change. */
static bool chosen(const struct recent *r) {
        return r->at || r->user;
}

/* For a chosen change, refuse_changed_since judges these. */
static bool is_afterwards(const struct recent *r, const struct user_change *c,
                          const struct row *row) {
        return chosen(r) && position_cmp(row->version.at.pos, c->last->version.at.pos) > 0;
}

static int refuse_no_change(const struct recent *r, const char *choice) {
        const struct session *s = r->listing.session;
        cleanup_free char *shown = session_shown(s, s->path);
        char mark[MARK_TEXT];

        list_changed_targets(s, "", true);
        if (chosen(r))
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

/* One position for all paths would take back what somebody else did to one of them meanwhile. */
static const struct row *find_entangled(const struct recent *r, const struct user_change *c) {
        for (guint i = r->rows->len; i-- > 0;) {
                const struct row *row = r->rows->pdata[i];
                const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, row);
                if (position_cmp(row->version.at.pos, c->before) <= 0)
                        break;
                if (owner && owner != c && owner->absorbed_by != c && !is_afterwards(r, c, row) &&
                    change_concerns(c, row->path))
                        return row;
        }
        return NULL;
}

static int refuse_entangled(const struct recent *r, const struct user_change *c) {
        const struct session *s = r->listing.session;
        const struct row *row = find_entangled(r, c);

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

/* Renaming a directory above the user's path back would undo the change's other work in it too. */
static const char *find_beside(const struct recent *r, const struct user_change *c,
                               const char **ret_above) {
        const char *above = r->path, *beside = NULL;

        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                const struct user_change *owner = g_hash_table_lookup(r->grouping.owners, row);
                if (!owner || (owner != c && owner->absorbed_by != c) ||
                    history_path_within(row->path, r->path))
                        continue;
                if (!row_is_rename(row))
                        beside = row->path;
                else if (history_path_within(above, row->path))
                        above = row->path;
        }
        *ret_above = above;
        return above == r->path ? NULL : beside;
}

static int refuse_wider(const struct recent *r, const struct user_change *c) {
        const struct session *s = r->listing.session;
        const char *above = NULL, *beside = find_beside(r, c, &above);

        if (!beside)
                return 0;
        cleanup_free char *directory = session_shown(s, above), *shown = session_shown(s, beside);
        return cli_fail(s->cli, CTL_FAILED,
                        "this change renamed a directory above the path, and also changed %s; "
                        "nothing was changed; to undo all of it, give %s",
                        shown, directory);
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

/* A version that is gone may be part of the change, or later than it. With its path among those of
 * the change, the revert finds it missing. */
static void add_missing(const struct recent *r, struct user_change *c, GArray *missing) {
        g_autoptr(GHashTable) listed = g_hash_table_new(g_str_hash, g_str_equal);

        for (guint i = 0; missing == r->listing.pruned && i < r->rows->len; i++)
                g_hash_table_add(listed, (char *)((struct row *)r->rows->pdata[i])->path);
        for (guint i = 0; i < missing->len; i++) {
                struct row *row = &g_array_index(missing, struct row, i);
                if (position_cmp(row->version.at.pos, c->before) > 0 && !row->only_content &&
                    !is_afterwards(r, c, row) && history_path_within(row->path, r->path) &&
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
                    (!g_hash_table_contains(c->paths, row->path) || row_has_other_job(c->first)))
                        return true;
        }
        return false;
}

static bool spans_gap(const struct recent *r, const struct user_change *c) {
        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                if (history_follows_gap(&row->version) && change_concerns(c, row->path) &&
                    position_cmp(row->version.at.pos, c->before) > 0 && !is_afterwards(r, c, row))
                        return true;
        }
        return false;
}

/* A path for which the undo of the first `n` changes would be refused, or NULL; g_free it. Adds
 * their paths to `paths`. */
static char *find_obstacle(const struct recent *r, const GPtrArray *adjoining, guint n,
                           GHashTable *paths) {
        struct user_change **c = (struct user_change **)adjoining->pdata, all = *c[0];
        const char *above = NULL;

        all.paths = paths;
        for (guint i = 0; i < n; i++)
                change_absorb(&all, c[i]);
        const struct row *row = find_entangled(r, &all);
        char *path = g_strdup(row ? row->path : find_beside(r, &all, &above));
        if (!path && (chosen(r) || r->own)) /* refuse_changed_since meets the same errors */
                (void)range_changed_since(r->listing.session, &all, c[0]->before, &path);
        for (guint i = 0; i < n; i++)
                c[i]->absorbed_by = NULL;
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
        g_autoptr(GHashTable) paths = g_hash_table_new(g_str_hash, g_str_equal);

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
        g_autofree char *obstacle = find_obstacle(r, adjoining, adjoining->len, paths);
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

/* The last change may then be a background job's, and not the one that the user means. */
static bool overlaps_another(const struct recent *r, const struct user_change *c) {
        const GPtrArray *all = r->grouping.changes;
        const struct user_change *previous = all->len > 1 ? all->pdata[all->len - 2] : c;

        return previous != c && position_cmp(previous->last->version.at.pos, c->before) > 0;
}

static void describe(const struct recent *r, struct user_change *c, const GPtrArray *adjoining,
                     bool offers) {
        const struct cli *cli = r->listing.session->cli;
        FILE *out = cli->json ? stderr : stdout;
        g_autofree char *text = recent_change_text(r, c), *author = recent_author_text(r, c->last);
        g_autofree char *whole = g_strconcat(r->listing.session->mountpoint, r->path, NULL);
        g_autofree char *list = cli_command_line(cli, "changes", whole, NULL);
        const struct row *newest = r->rows->pdata[r->rows->len - 1];

        (void)fprintf(out, "%s: %s\nMade by %s", chosen(r) ? "Change" : "Last change", text,
                      author);
        if (c->processes > 1)
                (void)fprintf(out, " (%u processes)", c->processes);
        (void)fputs(".\n", out);
        if (c->last->version.caller.pid == 0)
                (void)fputs("The daemon could not see the process, so commands that followed each "
                            "other within a second may count as one.\n",
                            out);
        if (!chosen(r) && row_changes_nothing(newest) &&
            position_cmp(newest->version.at.pos, c->last->version.at.pos) > 0)
                (void)fputs("Later saves have changed nothing.\n", out);
        if (follows_pruned(r, c))
                (void)fputs(
                        "The version before it was pruned or forgotten. If that was part of this "
                        "change, it is not undone.\n",
                        out);
        if (spans_gap(r, c))
                (void)fputs("Some of its steps were pruned. If somebody else changed the same file "
                            "between them, that is undone too.\n",
                            out);
        if (!chosen(r) && overlaps_another(r, c))
                (void)fprintf(out,
                              "Other changes were made meanwhile, and are not undone; see: %s\n",
                              list);
        if (!offers && adjoining->len > 1)
                print_adjoining(r, adjoining, whole, out);
        else if (!(offers && row_has_other_job(c->first)) && change_may_be_part(&r->grouping, c))
                (void)fprintf(out,
                              "It may be the end of a larger change, whose rest is not undone; "
                              "for earlier ones: %s\n",
                              list);
        (void)fflush(out); /* main checks the stream */
}

/* Offers the first `n` of these changes together. False: the person's own is overwritten. */
static bool offer(struct offers *o, const struct recent *r, const GPtrArray *adjoining, guint n) {
        const struct user_change *c = adjoining->pdata[0], *oldest = adjoining->pdata[n - 1];
        g_autoptr(GHashTable) paths = g_hash_table_new(g_str_hash, g_str_equal);
        g_autofree char *obstacle = find_obstacle(r, adjoining, n, paths),
                        *author = recent_author_text(r, oldest->last),
                        *text = recent_change_text(r, oldest);
        cleanup_free char *shown = obstacle ? session_shown(r->listing.session, obstacle) : NULL;
        const unsigned count = recent_count_paths(&(struct user_change){.paths = paths});
        const int key = o->ranges->len == 0 ? 'y' : obstacle ? '-' : '1' + (int)o->ranges->len;
        const struct row *first = is_later(oldest->first, c->first) ? c->first : oldest->first;

        if (obstacle && r->own && n == 1)
                return false;
        g_string_append_printf(o->text, "  %c  %s change", key, r->own ? "your own last" : "this");
        if (n > 1)
                g_string_append_printf(o->text, " and the %u before it", n - 1);
        g_string_append_printf(o->text, ": %u path%s in %.1f s, %sby %s\n", count,
                               count == 1 ? "" : "s",
                               MAX_OF((double)ns_between(first, c->last) / 1e9, 0.0),
                               n > 1 ? "begun " : "", author);
        if (key != 'y')
                g_string_append_printf(o->text, "     %s %s\n",
                                       obstacle ? "blocked by other work on" : "from",
                                       shown ?: text);
        if (key == '-')
                o->any_blocked = true;
        else
                g_ptr_array_add(o->ranges, range_text(oldest, c));
        return true;
}

/* Offers the change at that position, or else the person's own last one, with all that adjoin it.
 * Those may include earlier work, so it also offers each shorter run that follows a pause of over
 * twice the longest within it. It reads anew, so as not to affect what `y` does. */
static void offer_runs(struct offers *o, const struct cli *cli, const struct position *at) {
        SESSION(s, cli);
        CLEANUP(recent_done)
        struct recent r = {
                .listing = listing_of(&s), .at = at, .own = !at, .adjoining_ns = LONG_PAUSE_NS};
        int64_t longest = SHORT_PAUSE_NS / 2;

        if (session_open(&s, cli->args.words[0]) != 0 || recent_read(&r, 1) != 0 ||
            r.changes->len == 0)
                return;
        g_autoptr(GPtrArray) all =
                change_adjoining(&r.grouping, r.changes->pdata[0], LONG_PAUSE_NS);
        struct user_change **c = (struct user_change **)all->pdata;
        for (guint n = 1, runs = 2; n <= all->len; n++) {
                const int64_t pause = n < all->len ? ns_between(c[n]->last, c[n - 1]->first) : 0;
                (void)recent_widen(&r, c[n - 1]); /* for the other names of its renames */
                const bool ends = n == all->len || (pause / 2 > longest && runs < RUNS_OFFERED);
                if ((n == 1 ? r.own : ends) && !offer(o, &r, all, n))
                        break;
                runs += n > 1 && ends;
                longest = MAX_OF(longest, pause);
        }
}

/* A script means its own last save. If that has changed nothing, `c` is somebody else's work. */
static int refuse_foreign(const struct recent *r, const struct user_change *c) {
        const struct row *own = NULL;

        for (guint i = 0; i < r->rows->len; i++) {
                const struct row *row = r->rows->pdata[i];
                if (row->by_caller && facts_of(row)->job != 0 && !facts_of(row)->at_prompt)
                        own = row;
        }
        if (chosen(r) || c->last->by_caller || !own || !row_changes_nothing(own) ||
            (is_later(c->last, own) &&
             (same_person(own, c->last) || ns_between(own, c->first) > LONG_PAUSE_NS)))
                return 0;
        return cli_fail(r->listing.session->cli, CTL_FAILED,
                        "nothing to undo: this script's last save changed nothing, and that change "
                        "is another job's; to undo it anyway, give its position to --change");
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

static int ask_and_revert(struct session *s, struct revert_request request,
                          const struct offers *o) {
        const struct cli *cli = s->cli;
        const guint n = o ? o->ranges->len : 0;
        size_t count = 0;

        if (request.dry_run || request.confirmed)
                return revert_run(s, &request);
        request.dry_run = true;
        request.ret_count = &count;
        int exit = revert_run(s, &request);
        if (exit != 0 && !(request.partial && exit == CTL_FAILED))
                return exit;
        if (!isatty(STDIN_FILENO))
                return cli_fail(cli, CTL_USAGE,
                                "nothing was changed; without a terminal, give --yes to undo this");
        if (count == 0 && n <= 1) {
                (void)cli_done(cli, "Nothing to undo."); /* returns 0 */
                return exit;
        }
        if (n > 1 || (o && o->any_blocked))
                (void)printf("You can answer:\n%s", o->text->str);
        const char answer = cli_answer("Undo this change?");
        request.dry_run = false;
        if (answer > '1' && (guint)(answer - '1') < n)
                return undo_choice(cli, o->ranges->pdata[answer - '1'], request);
        if (answer != 'y')
                return cli_fail(cli, CTL_FAILED, "canceled; nothing was changed");
        request.confirmed = request.listed = true;
        exit = submit_catch_up(cli);
        if (exit != 0)
                return exit;
        return revert_run(s, &request);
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
        return ask_and_revert(s, request, NULL);
}

/* POSITION, or FIRST..LAST. */
static bool parse_choice(const char *text, struct position *first, struct position *last) {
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

static int ask_with_offers(const struct recent *r, struct revert_request request) {
        g_autoptr(GPtrArray) ranges = g_ptr_array_new_with_free_func(g_free);
        g_autoptr(GString) text = g_string_new(NULL);
        struct offers o = {.ranges = ranges, .text = text};

        (void)offer(&o, r, r->changes, 1); /* `y` is always offered */
        offer_runs(&o, r->listing.session->cli, &request.to);
        if (!chosen(r) && !same_person(request.only->last, &r->self))
                offer_runs(&o, r->listing.session->cli, NULL);
        return ask_and_revert(r->listing.session, request, &o);
}

static int undo_change(struct recent *r, const char *choice, struct position first,
                       struct revert_request request) {
        struct session *s = r->listing.session;
        struct user_change *c = r->changes->pdata[0];
        g_autoptr(GPtrArray) adjoining = change_adjoining(&r->grouping, c, r->adjoining_ns);
        /* The undo that has printed FIRST..LAST may have taken LAST back already. */
        const struct position undone = c->before;
        const bool answered = request.only; /* the revert checks for changes since the question */
        const bool offers = !request.dry_run && !request.confirmed && first.seq == 0 &&
                            isatty(STDIN_FILENO) && isatty(STDOUT_FILENO);

        if (c->last->version.what & VERSION_CAUGHT_UP)
                return cli_fail(s->cli, CTL_FAILED,
                                "this node was offline during %s change, and knows only the "
                                "result of all that it missed; run this on another node",
                                chosen(r) ? "that" : "the last");
        if (first.seq != 0 && !absorb_back_to(adjoining, first))
                return cli_fail(s->cli, CTL_FAILED,
                                "%s are not adjoining changes of one user; nothing was changed; "
                                "undo them one by one, or use --from and --to",
                                choice);
        request.only = c;
        request.when = POSITION_WORD(c->before);
        request.seen = answered ? request.seen : s->span.end.pos;
        request.to = c->last->version.at.pos;
        int exit = chosen(r) ? 0 : refuse_link(s, request.to);
        if (exit != 0)
                return exit;
        if (request.report)
                (void)json_object_set_new(request.report, "undone", list_change_json(c));
        (void)recent_widen(r, c); /* only the change's paths are reverted in any case */
        if (!answered)
                show_content(s, &request);
        describe(r, c, adjoining, offers || (answered && adjoining->len == 1));
        request.from = recent_beginning(r, c);
        add_missing(r, c, r->listing.pruned);
        add_missing(r, c, r->listing.damaged);
        if (chosen(r) && !answered)
                exit = refuse_changed_since(s, c, undone);
        if (exit == 0)
                exit = refuse_foreign(r, c);
        if (exit == 0)
                exit = refuse_entangled(r, c);
        if (exit == 0)
                exit = refuse_wider(r, c);
        if (exit != 0)
                return exit;
        if (answered)
                return revert_run(s, &request);
        if (offers)
                return ask_with_offers(r, request);
        return ask_and_revert(s, request, NULL);
}

/* `choice`: as --change takes it, or NULL for the last change. */
static int undo_choice(const struct cli *cli, const char *choice, struct revert_request request) {
        SESSION(s, cli);
        struct position first = {0}, last = {0};
        CLEANUP(recent_done) struct recent r = {.listing = listing_of(&s)};

        if (choice && !parse_choice(choice, &first, &last))
                return cli_usage(cli,
                                 "--change takes a position such as 3.1042, or 3.1030..3.1042");
        r.at = choice ? &last : NULL;
        r.user = choice ? NULL : arg_text(&cli->args, "--user");
        /* A script may run the command after "To undo all", so that keeps to the short pause. */
        r.adjoining_ns = first.seq != 0 ? LONG_PAUSE_NS : STEP_PAUSE_NS;
        int exit = request.dry_run ? 0 : submit_catch_up(cli);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit == 0)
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
        if (range + (choice != NULL) + arg_given(&cli->args, "--user") > 1)
                return cli_usage(cli, "give either --change, or --from and --to, or --user");
        return range ? undo_range(&s, request) : undo_choice(cli, choice, request);
}

const struct cli_command command_undo = COMMAND(
        "undo", "PATH", cli_undo, "take back the last change of a file or directory",
        .help = "A change is what one typed command, such as a script or git pull, has done at or "
                "below PATH until it paused. Within a script, and below feature level 4, it is "
                "what one program has done. Shows the last change, whoever made it, and asks. The "
                "question also offers the changes just before it, and your own last. An undo is a "
                "change too, so a second one takes it back; coterie changes lists earlier ones.",
        .examples = "coterie undo /etc/cluster.d/app/app.conf\n"
                    "coterie undo /etc/cluster.d/app --user alice",
        .options = OPTIONS(
                OPTION_YES("do not ask; required without a terminal"),
                OPTION("--dry-run", "only show the change and list what would change"),
                OPTION("--change POSITION",
                       "undo this change instead of the last; FIRST..LAST undoes adjoining changes of one user"),
                OPTION("--user NAME", "undo this user's last change, also one made with sudo"),
                OPTION("--from POSITION", "instead of the last change, undo what came after this"),
                OPTION("--to POSITION", "with --from: the end of what is undone"),
                OPTION("--partial",
                       "if versions are missing, restore the rest; the exit status is still 1"),
                OPTION_EXPOSE, OPTION_NO_FOLLOW, OPTION_JSON));
