/* revert.c: `coterie revert`. The old states come from this node's history and travel in a
 * transaction, so no other node needs to have them. */
#include "commands.h"
#include "session.h"

#include "conflicts/mounted.h"
#include "txn/plan.h"

#include <sys/stat.h>

#define MISSING_SHOWN 3u

struct revert {
        struct session *session;
        struct plan *plan;
        GTree *changes;
        GHashTable *directories; /* path -> enum parent, for what is below it */
        GPtrArray *missing;      /* paths that cannot be restored */
        size_t links;            /* restored paths that were hard links */
        int exit;
};

static bool is_directory_now(const struct session *s, const char *path) {
        return S_ISDIR(mounted_type(s->root, path));
}

/* Excluded paths have no history, so a revert that deleted them could not be reverted. */
static bool holds_excluded(const struct session *s, const char *path) {
        g_autoptr(GPtrArray) entries = NULL;
        bool found = false;

        (void)mounted_list(s->root, path, &entries); /* the plan meets the same error */
        for (size_t i = 0; entries && !found && i < entries->len; i++) {
                const struct mounted_entry *e = entries->pdata[i];
                g_autofree char *child = g_strconcat(path, "/", e->name, NULL);
                found = history_excludes(s->exclude, child) ||
                        (e->is_directory && holds_excluded(s, child));
        }
        return found;
}

/* What becomes of the directory that holds a path. */
enum parent { PARENT_STAYS, PARENT_GOES, PARENT_MISSING };
static enum parent parent_of(const struct revert *r, const char *path) {
        g_autofree char *dir = g_path_get_dirname(path);
        gpointer outcome = NULL;

        if (g_hash_table_lookup_extended(r->directories, dir, NULL, &outcome))
                return (enum parent)GPOINTER_TO_INT(outcome);
        return is_directory_now(r->session, dir) ? PARENT_STAYS : PARENT_MISSING;
}

static void set_outcome(struct revert *r, const char *path, enum parent outcome) {
        g_hash_table_insert(r->directories, g_strdup(path), GINT_TO_POINTER(outcome));
}

static int give_up(struct revert *r, const char *path) {
        g_ptr_array_add(r->missing, g_strdup(path));
        return 0;
}

/* A path that changed while the node was offline has only its states before and after that. */
static bool is_known(const struct session *s, const struct side *then) {
        const struct history_gap *away = session_away_at(s, s->from);

        return then->known && (!away || position_cmp(then->at, away->to.pos) >= 0);
}

static int want(struct revert *r, const char *path, const struct path_change *c) {
        const struct path_state *then = &c->from.state;
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        enum parent parent = parent_of(r, path);
        bool kept = false;

        if (parent == PARENT_GOES) { /* whatever was pruned: it did not exist then */
                set_outcome(r, path, PARENT_GOES);
                return 0;
        }
        if (!is_known(r->session, &c->from) || (parent == PARENT_MISSING && then->mode != 0))
                return give_up(r, path);
        const enum parent outcome = S_ISDIR(then->mode) ? PARENT_STAYS : PARENT_GOES;
        if (path_state_equal(then, &c->to.state)) {
                set_outcome(r, path, outcome);
                return 0;
        }
        if (S_ISDIR(c->to.state.mode) && !S_ISDIR(then->mode) && r->session->exclude[0] &&
            holds_excluded(r->session, path))
                return then->mode == 0 ? 0 : give_up(r, path);
        int exit = session_content(r->session, path, &c->from, &content, &kept);
        if (exit != 0 || !kept)
                return exit != 0 ? exit : give_up(r, path);
        set_outcome(r, path, outcome);
        r->links += !S_ISDIR(then->mode) && then->nlink > 1;
        return plan_want(r->plan, path,
                         &(struct txn_node){.mode = then->mode,
                                            .uid = then->uid,
                                            .gid = then->gid,
                                            .rdev = then->rdev,
                                            .mtime = then->mtime,
                                            .xattrs = then->xattrs,
                                            .xattrs_len = then->xattrs_len,
                                            .content = content});
}

static gboolean visit(gpointer path, gpointer change, gpointer ctx) {
        struct revert *r = ctx;

        r->exit = want(r, path, change);
        return r->exit != 0;
}

/* Brings back the directories above the path that were deleted since. */
static int want_ancestors(struct revert *r, const char *when) {
        struct session *s = r->session;
        const struct path_change *top = g_tree_lookup(r->changes, s->path);

        if (!top || top->from.state.mode == 0)
                return 0;
        for (const char *slash = s->path; (slash = strchr(slash + 1, '/'));) {
                g_autofree char *dir = g_strndup(s->path, (size_t)(slash - s->path));
                cleanup_free char *shown = session_shown(s, dir);
                struct path_change c;
                if (is_directory_now(s, dir))
                        continue;
                int exit = session_state(s, dir, when, &c);
                if (exit == 0 && c.to.state.mode != 0)
                        exit = cli_fail(s->cli, CTL_FAILED,
                                        "%s is no longer a directory; revert that instead", shown);
                if (exit != 0 || (exit = want(r, dir, &c)) != 0)
                        return exit;
        }
        return 0;
}

static const char *why_missing(const struct revert *r) {
        guint damaged = 0;

        for (guint i = 0; i < r->missing->len; i++)
                damaged += session_is_damaged(r->session, r->missing->pdata[i]);
        return damaged == 0                 ? "was pruned, forgotten or not recorded"
               : damaged == r->missing->len ? "is damaged"
                                            : "is damaged or missing";
}

/* Why the result will not be the state of that time; NULL if it will. `listed`: the missing paths
 * were printed before. */
