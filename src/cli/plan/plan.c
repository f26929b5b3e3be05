/* plan.c: see plan.h. */
#include "plan.h"

#include "batches.h"
#include "mounted/mounted.h"
#include "txn/delegated.h"
#include "txn/submit.h"

#include <sys/stat.h>

struct plan_item {
        struct txn_entry entry; /* owns path, xattrs and content */
        const char *verb;       /* NULL: a directory that only has to keep its mtime */
        bool is_directory;
        char *from; /* of a note; may be NULL */
};

struct plan {
        const struct cli *cli;
        int root;
        struct mounted_cursor cursor; /* the conditions notice what it misses */
        struct review *review;
        struct plan_options options;
        struct read_set *read; /* paths that were wanted or are deleted */
        struct overlap *overlap;
        char *pruned; /* the argument of plan_prune; may be NULL */
        bool confirmed;
        bool is_blind;    /* it has an entry from plan_add, and has read nothing */
        GHashTable *gone; /* directories that are deleted or replaced */
        GHashTable *dirs; /* with options.times: unchanged directory -> struct plan_item */
        GPtrArray *items; /* struct plan_item */
        GPtrArray *notes; /* likewise, but only printed */
        size_t count;     /* of items with a verb */
        uint64_t bytes;   /* of their contents */
};

static void item_free(void *p) {
        struct plan_item *x = p;

        free((void *)(uintptr_t)x->entry.path);
        g_free((void *)(uintptr_t)x->entry.node.xattrs);
        blob_unref(x->entry.node.content);
        g_free(x->from);
        free(x);
}

struct plan *plan_new(struct review *review, struct plan_options options) {
        const struct cli *cli = review_cli(review);
        struct plan *p = NEW(struct plan);

        *p = (struct plan){.cli = cli,
                           .root = review_top(review),
                           .cursor.root = review_top(review),
                           .review = review,
                           .options = options,
                           .read = read_set_new(options.times),
                           .overlap = options.is_step ? NULL : overlap_new(cli),
                           .gone = g_hash_table_new_full(g_str_hash, g_str_equal, free, NULL),
                           .dirs = g_hash_table_new_full(g_str_hash, g_str_equal, NULL, item_free),
                           .items = g_ptr_array_new_with_free_func(item_free),
                           .notes = g_ptr_array_new_with_free_func(item_free)};
        return p;
}

void plan_free(struct plan *p) {
        if (!p)
                return;
        mounted_cursor_done(&p->cursor);
        read_set_free(p->read);
        overlap_free(p->overlap);
        g_free(p->pruned);
        g_hash_table_unref(p->gone);
        g_hash_table_unref(p->dirs);
        g_ptr_array_unref(p->items);
        g_ptr_array_unref(p->notes);
        free(p);
}

size_t plan_count(const struct plan *p) {
        return p->count + p->notes->len;
}

/* --- comparing */

static bool same_type(const struct txn_node *a, const struct txn_node *b) {
        return (a->mode & S_IFMT) == (b->mode & S_IFMT);
}

static bool same_content(const struct txn_node *a, const struct txn_node *b) {
        return same_type(a, b) && a->rdev == b->rdev && blob_equal(a->content, b->content);
}

/* NULL if there is no difference. */
static const char *verb_for(const struct plan *p, const struct txn_node *now,
                            const struct txn_node *wanted) {
        if (!now->mode || !wanted->mode)
                return wanted->mode ? "create" : now->mode ? "delete" : NULL;
        if (!mounted_same(now, wanted))
                return same_content(now, wanted) ? "update" : "replace";
        const bool counts = p->options.times || (p->options.file_times && !S_ISDIR(now->mode));
        return counts && timestamp_cmp(now->mtime, wanted->mtime) != 0 ? "update" : NULL;
}

static struct plan_item *item_new(const struct plan *p, const char *path,
                                  const struct txn_node *now, const struct txn_node *wanted) {
        struct plan_item *x = NEW(struct plan_item);
        struct txn_entry *e = &x->entry;
        bool same = same_content(now, wanted);

        x->verb = verb_for(p, now, wanted);
        x->is_directory = S_ISDIR(wanted->mode ? wanted->mode : now->mode);
        *e = (struct txn_entry){.path = xstrdup(path),
                                .action = wanted->mode ? TXN_PUT : TXN_DELETE,
                                .condition = now->mode ? TXN_IF_STATE : TXN_IF_ABSENT,
                                .state = txn_node_state(now),
                                .set = TXN_SET_ALL,
                                .node = *wanted};
        if (!S_ISLNK(wanted->mode) && (same || !S_ISREG(wanted->mode)))
                e->set &= ~(unsigned)TXN_SET_CONTENT;
        if (p->options.revokes && S_ISREG(now->mode) && e->set & TXN_SET_CONTENT)
                e->set |= TXN_REVOKE;
        if (same && !p->options.times)
                e->set &= ~(unsigned)TXN_SET_MTIME;
        if (p->options.file_times && !(S_ISDIR(now->mode) && x->is_directory))
                e->set |= TXN_SET_MTIME | TXN_SET_ATIME;
        e->node.xattrs = g_memdup2(wanted->xattrs, wanted->xattrs_len);
        e->node.content = e->set & TXN_SET_CONTENT ? blob_ref(wanted->content) : NULL;
        return x;
}

