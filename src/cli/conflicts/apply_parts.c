/* apply_parts.c: applies conflict records in parts, each of which is one plan; see apply_run.h.
 *
 * If the daemon refuses a large part, its halves are tried, so that one bad record does not slow
 * down the others. */
#include "apply_run.h"

#include "common/interrupt.h"
#include "common/progress.h"
#include "item.h"
#include "plan/plan.h"
#include "unique.h"

#include <sys/stat.h>

struct apply_part {
        struct run *run;
        struct plan *plan;
        GPtrArray *records; /* that it fulfills */
        struct cli_problem problem;
};

/* What is in a directory has records of its own. */
static bool keeps_all(void *, const char *, bool) {
        return true;
}

static struct apply_part part_new(struct run *run) {
        const struct plan_options options = {
                .file_times = true, .is_step = true, .keeps = keeps_all};

        return (struct apply_part){run, plan_new(run->review, options), g_ptr_array_new(), {}};
}

static void part_done(struct apply_part *part) {
        plan_free(part->plan);
        g_ptr_array_unref(part->records);
        g_free(part->problem.text);
}

bool txn_can_put(const struct discarded_item *x) {
        const bool has_links = x->kind == DISCARDED_ENTRY && !S_ISDIR(x->attr.mode) &&
                               (x->attr.nlink > 1 || x->hard_link);

        return !has_links && txn_path_check(x->path) == 0;
}

/* Keeps the version that it replaces. `s` may be NULL. -ECANCELED: the part has the problem. */
static errint_t add_path(struct apply_part *part, struct stored_conflict *s,
                         const struct discarded_item *x, const struct discarded_item *old) {
        const struct txn_node now = item_to_node(old), node = item_to_node(x);
        const errint_t r =
                now.mode != 0 && !conflict_item_same(old, x) ? keep_one(part->run, old) : 0;

        if (r < 0)
                return r;
        if (s)
                g_ptr_array_add(part->records, s);
        part->problem = plan_take(part->plan, old->path, &now, &node);
        return part->problem.exit == 0 ? 0 : -ECANCELED;
}

static errint_t add_displaced(struct apply_part *part, const char *path) {
        CLEANUP(conflict_item_done) struct discarded_item old = {0};
        const struct discarded_item nothing = {.kind = DISCARDED_REMOVAL};
        struct stored_conflict *removal = policy_removal_of(part->run, path);
        errint_t r = item_read(part->run->target->root, path, &old);

        if (r < 0 || old.kind != DISCARDED_ENTRY)
                return r;
        r = policy_check_replaceable(part->run, removal, &old);
        return r ?: add_path(part, removal, &nothing, &old);
}

/* Frees the unique name at `holder`. The daemon refuses if a directory there keeps an entry. */
static errint_t add_holder(struct apply_part *part, const char *holder) {
        const struct run *run = part->run;
        const bool is_directory = mounted_type(run->target->root, holder) == S_IFDIR;
        errint_t r = add_displaced(part, holder);

        for (guint i = 0; r == 0 && is_directory && i < run->records->len; i++) {
                const struct stored_conflict *s = run->records->pdata[i];
                const struct discarded_item *x = &s->record.item;
                if (x->kind == DISCARDED_REMOVAL && path_is_below(x->path, holder) &&
                    policy_is_due(run, s))
                        r = add_displaced(part, x->path);
        }
        return r;
}

/* After an error, the part must not be submitted. */
static errint_t add_record(struct apply_part *part, struct stored_conflict *s,
                           const struct discarded_item *x, const struct discarded_item *old) {
        const char *holder = unique_names_holder(part->run->unique, s);
        const errint_t r = add_path(part, s, x, old);

        if (r < 0 || !holder)
                return r;
        return add_holder(part, holder);
}

static errint_t submit(struct apply_part *part) {
        if (part->records->len == 0)
                return 0;
        part->problem = plan_submit(part->plan);
        if (part->problem.exit != 0)
                return -ECANCELED;
        for (guint i = 0; i < part->records->len; i++) {
                g_hash_table_add(part->run->tried, part->records->pdata[i]);
                g_hash_table_add(part->run->done, part->records->pdata[i]);
        }
        return 0;
}

/* --- one record */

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
        CLEANUP(part_done) struct apply_part part = part_new(run);
        const bool was_done = g_hash_table_contains(run->done, s);
        errint_t r = check_room(run, wanted, old);

        if (r == 0)
                r = add_record(&part, s, wanted, old);
        if (r == 0)
                r = submit(&part);
        if (!was_done) /* the caller accounts for the record itself */
                g_hash_table_remove(run->done, s);
        if (r != -ECANCELED)
                return r;
        const int exit = cli_fail(run->target->cli, part.problem.exit, "%s", part.problem.text);
        return exit == CTL_CONDITION ? -EEXIST : -ECANCELED;
}

/* --- many records */

/* It passes over a record that has nothing to do, or is not for a transaction. */
static errint_t queue(struct apply_part *part, struct stored_conflict *s) {
        CLEANUP(conflict_item_done) struct discarded_item x = {0}, old = {0};
        const struct run *run = part->run;

        if (g_hash_table_contains(run->done, s) || apply_read_wanted(run, s, &x) < 0 ||
            !txn_can_put(&x) || policy_read_seen(run, s, &old) < 0)
                return 0;
        const bool same = conflict_item_same(&old, &x);
        if (!same && policy_check_replaceable(run, s, &old) < 0)
                return 0;
        if (same && (x.kind == DISCARDED_REMOVAL || S_ISDIR(x.attr.mode) || old.attr.nlink > 1))
                return 0;
        return add_record(part, s, &x, &old);
}

static bool attempt(struct run *run, void *const *records, guint n) {
        CLEANUP(part_done) struct apply_part part = part_new(run);
        errint_t r = 0;

        for (guint i = 0; i < n && r == 0 && !interrupted(); i++)
                r = queue(&part, records[i]);
        run->keep_failed = false; /* the next try reports it */
        return r == 0 && !interrupted() && submit(&part) == 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): it halves n */
static void apply_in_halves(struct run *run, void *const *records, guint n) {
        if (interrupted() || attempt(run, records, n) || n == 1)
                return;
        apply_in_halves(run, records, n / 2);
        apply_in_halves(run, records + n / 2, n - n / 2);
}

/* A move has two paths, so that such a part may be too large. Then its halves are tried too. */
void txn_put_many(struct run *run, const GPtrArray *records) {
        for (guint first = 0, end = 0; first < records->len; first = end) {
                uint64_t bytes = 0;
                for (; end < records->len && end - first < LIMIT_TXN_PATHS; end++) {
                        bytes += ((struct stored_conflict *)records->pdata[end])
                                         ->record.item.attr.size;
                        if (end > first && bytes > LIMIT_TXN_CONTENT)
                                break;
                }
                apply_in_halves(run, records->pdata + first, end - first);
                progress_step(run->target->cli, "applying", run->records->len, PROGRESS_SHARE);
                progress_done(g_hash_table_size(run->tried));
        }
}
