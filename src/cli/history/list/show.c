/* show.c: `coterie show` and `coterie diff`. */
#include "show.h"
#include "commands.h"
#include "history/gaps.h"
#include "list.h"
#include "recent.h"
#include "renamed.h"

#include "base/text.h"
#include "common/color.h"
#include "common/diff_queue.h"
#include "common/pager.h"
#include "common/patch.h"

#include <sys/stat.h>
#include <unistd.h>

#define BRIEF_PATHS 20
#define BRIEF_BYTES (256 * KIB)

static int refuse_away(const struct session *s, struct history_mark m) {
        const struct history_gap *gap = session_away_at(s, m);
        g_autofree char *away = gap ? session_away_text(gap) : NULL;

        return gap ? cli_fail(s->cli, CTL_FAILED, "%s; ask another node", away) : 0;
}

/* For a side without a state, or whose content is gone. */
static int say_unknown(const struct session *s, const char *path, const struct side *side) {
        static const char *const whys[] = {
                [PAST_DISCARDED] = "was discarded after a split; `coterie conflicts` has the last",
                [PAST_OFFLINE] = "is unknown, because this node was offline; ask another node",
                [PAST_EXCLUDED] = "was not recorded; `coterie history` lists what is left"};
        const char *why = side->verdict < ARRAY_LEN(whys) ? whys[side->verdict] : nullptr;
        cleanup_free char *shown = session_shown(s, path);

        if (session_is_damaged(s, path))
                why = "is damaged on this node; try another node or time";
        if (why)
                return cli_fail(s->cli, CTL_FAILED, "%s: its version from that time %s", shown,
                                why);
        g_autofree char *neighbors = gaps_neighbors_text(s, path);
        return cli_fail(s->cli, CTL_FAILED,
                        "%s: its version from that time was pruned or forgotten; %s", shown,
                        neighbors ?: "`coterie history` lists what is left");
}

static int cli_show(struct cli *cli) {
        SESSION(s, cli);
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        struct path_change change;
        char at[WHEN_TEXT];
        bool kept = false;

        int exit = session_when(cli, "--at", at);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit != 0 || (exit = session_state(&s, s.path, at, &change)) != 0 ||
            (exit = refuse_away(&s, s.from)) != 0 ||
            (exit = session_content(&s, s.path, &change.from, &content, &kept)) != 0)
                return exit;
        (void)list_check_links(&s, at, 0);
        if (!change.from.known || !kept)
                return say_unknown(&s, s.path, &change.from);

        const uint32_t mode = change.from.state.mode;
        cleanup_free char *shown = session_shown(&s, s.path);
        if (change.from.verdict == PAST_ABSENT_OR_TEMPORARY)
                return cli_fail(cli, CTL_FAILED,
                                "%s has no version from that time; if it existed, it was the "
                                "temporary file of a save that has been pruned",
                                shown);
        if (!S_ISREG(mode) && !S_ISLNK(mode))
                return cli_fail(cli, CTL_FAILED, "%s %s", shown,
                                mode == 0       ? "did not exist at that time"
                                : S_ISDIR(mode) ? "was a directory; `coterie diff` compares those"
                                                : "was a special file, which has no content");
        const uint8_t *p = NULL;
        for (size_t offset = 0, n = 0; (n = blob_span(content, offset, &p)) > 0; offset += n)
                (void)fwrite(p, 1, n, stdout); /* main checks the stream */
        if (S_ISLNK(mode))
                (void)putchar('\n');
        session_warn_if_behind(&s);
        return 0;
}

/* --- diff */

struct differ {
        struct session *session;
        const struct renamed *renamed; /* NULL: a renamed directory is deleted and created */
        int exit;
        bool incomplete, differs;
        struct patch *patch;
};

/* Compares the old side of `was` with the new side of `is`. They differ only after a rename. */
static int print_change(struct differ *d, struct path_change *was, struct path_change *is) {
        const struct path_state *a = &was->from.state, *b = &is->to.state;
        CLEANUP(blob_unrefp) struct blob *old = NULL, *new = NULL;
        bool same_content = a->size == b->size && a->check == b->check;
        bool has_old = was->from.known, has_new = is->to.known;
        int exit = 0;

        if (has_old && has_new && !same_content &&
            ((exit = session_content(d->session, was->path, &was->from, &old, &has_old)) != 0 ||
             (exit = session_content(d->session, is->path, &is->to, &new, &has_new)) != 0))
                return exit;
        if (!has_old || !has_new) {
                d->incomplete = say_unknown(d->session, (has_old ? is : was)->path,
                                            has_old ? &is->to : &was->from) != 0;
                return 0;
        }
        if (path_state_equal(a, b))
                return 0;
        d->differs = true;
        return patch_add(d->patch, (struct patch_side){was->path, a, old},
                         (struct patch_side){is->path, b, new}, same_content);
}