static struct cli_problem changed_meanwhile(const char *path) {
        return submit_path_problem(CTL_CONDITION, path,
                                   "it was changed in the meantime; nothing was changed");
}

static struct cli_problem reading_problem(const struct plan *p, const char *path, errint_t error) {
        if (error == 0)
                return CLI_NO_PROBLEM;
        if (error == -ENOENT || error == -ENOTDIR || error == -ESTALE || error == -ENODATA)
                return changed_meanwhile(path);
        if (error == -EACCES && delegated_user(p->cli))
                return submit_path_problem(
                        CTL_FAILED, path,
                        "permission denied; if it is yours, make it readable with "
                        "chmod");
        if (error == -EXDEV)
                return submit_path_problem(CTL_FAILED, path, "another filesystem is mounted there");
        return submit_path_problem(CTL_FAILED, path, strerror(-error));
}

static struct cli_problem read_path(struct plan *p, const char *path, struct mounted_state *ret) {
        const errint_t r = txn_path_check(path);

        if (r == -EINVAL)
                return submit_path_problem(CTL_FAILED, path,
                                           "a virtual file, not part of the tree");
        return reading_problem(p, path, r ?: mounted_cursor_read(&p->cursor, path, ret));
}

static struct cli_problem compare(struct plan *p, const char *path, const struct txn_node *now,
                                  const struct txn_node *wanted) {
        if (read_set_has(p->read, path))
                return CLI_NO_PROBLEM;
        read_set_add(p->read, path, now);
        if (S_ISDIR(now->mode) && !S_ISDIR(wanted->mode))
                (void)g_hash_table_add(p->gone, xstrdup(path));
        struct plan_item *x = item_new(p, path, now, wanted);
        if (!x->verb && x->is_directory && p->options.times) {
                (void)g_hash_table_insert(p->dirs, (void *)(uintptr_t)x->entry.path, x);
        } else if (!x->verb) {
                item_free(x);
        } else {
                g_ptr_array_add(p->items, x);
                p->count++;
                p->bytes += blob_size(x->entry.node.content);
        }
        if (!p->options.split && (p->count > LIMIT_TXN_PATHS || p->bytes > LIMIT_TXN_CONTENT))
                return submit_too_large();
        return CLI_NO_PROBLEM;
}

/* *ret_mode is what the tree has there. */
static struct cli_problem delete_path(struct plan *p, const char *path, uint32_t *ret_mode) {
        CLEANUP(mounted_state_done) struct mounted_state now = {};
        const struct cli_problem problem = read_path(p, path, &now);

        if (problem.exit != 0)
                return problem;
        *ret_mode = now.node.mode;
        return compare(p, path, &now.node, &(struct txn_node){});
}

static bool is_kept(const struct plan *p, const char *path, bool is_directory) {
        return p->options.keeps && p->options.keeps(p->options.ctx, path, is_directory);
}

static bool is_protected(const struct plan *p, const char *path, bool is_directory) {
        return (p->options.protects && p->options.protects(p->options.ctx, path, is_directory)) ||
               review_protects(p->review, path, is_directory);
}

static struct cli_problem enter(const struct plan *p, struct mounted_walk *walk,
                                const char *directory) {
        return reading_problem(p, directory, mounted_walk_enter(walk, directory));
}

/* *ret_path is a protected entry at any depth of the directory, or NULL. g_free it. */
static struct cli_problem find_protected(const struct plan *p, const char *path, char **ret_path) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = p->root};

        if (p->options.keeps && !p->options.protects) /* its caller sees to that */
                return CLI_NO_PROBLEM;
        struct cli_problem problem = enter(p, &walk, path);
        for (const struct mounted_entry *e; problem.exit == 0 && (e = mounted_walk_next(&walk));) {
                if (is_protected(p, e->path, e->is_directory)) {
                        *ret_path = g_strdup(e->path);
                        break;
                }
                if (e->is_directory)
                        problem = enter(p, &walk, e->path);
        }
        return problem;
}

