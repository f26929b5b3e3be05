/* apply_txn.c: applies conflict records by transactions; see apply_run.h.
 *
 * Each entry has the condition that its path is still as it was read. If the daemon refuses a large
 * transaction, its halves are tried, so that one bad record does not slow down the others. */
#include "apply_run.h"

#include "common/interrupt.h"
#include "common/progress.h"
#include "item.h"
#include "later.h"
#include "txn/submit.h"
#include "unique.h"

#include <sys/stat.h>

/* The change of one path. A record's steps go into one transaction; a move has several. */
struct apply_step {
        struct stored_conflict *record; /* that it fulfills, or NULL */
        struct txn_entry entry;         /* which owns its path, xattrs and content */
        bool is_first;                  /* of its record's */
};

static void step_clear(void *step) {
        struct txn_entry *e = &((struct apply_step *)step)->entry;

        g_free((void *)(uintptr_t)e->path);
        g_free((void *)(uintptr_t)e->node.xattrs);
        blob_unref(e->node.content);
}

static GArray *steps_new(void) {
        GArray *steps = g_array_new(FALSE, FALSE, sizeof(struct apply_step));

        g_array_set_clear_func(steps, step_clear);
        return steps;
}

bool txn_can_put(const struct discarded_item *x) {
        const bool has_links = x->kind == DISCARDED_ENTRY && !S_ISDIR(x->attr.mode) &&
                               (x->attr.nlink > 1 || x->hard_link);

        return !has_links && txn_path_check(x->path) == 0;
}

/* --- steps */

static unsigned what_to_set(const struct discarded_item *x, const struct discarded_item *old) {
        unsigned set = TXN_SET_ALL | TXN_SET_ATIME;

        if (!S_ISREG(x->attr.mode) && !S_ISLNK(x->attr.mode))
                set &= ~(unsigned)TXN_SET_CONTENT;
        if (S_ISDIR(x->attr.mode) && S_ISDIR(old->attr.mode)) /* it keeps its own times */
                set &= ~(unsigned)(TXN_SET_MTIME | TXN_SET_ATIME);
        return set;
}

/* Keeps the version that the step replaces. */
static errint_t add_step(struct run *run, struct apply_step step, const struct discarded_item *x,
                         const struct discarded_item *old, GArray *steps) {
        const bool exists = old->kind == DISCARDED_ENTRY;
        struct txn_entry *e = &step.entry;
        errint_t r = exists && !conflict_item_same(old, x) ? keep_one(run, old) : 0;

        if (r < 0)
                return r;
        *e = (struct txn_entry){.path = g_strdup(old->path),
                                .action = TXN_DELETE,
                                .condition = exists ? TXN_IF_STATE : TXN_IF_ABSENT,
                                .state = later_state(old),
                                .node = item_to_node(x)};
        if (x->kind == DISCARDED_ENTRY) {
                e->action = TXN_PUT;
                e->set = what_to_set(x, old);
        }
        e->node.xattrs = g_memdup2(e->node.xattrs, e->node.xattrs_len);
        e->node.content = blob_ref(e->node.content);
        g_array_append_val(steps, step);
        return 0;
}

static errint_t add_displaced(struct run *run, const char *path, GArray *steps) {
        CLEANUP(conflict_item_done) struct discarded_item old = {0};
        const struct discarded_item nothing = {.kind = DISCARDED_REMOVAL};
        struct stored_conflict *removal = policy_removal_of(run, path);
        errint_t r = item_read(run->target->root, path, &old);

        if (r < 0 || old.kind != DISCARDED_ENTRY)
                return r;
        r = policy_check_replaceable(run, removal, &old);
        return r < 0 ? r
                     : add_step(run, (struct apply_step){.record = removal}, &nothing, &old, steps);
}

/* Frees the unique name at `holder`. The daemon refuses if a directory there keeps an entry. */
static errint_t add_holder(struct run *run, const char *holder, GArray *steps) {
        const bool is_directory = mounted_type(run->target->root, holder) == S_IFDIR;
        errint_t r = add_displaced(run, holder, steps);

        for (guint i = 0; r == 0 && is_directory && i < run->records->len; i++) {
                const struct stored_conflict *s = run->records->pdata[i];
                const struct discarded_item *x = &s->record.item;
                if (x->kind == DISCARDED_REMOVAL && path_is_below(x->path, holder) &&
                    policy_is_due(run, s))
                        r = add_displaced(run, x->path, steps);
        }
        return r;
}

/* After an error, `steps` is as before. */
static errint_t add_record(struct run *run, struct stored_conflict *s,
                           const struct discarded_item *x, const struct discarded_item *old,
                           GArray *steps) {
        const char *holder = unique_names_holder(run->unique, s);
        const guint before = steps->len;
        errint_t r =
                add_step(run, (struct apply_step){.record = s, .is_first = true}, x, old, steps);

        if (r == 0 && holder)
                r = add_holder(run, holder, steps);
        if (r < 0)
                g_array_set_size(steps, before);
        return r;
}

/* --- submitting */

static gint entries_by_path(gconstpointer a, gconstpointer b) {
        return txn_path_cmp((*(struct txn_entry *const *)a)->path,
                            (*(struct txn_entry *const *)b)->path);
}