/* A pair that the session's path covers twice is printed at its new path. */
static int print_renamed(struct differ *d, struct path_change *c, struct path_change *partner) {
        const struct session *s = d->session;
        const bool gone = c->to.state.mode == 0;
        struct path_change *was = gone ? c : partner, *is = gone ? partner : c;

        if (gone && history_path_within(is->path, s->path))
                return 0;
        if (renamed_itself(d->renamed, was, is) || strcmp(c->path, s->path) == 0) {
                cleanup_free char *from = session_shown(s, was->path),
                                  *to = session_shown(s, is->path);
                (void)fprintf(diff_queue_output(), "%s%s renamed to %s%s\n", color_on(COLOR_BOLD),
                              from, to, color_off(COLOR_BOLD));
                d->differs = true;
        }
        return print_change(d, was, is);
}

static gboolean visit(gpointer path, gpointer change, gpointer ctx) {
        struct differ *d = ctx;
        struct path_change *partner = d->renamed ? renamed_partner(d->renamed, change) : NULL;

        (void)path;
        d->exit = partner ? print_renamed(d, change, partner) : print_change(d, change, change);
        return d->exit != 0 || pager_was_quit();
}

static void print_all(struct differ *d, GTree *changes) {
        CLEANUP(renamed_freep)
        struct renamed *renamed =
                cli_terminal_width() > 0 ? renamed_find(d->session, changes) : NULL;

        session_expect_contents(d->session, changes, true);
        d->renamed = renamed;
        d->patch = patch_begin(d->session->cli);
        g_tree_foreach(changes, visit, d);
        patch_end(steal_pointer(&d->patch));
}

/* All that the change concerns below the session's path; none if that is the whole. */
static GPtrArray *parts_of(const struct session *s, const struct user_change *c) {
        GPtrArray *parts = g_ptr_array_new_with_free_func(g_free);
        g_autofree char *all = g_strconcat(s->path, s->path[1] ? "/" : "", nullptr);
        GHashTableIter paths;
        void *path = nullptr;

        if (change_concerns(c, all))
                return parts;
        g_hash_table_iter_init(&paths, c->paths);
        while (g_hash_table_iter_next(&paths, &path, nullptr)) {
                g_autofree char *beside =
                        g_strndup(path, (size_t)(strrchr(path, '/') - (char *)path) + 1);
                g_autofree char *below = g_strconcat(path, "/", nullptr);
                if (!history_path_within(path, s->path) ||
                    (beside[1] && change_concerns(c, beside)))
                        continue;
                g_ptr_array_add(parts, g_strdup(path));
                if (change_concerns(c, below))
                        g_ptr_array_add(parts, g_steal_pointer(&below));
        }
        return parts;
}

/* Without what others have changed beside it meanwhile. */
static int compare_change(struct session *s, const struct user_change *c, struct position end,
                          GTree **ret) {
        g_autoptr(GPtrArray) others = g_ptr_array_new(), parts = parts_of(s, c);

        /* What this node had before it caught up has no position in the cluster. */
        const char *from =
                c->last->version.what & VERSION_CAUGHT_UP ? "" : POSITION_WORD(c->before);
        const int exit = session_compare_parts(s, from, POSITION_WORD(end), parts, ret);
        for (GTreeNode *n = exit == 0 ? g_tree_node_first(*ret) : NULL; n; n = g_tree_node_next(n))
                if (!change_concerns(c, g_tree_node_key(n)) ||
                    (s->hidden && history_excludes(s->hidden, g_tree_node_key(n))))
                        g_ptr_array_add(others, g_tree_node_key(n));
        for (guint i = 0; i < others->len; i++)
                g_tree_remove(*ret, others->pdata[i]);
        return exit;
}

static bool is_brief(GTree *changes) {
        uint64_t bytes = 0;

        for (GTreeNode *at = g_tree_node_first(changes); at; at = g_tree_node_next(at)) {
                const struct path_change *c = g_tree_node_value(at);
                bytes += c->from.state.size + c->to.state.size;
        }
        return g_tree_nnodes(changes) <= BRIEF_PATHS && bytes <= BRIEF_BYTES;
}

int show_change(struct session *s, const struct user_change *c, struct position to, bool brief) {
        const guint pages = s->pages->len;
        g_autoptr(GTree) changes = NULL;
        struct differ d = {.session = s, .exit = compare_change(s, c, to, &changes)};

        if (d.exit == 0 && brief && !is_brief(changes))
                (void)fputs("The difference is too large to show here; see coterie changes -p.\n",
                            diff_queue_output());
        else if (d.exit == 0)
                print_all(&d, changes);
        g_ptr_array_set_size(s->pages, (gint)pages);
        return d.exit; /* a missing version was named; in a long list, that is normal */
}