static bool is_never_deleted(void *plan, const char *path, bool is_directory) {
        return is_kept(plan, path, is_directory) || is_protected(plan, path, is_directory);
}

static struct cli_problem prune(struct plan *p, const char *path) {
        CLEANUP(mounted_walk_done) struct mounted_walk walk = {.root = p->root};

        if (!S_ISDIR(mounted_type(p->root, path)))
                return CLI_NO_PROBLEM;
        struct cli_problem problem = enter(p, &walk, path);
        for (const struct mounted_entry *e; problem.exit == 0 && (e = mounted_walk_next(&walk));) {
                g_autofree char *parent = g_path_get_dirname(e->path);
                uint32_t mode = e->is_directory ? S_IFDIR : 0;
                g_autofree char *protected_path = NULL;
                const bool stays = read_set_has(p->read, e->path);
                if (is_never_deleted(p, e->path, e->is_directory))
                        continue;
                /* A directory that goes was searched already. */
                if (!stays && e->is_directory && !g_hash_table_contains(p->gone, parent))
                        problem = find_protected(p, e->path, &protected_path);
                if (!stays && !protected_path && problem.exit == 0)
                        problem = delete_path(p, e->path, &mode);
                if (S_ISDIR(mode) && problem.exit == 0)
                        problem = enter(p, &walk, e->path);
        }
        return problem;
}

struct cli_problem plan_prune(struct plan *p, const char *path) {
        PRE(!p->pruned);
        p->pruned = g_strdup(path);
        read_set_cover(p->read, (struct subtree){path, .pruned = true, is_never_deleted, p});
        return prune(p, path);
}

void plan_cover(struct plan *p, const char *path, path_test_fn ignores) {
        read_set_cover(p->read, (struct subtree){path, .ignores = ignores, p->options.ctx});
}

struct cli_problem plan_keep(struct plan *p, const char *path) {
        CLEANUP(mounted_state_done) struct mounted_state now = {};
        const errint_t r = txn_path_check(path) ?: mounted_cursor_read(&p->cursor, path, &now);

        if (r == -EINVAL || r == -EXDEV)
                return CLI_NO_PROBLEM;
        if (r < 0)
                return reading_problem(p, path, r);
        return compare(p, path, &now.node, &now.node);
}

static struct cli_problem take(struct plan *p, const char *path, const struct txn_node *now,
                               const struct txn_node *node) {
        g_autofree char *protected_path = NULL;
        struct cli_problem problem = compare(p, path, now, node);

        if (problem.exit != 0 || !S_ISDIR(now->mode) || S_ISDIR(node->mode))
                return problem;
        problem = find_protected(p, path, &protected_path);
        if (problem.exit != 0)
                return problem;
        if (!protected_path)
                return prune(p, path);
        cleanup_free char *name = cli_shown(strrchr(protected_path, '/') + 1);
        g_autofree char *why = g_strdup_printf(
                "replacing this directory would delete a %s in it; move that away first", name);
        return submit_path_problem(CTL_FAILED, path, why);
}

struct cli_problem plan_take(struct plan *p, const char *path, const struct txn_node *now,
                             const struct txn_node *node) {
        CLEANUP(mounted_state_done) struct mounted_state read = {};

        if (now)
                return take(p, path, now, node);
        const struct cli_problem problem = read_path(p, path, &read);
        if (problem.exit != 0)
                return problem;
        return take(p, path, &read.node, node);
}

struct cli_problem plan_want(struct plan *p, struct wanted_path wanted) {
        CLEANUP(mounted_state_done) struct mounted_state read = {};

        if (review_spares(p->review, wanted.path, &wanted.node))
                return CLI_NO_PROBLEM;
        if (!wanted.now) {
                const struct cli_problem problem = read_path(p, wanted.path, &read);
                if (problem.exit != 0)
                        return problem;
                wanted.now = &read.node;
        }
        const struct txn_node result = review_add(p->review, wanted);
        return take(p, wanted.path, wanted.now, &result);
}

void plan_add(struct plan *p, const struct txn_entry *entry) {
        struct plan_item *x = NEW(struct plan_item);

        PRE(p->items->len == 0 && !p->overlap);
        x->entry = *entry;
        x->entry.path = xstrdup(entry->path);
        x->entry.node.xattrs = g_memdup2(entry->node.xattrs, entry->node.xattrs_len);
        x->entry.node.content = blob_ref(entry->node.content);
        g_ptr_array_add(p->items, x);
        p->is_blind = true;
}