static errint_t build(struct apply_step *steps, guint n, struct txn_builder *b) {
        g_autoptr(GPtrArray) entries = g_ptr_array_sized_new(n);
        errint_t r = 0;

        for (guint i = 0; i < n; i++)
                g_ptr_array_add(entries, &steps[i].entry);
        g_ptr_array_sort(entries, entries_by_path);
        for (guint i = 0; r == 0 && i < n; i++)
                r = txn_builder_add(b, entries->pdata[i]);
        return r;
}

static void mark_done(struct run *run, const struct apply_step *steps, guint n) {
        for (guint i = 0; i < n; i++) {
                if (!steps[i].record)
                        continue;
                g_hash_table_add(run->tried, steps[i].record);
                g_hash_table_add(run->done, steps[i].record);
        }
}

/* The errors that have a remedy here, and that the daemon would report in other words. */
static errint_t check_room(const struct run *run, const struct discarded_item *x,
                           const struct discarded_item *old) {
        g_autoptr(GPtrArray) entries = NULL;
        cleanup_fd int parent = -1;
        const char *name = "";
        errint_t r = mounted_parent(run->target->root, x->path, &parent, &name);

        if (r < 0 || !S_ISDIR(old->attr.mode) ||
            (x->kind == DISCARDED_ENTRY && S_ISDIR(x->attr.mode)))
                return r;
        r = mounted_list(run->target->root, x->path, &entries);
        return r == 0 && entries->len > 0 ? -ENOTEMPTY : r;
}

errint_t txn_put(struct run *run, struct stored_conflict *s, const struct discarded_item *wanted,
                 const struct discarded_item *old) {
        g_autoptr(GArray) steps = steps_new();
        CLEANUP(txn_builder_done) struct txn_builder builder;

        txn_builder_init(&builder);
        errint_t r = check_room(run, wanted, old);
        if (r == 0)
                r = add_record(run, s, wanted, old, steps);
        if (r == 0)
                r = build((void *)steps->data, steps->len, &builder);
        if (r < 0)
                return r;
        const int exit = submit_txn(run->target->cli, &builder);
        if (exit != 0)
                return exit == CTL_CONDITION ? -EEXIST : -ECANCELED;
        /* The caller accounts for the record itself. */
        mark_done(run, &g_array_index(steps, struct apply_step, 1), steps->len - 1);
        return 0;
}

/* --- many records */

static bool attempt(struct run *run, struct apply_step *steps, guint n) {
        CLEANUP(txn_builder_done) struct txn_builder builder;

        txn_builder_init(&builder);
        return build(steps, n, &builder) == 0 &&
               cli_drop(submit_try_txn(run->target->cli, &builder)) == 0;
}

/* Where a record begins near the middle; 0 if the steps are those of one record. */
static guint find_middle(const struct apply_step *steps, guint n) {
        for (guint i = n / 2; i > 0; i--)
                if (steps[i].is_first)
                        return i;
        for (guint i = n / 2 + 1; i < n; i++)
                if (steps[i].is_first)
                        return i;
        return 0;
}

static void submit_in_parts(struct run *run, struct apply_step *steps, guint n) {
        if (n == 0 || interrupted())
                return;
        if (attempt(run, steps, n)) {
                mark_done(run, steps, n);
                return;
        }
        const guint middle = find_middle(steps, n);
        if (middle == 0)
                return;
        submit_in_parts(run, steps, middle);
        submit_in_parts(run, steps + middle, n - middle);
}

/* A file that is right keeps its inode and its other names, and only gets the record's times. */
static void reduce_to_times(struct txn_entry *e) {
        e->set &= TXN_SET_MTIME | TXN_SET_ATIME;
        blob_unref(steal_pointer(&e->node.content));
}

/* Returns the size of the content that it has added. */
static uint64_t queue(struct run *run, struct stored_conflict *s, GArray *steps) {
        CLEANUP(conflict_item_done) struct discarded_item x = {0}, old = {0};
        const guint first = steps->len;

        if (apply_read_wanted(run, s, &x) < 0 || !txn_can_put(&x) ||
            policy_read_seen(run, s, &old) < 0)
                return 0;
        const bool same = conflict_item_same(&old, &x);
        if (!same && policy_check_replaceable(run, s, &old) < 0)
                return 0;
        if (same && (x.kind == DISCARDED_REMOVAL || S_ISDIR(x.attr.mode) || old.attr.nlink > 1))
                return 0; /* nothing to do, or not for a transaction */
        if (add_record(run, s, &x, &old, steps) < 0) {
                run->keep_failed = false; /* the next try reports it */
                return 0;
        }
        if (!same)
                return blob_size(x.content);
        reduce_to_times(&g_array_index(steps, struct apply_step, first).entry);
        return 0;
}

void txn_put_many(struct run *run, const GPtrArray *records) {
        g_autoptr(GArray) steps = steps_new();
        uint64_t bytes = 0;

        for (guint i = 0; i < records->len && !interrupted(); i++) {
                const struct stored_conflict *next =
                        records->pdata[MIN_OF(i + 1, records->len - 1)];
                bytes += queue(run, records->pdata[i], steps);
                /* A move has two steps. If a larger one exceeds the limit, halves are tried. */
                if (i + 1 < records->len && steps->len + 2 <= LIMIT_TXN_PATHS &&
                    bytes + next->record.item.attr.size <= LIMIT_TXN_CONTENT)
                        continue;
                submit_in_parts(run, (void *)steps->data, steps->len);
                g_array_set_size(steps, 0);
                bytes = 0;
                progress_step(run->target->cli, "applying", run->records->len, PROGRESS_SHARE);
                progress_done(g_hash_table_size(run->tried));
        }
}