/* Scripts get the last version of a file, and the last of their own writes. */
static bool is_for_script(const struct session *s, const struct user_change *c) {
        const struct row *row = g_hash_table_lookup(c->paths, s->path);

        if (c->last->by_script)
                return true;
        return row && !S_ISDIR(row->after.mode) && !S_ISDIR(row->version.was.mode) &&
               !row_has_other_job(row) && !isatty(STDOUT_FILENO);
}

/* Where the versions make no change or are incomplete, the daemon takes the last operation. */
static int compare_last(struct session *s, GTree **ret) {
        CLEANUP(recent_done) struct recent r = {.listing = listing_of(s)};
        const int exit = recent_read(&r, 1);

        if (exit != 0)
                return exit;
        const struct user_change *c = r.changes->len > 0 ? r.changes->pdata[0] : NULL;
        for (guint i = 0; c && i < r.listing.damaged->len; i++)
                if (position_cmp(g_array_index(r.listing.damaged, struct row, i).version.at.pos,
                                 c->last->version.at.pos) > 0)
                        c = NULL;
        if (!c || c->last->version.what & VERSION_CAUGHT_UP || is_for_script(s, c))
                return session_compare(s, "", "", ret);
        return compare_change(s, c, c->last->version.at.pos, ret);
}

static int print_diff(struct cli *cli) {
        SESSION(s, cli);
        g_autoptr(GTree) changes = NULL;
        char from[WHEN_TEXT] = "", to[WHEN_TEXT] = "", mark[MARK_TEXT];
        struct differ d = {.session = &s};

        int exit = session_when(cli, "--from", from) ?: session_when(cli, "--to", to);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit == 0)
                exit = from[0] || to[0] ? session_compare(&s, from, to, &changes)
                                        : compare_last(&s, &changes);
        if (exit != 0 || (from[0] && (exit = refuse_away(&s, s.from)) != 0) ||
            (exit = refuse_away(&s, s.to)) != 0)
                return exit;
        const struct history_gap *gap = session_away_at(&s, s.from);
        g_autofree char *away = gap ? session_away_text(gap) : NULL;
        if (away)
                (void)cli_fail(cli, 0, "%s; the changes in between are shown combined", away);
        pager_begin(cli);
        diff_queue_begin(cli);
        print_all(&d, changes);
        d.exit = diff_queue_end(d.exit);
        (void)list_check_links(&s, from[0] ? from : to, 0);
        list_changed_targets(&s, from, !d.differs);
        if (d.exit == 0 && !from[0] && session_may_be_directory(&s, changes) &&
            (fflush(stdout) == 0 || pager_was_quit()))
                (void)cli_fail(cli, 0, "this is only the last change; --from WHEN shows more");
        if (d.exit == 0)
                session_warn_if_behind(&s);
        g_autofree char *lost = session_lost_text(&s);
        if (d.exit == 0 && lost && session_may_be_directory(&s, changes))
                return cli_fail(cli, CTL_FAILED, "incomplete: %s", lost);
        gap = session_excluded_since(&s, NULL);
        if (d.exit == 0 && gap && session_may_be_directory(&s, changes))
                return cli_fail(cli, CTL_FAILED, "incomplete: until %s, %s was not recorded",
                                mark_text(gap->to, mark), gap->patterns);
        return d.exit != 0 ? d.exit : d.incomplete ? CTL_FAILED : 0;
}

static int cli_diff(struct cli *cli) {
        return pager_end(cli, print_diff(cli));
}

const struct cli_command command_show = COMMAND(
        "show", "PATH", cli_show, "print a file as it was",
        .help = "Prints the content that a file had, or the target of a symlink. WHEN is as "
                "for coterie history.",
        .examples = "coterie show /etc/cluster.d/app/app.conf --at '10m ago'",
        .options =
                OPTIONS(OPTION("--at WHEN", "the point in time; a position includes its own change",
                               .ago = true, .required = true),
                        OPTION_NO_FOLLOW),
        .syntax = SYNTAX_NO_JSON);

const struct cli_command command_diff = COMMAND(
        "diff", "PATH", cli_diff, "show how a file or directory changed",
        .help = "Prints a unified diff, and changes of type, mode, owner and xattrs. Without "
                "options, it shows the change that coterie undo would take back. WHEN is "
                "as for coterie history.",
        .examples = "coterie diff /etc/cluster.d/app/app.conf\n"
                    "coterie diff /etc/cluster.d/app --from '1d ago'",
        .options = OPTIONS(
                OPTION("--from WHEN", "the old state (just before the last change)", .ago = true),
                OPTION("--to WHEN", "the new state (now)", .ago = true), OPTION_NO_FOLLOW),
        .syntax = SYNTAX_NO_JSON);