/* --- printing */

static int items_depth_first(const void *a, const void *b) {
        return txn_path_cmp((*(struct plan_item *const *)a)->entry.path,
                            (*(struct plan_item *const *)b)->entry.path);
}

void plan_note(struct plan *p, const char *verb, const char *from, const char *path,
               bool is_directory) {
        struct plan_item *x = NEW(struct plan_item);

        *x = (struct plan_item){.entry.path = xstrdup(path),
                                .verb = verb,
                                .is_directory = is_directory,
                                .from = g_strdup(from)};
        g_ptr_array_add(p->notes, x);
}

void plan_note_earlier(struct plan *p, struct plan *earlier) {
        g_ptr_array_sort(earlier->items, items_depth_first);
        g_ptr_array_extend_and_steal(p->notes, earlier->notes);
        earlier->notes = g_ptr_array_new();
        for (guint i = 0; i < earlier->items->len; i++) {
                const struct plan_item *x = earlier->items->pdata[i];
                if (x->verb)
                        plan_note(p, x->verb, NULL, x->entry.path, x->is_directory);
        }
}

static void set_path(json_t *o, const char *key, const char *hex_key, const char *path) {
        g_autofree char *valid = g_utf8_make_valid(path, -1);

        (void)json_object_set_new(o, key, json_string(valid));
        if (strcmp(valid, path) == 0)
                return;
        g_autoptr(GString) hex = g_string_new(NULL);
        for (const char *c = path; *c; c++)
                g_string_append_printf(hex, "%02x", (unsigned char)*c);
        (void)json_object_set_new(o, hex_key, json_string(hex->str));
}

static json_t *describe(const struct plan_item *x) {
        json_t *o = json_pack("{s:s}", "action", x->verb);

        set_path(o, "path", "path_hex", x->entry.path);
        (void)json_object_set_new(o, "directory", json_boolean(x->is_directory));
        if (x->from)
                set_path(o, "from", "from_hex", x->from);
        return o;
}

static void print_item(const struct plan_item *x) {
        cleanup_free char *path = cli_shown(x->entry.path);
        cleanup_free char *from = x->from ? cli_shown(x->from) : NULL;
        const char *slash = x->is_directory && x->entry.path[1] ? "/" : "";

        if (from)
                (void)printf("%-7s %s%s -> %s%s\n", x->verb, from, slash, path, slash);
        else
                (void)printf("%-7s %s%s\n", x->verb, path, slash);
}

void plan_print(struct plan *p) {
        plan_print_with(p, NULL);
}

void plan_print_with(struct plan *p, json_t *more) {
        json_t *changes = json_array(), *all = json_pack("{s:o}", "changes", changes);
        const size_t notes = p->notes->len;

        g_ptr_array_sort(p->items, items_depth_first);
        for (size_t i = 0; i < notes + p->items->len; i++) {
                const struct plan_item *x =
                        i < notes ? p->notes->pdata[i] : p->items->pdata[i - notes];
                if (x->verb && p->cli->json)
                        (void)json_array_append_new(changes, describe(x));
                else if (x->verb)
                        print_item(x);
        }
        (void)json_object_set_new(all, "changed", json_boolean(json_array_size(changes) > 0));
        (void)json_object_update(all, more); /* fails for NULL */
        if (p->cli->json)
                cli_print_json(all);
        json_decref(all);
}

/* --- submitting */

/* A change of an entry would give an unchanged directory a new mtime. */
static void keep_directory_times(struct plan *p) {
        for (size_t i = 0, n = p->items->len; i < n; i++) {
                const struct plan_item *x = p->items->pdata[i];
                g_autofree char *parent = g_path_get_dirname(x->entry.path);
                void *dir = NULL;
                if (x->verb && g_hash_table_steal_extended(p->dirs, parent, NULL, &dir))
                        g_ptr_array_add(p->items, dir);
        }
        g_ptr_array_sort(p->items, items_depth_first);
}

GArray *plan_entries(struct plan *p) {
        GArray *all = g_array_new(false, false, sizeof(struct txn_entry));

        keep_directory_times(p);
        for (size_t i = 0; i < p->items->len; i++)
                g_array_append_val(all, ((struct plan_item *)p->items->pdata[i])->entry);
        return all;
}

bool plan_may_split(struct plan *p) {
        g_autoptr(GArray) all = plan_entries(p);

        return batches_count_first(p->cli, all) < all->len;
}