static char *shortfall(const struct revert *r, bool listed) {
        const struct session *s = r->session;
        const struct history_gap *away = session_away_at(s, s->from);
        const struct history_gap *excluded = session_excluded_since(s, NULL);
        char mark[MARK_TEXT];

        if (away)
                return session_away_text(away);
        if (excluded && session_may_be_directory(s, r->changes))
                return g_strdup_printf("until %s, %s was not recorded",
                                       mark_text(excluded->to, mark), excluded->patterns);
        if (s->lost.pos.seq != 0 && session_may_be_directory(s, r->changes))
                return session_lost_text(s);
        if (r->missing->len == 0)
                return NULL;
        GString *text = g_string_new(NULL);
        g_string_printf(text, "the version from that time %s for", why_missing(r));
        if (listed) {
                g_string_append_printf(text, " the path%s above", r->missing->len == 1 ? "" : "s");
                return g_string_free(text, FALSE);
        }
        for (guint i = 0; i < MIN_OF(r->missing->len, MISSING_SHOWN); i++) {
                cleanup_free char *shown = session_shown(s, r->missing->pdata[i]);
                g_string_append_printf(text, "%s %s", i > 0 ? "," : "", shown);
        }
        if (r->missing->len > MISSING_SHOWN)
                g_string_append_printf(text, " and %u more", r->missing->len - MISSING_SHOWN);
        return g_string_free(text, FALSE);
}

static int refuse_incomplete(struct session *s, const char *why, bool dry_run) {
        g_autofree char *read_only = dry_run ? NULL : session_read_only_reason(s);

        if (read_only)
                return cli_fail(s->cli, CTL_NO_QUORUM, "the node is read-only: %s", read_only);
        return cli_fail(s->cli, CTL_FAILED,
                        "nothing was changed: %s; try another node or time, or restore the rest "
                        "with --partial",
                        why);
}

static void print_notes(const struct revert *r, const char *incomplete) {
        const struct session *s = r->session;

        if (s->exclude[0] && session_may_be_directory(s, r->changes))
                (void)cli_fail(s->cli, 0,
                               "paths that match %s have no history and stay as they are",
                               s->exclude);
        if (r->links > 0)
                (void)cli_fail(s->cli, 0, "hard links are restored as separate files (%zu)",
                               r->links);
        for (guint i = 0; i < r->missing->len; i++) {
                cleanup_free char *shown = session_shown(s, r->missing->pdata[i]);
                (void)cli_fail(s->cli, 0, "left unchanged: %s", shown);
        }
        if (incomplete)
                (void)cli_fail(s->cli, 0, "INCOMPLETE: %s", incomplete);
}

static void print_result(const struct revert *r, bool dry_run, bool complete) {
        const struct session *s = r->session;
        cleanup_free char *shown = session_shown(s, s->path);
        g_autofree char *quoted = g_shell_quote(shown);
        size_t count = plan_count(r->plan);
        char before[POSITION_TEXT];

        plan_print(r->plan);
        position_text(s->span.end.pos, before);
        if (s->cli->json || dry_run)
                return;
        if (count == 0)
                (void)puts(complete ? "Nothing to revert." : "Nothing was reverted.");
        else
                (void)printf("Reverted %zu path%s%s. To undo: coterie revert %s --to %s\n", count,
                             count == 1 ? "" : "s", complete ? "" : ", but not all", quoted,
                             before);
}

static int cli_revert(struct cli *cli) {
        SESSION(s, cli);
        g_autoptr(GTree) changes = NULL;
        const bool dry_run = arg_given(&cli->args, "--dry-run");
        const bool partial = arg_given(&cli->args, "--partial");
        char to[WHEN_TEXT];

        int exit = session_when(cli, "--to", to);
        if (exit == 0)
                exit = session_open(&s, cli->args.words[0]);
        if (exit != 0 || (exit = session_compare(&s, to, "", &changes)) != 0)
                return exit;

        CLEANUP(plan_freep)
        struct plan *plan =
                plan_new(cli, s.root, (struct plan_options){.times = true, .split = true});
        g_autoptr(GHashTable) directories =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        g_autoptr(GPtrArray) missing = g_ptr_array_new_with_free_func(g_free);
        struct revert r = {&s, plan, changes, directories, missing, 0, 0};
        const struct position end = s.span.end.pos;
        r.exit = want_ancestors(&r, to);
        s.span.end.pos = end;
        if (r.exit == 0)
                g_tree_foreach(changes, visit, &r);
        if (r.exit != 0)
                return r.exit;

        g_autofree char *incomplete = shortfall(&r, partial);
        if (incomplete && !partial)
                return refuse_incomplete(&s, incomplete, dry_run);
        if (!dry_run && (exit = plan_submit(plan)) != 0)
                return exit;
        print_result(&r, dry_run, !incomplete);
        print_notes(&r, incomplete);
        if (dry_run)
                session_warn_if_behind(&s);
        return incomplete ? CTL_FAILED : 0;
}

const struct cli_command command_revert = COMMAND(
        "revert", "PATH", cli_revert,
        "bring a file, a directory or the tree back to an earlier state",
        .help = "Restores what was changed or deleted since WHEN, and deletes what was "
                "created, in one transaction. Above the size limit of a transaction it uses "
                "several and says so. A revert can itself be reverted. If a version is "
                "missing, nothing is changed.",
        .examples = "coterie revert /mnt/coterie/app --to '10m ago' --dry-run\n"
                    "coterie revert /mnt/coterie --to 3.1042",
        .options = OPTIONS(
                OPTION("--to WHEN", "the point in time, as for coterie history", .ago = true,
                       .required = true),
                OPTION("--dry-run", "only list what would change"),
                OPTION("--partial",
                       "if versions are missing, restore the rest; the exit status is still 1"),
                OPTION_NO_FOLLOW, OPTION_JSON));
