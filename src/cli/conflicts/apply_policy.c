/* apply_policy.c: what `conflicts apply` holds back, refuses, or asks about; see apply_run.h. */
#include "apply_run.h"

#include "common/consent.h"
#include "common/interrupt.h"
#include "common/progress.h"
#include "item.h"
#include "later.h"
#include "plan/spared.h"
#include "unique.h"

#include <sys/stat.h>

#define UNDECIDED_SHOWN 20u
#define SEEN_BYTES_MAX  (64 * MIB)

/* --- locks and cluster-id (plan/spared.h) */

static bool is_of_lock(const struct run *run, const struct discarded_item *x) {
        const struct rule_shaper *rules = run->target->rules;

        if (x->kind == DISCARDED_SETTING || x->path[0] != '/' || !rule_shaper_has_locks(rules))
                return false;
        const bool is_directory =
                S_ISDIR(x->attr.mode) || (rule_shaper_is_lock(rules, x->path) &&
                                          mounted_type(run->target->root, x->path) == S_IFDIR);
        return spared_is_in_lock(rules, "/", x->path, is_directory);
}

static bool is_of_id(const struct run *run, const struct discarded_item *x) {
        return x->kind != DISCARDED_SETTING && spared_is_id(run->target->rules, x->path);
}

static void take_out_spared(struct run *run, GPtrArray *spared) {
        guint kept = 0;

        for (guint i = 0; i < run->records->len; i++) {
                struct stored_conflict *s = run->records->pdata[i];
                const struct discarded_item *x = &s->record.item;
                if (s->record.incomplete || !(is_of_lock(run, x) || is_of_id(run, x))) {
                        run->records->pdata[kept++] = s;
                        continue;
                }
                g_hash_table_remove(run->chosen, s);
                g_ptr_array_add(spared, s);
        }
        g_ptr_array_set_size(run->records, (gint)kept);
}

/* --- estimates, and paths that have changed since */

static void look_at_all(struct run *run) {
        CLEANUP(later_freep) struct later *later = later_new(run->target, run->dir);
        uint64_t bytes = 0;

        progress_step(run->target->cli, "looking for changes", run->records->len, PROGRESS_SHARE);
        for (size_t i = 0; i < run->records->len && !interrupted(); i++) {
                struct stored_conflict *s = run->records->pdata[i];
                progress_done(i);
                if (s->record.incomplete)
                        continue;
                CLEANUP(conflict_item_done) struct discarded_item seen = {0};
                const struct later_look look = later_look(later, s, &seen);
                const uint64_t size = blob_allocated(seen.content) + seen.xattrs_len;
                g_hash_table_insert(run->looks, s, g_memdup2(&look, sizeof(look)));
                if (seen.kind == DISCARDED_NONE || bytes + size > SEEN_BYTES_MAX)
                        continue;
                bytes += size;
                g_hash_table_insert(run->seen, s, g_memdup2(&seen, sizeof(seen)));
                seen = (struct discarded_item){0};
        }
}

errint_t policy_read_seen(const struct run *run, const struct stored_conflict *s,
                          struct discarded_item *ret) {
        const struct discarded_item *seen = g_hash_table_lookup(run->seen, s);

        if (!seen)
                return apply_read_current(run->target, &s->record.item, ret);
        *ret = conflict_item_copy(seen);
        return 0;
}

bool policy_holds_back(const struct run *run, const struct stored_conflict *s) {
        const struct later_look *look = g_hash_table_lookup(run->looks, s);

        return look &&
               (look->change != LATER_NONE || s->record.item.certainty == CERTAINTY_ESTIMATED);
}

void policy_report(struct run *run, const struct stored_conflict *s) {
        const struct later_look *look = g_hash_table_lookup(run->looks, s);

        run->exit = s->record.item.certainty == CERTAINTY_ESTIMATED
                            ? print_failure(run->target->cli, &s->record, ESTIMATE_TEXT)
                            : print_held_back(run->target->cli, &s->record, look->change);
}

errint_t policy_check_replaceable(const struct run *run, const struct stored_conflict *s,
                                  const struct discarded_item *old) {
        const struct later_look *look = g_hash_table_lookup(run->looks, s);

        return !look || hash128_equal(look->state, later_state(old)) ? 0 : -EEXIST;
}

bool policy_is_due(const struct run *run, const struct stored_conflict *s) {
        return g_hash_table_contains(run->chosen, s) && !s->record.incomplete &&
               !policy_holds_back(run, s);
}

/* --- unique names */

struct stored_conflict *policy_removal_of(const struct run *run, const char *path) {
        struct stored_conflict *s = g_hash_table_lookup(run->dir->open, path);