static struct cli_problem send_entries(struct plan *p, const GArray *all, bool dry_run) {
        enum submit_outcome outcome = SUBMIT_TOO_LARGE;
        struct cli_problem problem = CLI_NO_PROBLEM;

        /* Only the daemon knows exactly how much of a user's transaction fits. */
        if (!p->options.split || !delegated_user(p->cli) ||
            batches_count_first(p->cli, all) == all->len)
                problem = submit_entries(p->cli, (void *)all->data, all->len, dry_run, &outcome);
        if (outcome != SUBMIT_TOO_LARGE || !p->options.split)
                return problem;
        (void)cli_drop(problem); /* it is split instead */
        if (dry_run)
                return CLI_NO_PROBLEM;
        return batches_submit(p->cli, all, p->gone);
}

/* Call it just after a transaction has returned. After a gap, only a listing shows new names. */
static struct cli_problem refuse_if_changed(struct plan *p) {
        const guint planned = p->items->len;

        overlap_update(p->overlap);
        const char *path = read_set_find_change(p->read, p->overlap, SUSPECT_CERTAIN);
        if (path)
                return changed_meanwhile(path);
        if (!p->pruned || !overlap_has_gap(p->overlap))
                return CLI_NO_PROBLEM;
        mounted_cursor_done(&p->cursor);
        const struct cli_problem problem = prune(p, p->pruned);
        if (problem.exit != 0 || p->items->len == planned)
                return problem;
        return changed_meanwhile(((const struct plan_item *)p->items->pdata[planned])->entry.path);
}

/* If the caller has made changes itself, it is too late to refuse. */
static struct cli_problem make_changes(struct plan *p, const GArray *entries) {
        const bool begun = p->notes->len > 0;
        const bool several_steps = begun || batches_count_first(p->cli, entries) < entries->len;
        struct cli_problem problem = CLI_NO_PROBLEM;

        if (!begun)
                problem = submit_try_catch_up(p->cli);
        if (!begun && problem.exit == 0)
                problem = refuse_if_changed(p);
        if (problem.exit == 0)
                problem = send_entries(p, entries, false);
        if (problem.exit != 0)
                return problem;
        overlap_update_to_own(p->overlap);
        p->confirmed = !overlap_has_gap(p->overlap) &&
                       !read_set_find_change(p->read, p->overlap,
                                             several_steps ? SUSPECT_ALL : SUSPECT_POSSIBLE);
        return CLI_NO_PROBLEM;
}

/* Conditions take room in every node's log, so they are sent only if the feed leaves a doubt. */
static struct cli_problem change_nothing(struct plan *p, const GArray *checks) {
        struct cli_problem problem = submit_entries(p->cli, nullptr, 0, false, nullptr);

        overlap_update(p->overlap);
        p->confirmed = !overlap_has_gap(p->overlap) &&
                       !read_set_find_change(p->read, p->overlap, SUSPECT_ALL);
        if (problem.exit != 0 || p->confirmed)
                return problem;
        problem = send_entries(p, checks, false);
        if (problem.exit == 0)
                problem = refuse_if_changed(p);
        /* A gap does not count now: comparing again would show no more than this plan has. */
        p->confirmed = !read_set_find_change(p->read, p->overlap, SUSPECT_POSSIBLE);
        return problem;
}

struct cli_problem plan_check(struct plan *p) {
        g_autoptr(GArray) entries = plan_entries(p);

        return review_check(p->review, (void *)entries->data, entries->len);
}

static struct cli_problem check_unless_passed(struct plan *p) {
        if (review_has_passed(p->review))
                return CLI_NO_PROBLEM;
        return plan_check(p);
}

struct cli_problem plan_submit(struct plan *p) {
        const struct cli_problem problem = check_unless_passed(p);

        if (problem.exit != 0)
                return problem;
        g_autoptr(GArray) entries = plan_entries(p);
        if (!p->is_blind)
                read_set_add_checks(p->cli, p->read, entries);
        if (p->overlap && plan_count(p) == 0)
                return change_nothing(p, entries);
        p->confirmed = !p->overlap || !read_set_needs_overlap(p->read);
        if (p->confirmed)
                return send_entries(p, entries, false);
        return make_changes(p, entries);
}

bool plan_is_confirmed(const struct plan *p) {
        return p->confirmed;
}

struct cli_problem plan_dry_run(struct plan *p) {
        const struct cli_problem problem = check_unless_passed(p);

        if (problem.exit != 0)
                return problem;
        g_autoptr(GArray) entries = plan_entries(p);
        return send_entries(p, entries, true);
}