        return s && s->record.item.kind == DISCARDED_REMOVAL ? s : NULL;
}

static bool all_are_due_below(const struct run *run, const char *directory) {
        for (guint i = 0; i < run->dir->records->len; i++) {
                const struct stored_conflict *s = run->dir->records->pdata[i];
                if (s->record.status == CONFLICT_OPEN &&
                    path_is_below(s->record.item.path, directory) && !policy_is_due(run, s))
                        return false;
        }
        return true;
}

/* The path that has the record's unique name, unless this run moves the file from there. */
static const char *rival_of(const struct run *run, const struct stored_conflict *s) {
        const char *holder = unique_names_holder(run->unique, s);
        const struct stored_conflict *removal = holder ? policy_removal_of(run, holder) : NULL;

        if (!removal || !policy_is_due(run, removal))
                return holder;
        if (S_ISDIR(s->record.item.attr.mode) &&
            !(all_are_due_below(run, holder) && all_are_due_below(run, s->record.item.path)))
                return holder;
        return NULL;
}

/* For records that were named. */
static int ask_about_rivals(const struct run *run) {
        g_autoptr(GString) harm = g_string_new(NULL);

        for (guint i = 0; i < run->records->len; i++) {
                const struct stored_conflict *s = run->records->pdata[i];
                const char *rival = rival_of(run, s);
                if (!rival)
                        continue;
                cleanup_free char *path = quoted(s->record.item.path), *other = quoted(rival);
                g_string_append_printf(harm, "%s%s would replace %s, which has its unique name",
                                       harm->len > 0 ? "; " : "", path, other);
        }
        if (harm->len == 0)
                return 0;
        return consent_ask(run->target->cli, (struct consent){.option = "--yes"}, "%s", harm->str);
}

/* --- paths that both sides have changed
 *
 * The other records may depend on the choice, as a grant of access does on whose guest has the id.
 * So in bulk nothing is applied before it is made. */

/* NULL: the record needs no decision. Otherwise g_free it. */
static char *why_undecided(const struct run *run, const struct stored_conflict *s) {
        const struct later_look *look = g_hash_table_lookup(run->looks, s);
        const char *rival = rival_of(run, s);

        if (rival) {
                cleanup_free char *other = quoted(rival);
                return g_strdup_printf("the tree has this unique name at %s", other);
        }
        if (s->record.item.contested && !(look && look->is_in_tree))
                return g_strdup("changed on both sides");
        return NULL;
}

static int refuse_undecided(const struct run *run) {
        unsigned n = 0;

        for (guint i = 0; i < run->records->len; i++) {
                const struct stored_conflict *s = run->records->pdata[i];
                g_autofree char *why = why_undecided(run, s);
                if (why && n++ < UNDECIDED_SHOWN)
                        (void)print_failure(run->target->cli, &s->record, why); /* see below */
        }
        if (n == 0)
                return 0;
        return cli_fail(run->target->cli, CTL_FAILED,
                        "nothing was changed, because both sides have changed %s; check "
                        "`coterie conflicts diff PATH`, apply or drop each by its path, and then "
                        "run this again",
                        counted(n, "path", "paths").text);
}

/* A record that the review leaves out stays open, for the user to name or to drop. */
static int review_records(struct run *run) {
        const struct apply_target *target = run->target;
        const struct review_options options = {.command = target->in_bulk ? PLAN_CONFLICTS
                                                                          : PLAN_CONFLICT};
        g_autoptr(GHashTable) directories =
                g_hash_table_new_full(g_str_hash, g_str_equal, g_free, nullptr);
        const int exit = cli_tell(target->cli,
                                  review_open(target->cli, target->root, options, &run->review));

        if (exit != 0)
                return exit;
        for (guint i = 0; i < run->records->len; i++) {
                struct stored_conflict *s = run->records->pdata[i];
                if (s->record.item.kind == DISCARDED_SETTING || !policy_is_due(run, s) ||
                    source_add(run, s, directories))
                        continue;
                g_hash_table_add(run->tried, s);
                g_hash_table_remove(run->chosen, s);
                run->exit = CTL_FAILED;
        }
        return cli_tell(target->cli, review_check(run->review, nullptr, 0));
}

int policy_check(struct run *run, GPtrArray *spared) {
        const bool in_bulk = run->target->in_bulk;

        if (in_bulk)
                take_out_spared(run, spared);
        if (run->records->len == 0)
                return 0;
        if (in_bulk)
                look_at_all(run);
        unique_names_find_holders(run->unique, run->records);
        if (interrupted())
                return 0; /* nothing will be applied */
        const int exit = in_bulk ? refuse_undecided(run) : ask_about_rivals(run);
        return exit ?: review_records(run);
}
