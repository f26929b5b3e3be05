/* target_plan.c: see target_plan.h. */
#include "rollout/target_plan.h"

#include "base/resolve.h"
#include "target_acl.h"

#include <sys/stat.h>

static bool is_directory(const struct target_file *f) {
        return f && S_ISDIR(f->node.mode);
}

static bool is_file(const struct target_file *f) { /* of any other type */
        return f && !S_ISDIR(f->node.mode);
}

/* Without `owner`, the ids that a file was given stay, so removing that key changes nothing. */
static bool owner_changed(const struct target_file *installed, const struct target_file *wanted) {
        if (installed->source_uid == TARGET_NO_ID)
                return wanted->named_owner && (installed->node.uid != wanted->source_uid ||
                                               installed->node.gid != wanted->source_gid);
        return (wanted->named_owner || !installed->named_owner) &&
               (installed->source_uid != wanted->source_uid ||
                installed->source_gid != wanted->source_gid);
}

static bool tree_changed(const struct target_file *installed, const struct target_file *wanted) {
        return !installed || !wanted || installed->source_mode != wanted->source_mode ||
               !target_digest_equal(&installed->digest, &wanted->digest) ||
               owner_changed(installed, wanted) || !acl_equal(&installed->node, &wanted->node);
}

/* Before the first installation, the local mode is what the tree is compared with. */
static bool narrows(const struct target_file *installed, const struct target_file *wanted,
                    const struct target_file *local) {
        if (!wanted || wanted->found || !is_file(local) || !S_ISREG(wanted->node.mode))
                return false;
        const uint32_t was = installed ? installed->source_mode : local->node.mode;
        return was & ~wanted->source_mode & (S_IRWXG | S_IRWXO) ||
               (installed && (owner_changed(installed, wanted) || installed->has_acl));
}

static bool is_right(const struct target_file *installed, const struct target_file *wanted,
                     const struct target_file *local) {
        const struct txn_node *a = &wanted->node, *b = local ? &local->node : NULL;

        if (!b || a->mode != b->mode || a->uid != b->uid || a->gid != b->gid ||
            !target_digest_equal(&wanted->digest, &local->digest))
                return false;
        if (wanted->found && is_file(wanted))
                return a->xattrs_len == b->xattrs_len &&
                       (a->xattrs_len == 0 || memcmp(a->xattrs, b->xattrs, a->xattrs_len) == 0);
        if (wanted->found || wanted->has_acl)
                return acl_equal(a, b);
        return !local->has_acl || !narrows(installed, wanted, local);
}

static bool overrides_local(const struct target_file *installed, const struct target_file *wanted) {
        if (wanted->found)
                return wanted->found == TARGET_REPLACED;
        return !wanted->merges || tree_changed(installed, wanted);
}

bool target_plan_reads(const struct target_file *installed, const struct target_file *wanted) {
        return !is_file(wanted) || overrides_local(installed, wanted);
}

bool target_plan_clears(const struct target_file *installed, const struct target_file *wanted) {
        return is_file(wanted) && overrides_local(installed, wanted) &&
               (wanted->found || (wanted->merges && is_file(installed)));
}

static void add_step(const struct target_plan *p, GTree *steps, char *path) {
        const struct target_file *installed = g_tree_lookup(p->installed, path);
        struct target_step s = {.path = path,
                                .before = g_tree_lookup(p->local, path),
                                .after = g_tree_lookup(p->wanted, path)};

        s.saves = is_file(s.before) && !target_file_same(installed, s.before) &&
                  !target_file_same(s.after, s.before);
        s.conflict = (s.saves || (!s.before && installed && is_file(s.after))) &&
                     (tree_changed(installed, s.after) || s.after->merges);
        s.saves |= is_file(s.before) && installed && installed->is_own_work;
        s.narrows = narrows(installed, s.after, s.before);
        g_tree_insert(steps, path, g_memdup2(&s, sizeof(s)));
}

static GHashTable *path_set(void) {
        return g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
}

static void add_parent(GHashTable *set, const char *path) {
        (void)g_hash_table_add(set, g_path_get_dirname(path));
}

/* A directory that was removed locally returns only if a changed file needs it. If a file or a
 * symlink had taken its place, it returns with all its files. */
static void plan_puts(const struct target_plan *p, GTree *steps) {
        g_autoptr(GHashTable) needed = path_set();
        const char *renewed = NULL;

        FOR_FILES_BACKWARD (f, p->wanted) {
                const struct target_file *installed = g_tree_lookup(p->installed, f->path);
                const struct target_file *local = g_tree_lookup(p->local, f->path);
                if ((overrides_local(installed, f) && !is_right(installed, f, local)) ||
                    (g_hash_table_contains(needed, f->path) && !is_directory(local))) {
                        add_step(p, steps, f->path);
                        add_parent(needed, f->path);
                }
        }
        FOR_FILES (f, p->wanted)
                if (renewed && resolve_below(renewed, f->path))
                        add_step(p, steps, f->path);
                else if (g_tree_lookup(steps, f->path) && is_file(g_tree_lookup(p->local, f->path)))
                        renewed = f->path;
}

/* A directory that still holds something stays. */
static void plan_removals(struct target_plan *p, GTree *steps) {
        g_autoptr(GHashTable) occupied = path_set();
        const char *cleared = NULL;

        FOR_FILES (f, p->local)
                if (cleared && resolve_below(cleared, f->path))
                        add_step(p, steps, f->path);
                else if (target_plan_clears(g_tree_lookup(p->installed, f->path),
                                            g_tree_lookup(p->wanted, f->path)))
                        cleared = f->path;
        FOR_FILES_BACKWARD (f, p->local) {
                const struct target_file *wanted = g_tree_lookup(p->wanted, f->path);
                const bool holds_files = g_hash_table_contains(occupied, f->path);
                if (!wanted && !holds_files && g_tree_lookup(p->installed, f->path))
                        add_step(p, steps, f->path);
                const bool changes = g_tree_lookup(steps, f->path);
                if (wanted || !changes)
                        add_parent(occupied, f->path);
                if (changes && holds_files && is_file(wanted))
                        p->obstacle = f->path;
        }
}

struct target_plan target_plan_make(GTree *installed, GTree *wanted, GTree *local) {
        g_autoptr(GTree) steps = g_tree_new_full(txn_path_cmp_keys, NULL, NULL, g_free);
        struct target_plan p = {.installed = g_tree_ref(installed),
                                .wanted = g_tree_ref(wanted),
                                .local = g_tree_ref(local)};

        plan_puts(&p, steps);
        plan_removals(&p, steps);
        p.steps = g_new(struct target_step, (size_t)g_tree_nnodes(steps) + 1);
        for (GTreeNode *at = g_tree_node_first(steps); at; at = g_tree_node_next(at))
                p.steps[p.n_steps++] = *(struct target_step *)g_tree_node_value(at);
        return p;
}

void target_plan_done(struct target_plan *plan) {
        g_clear_pointer(&plan->installed, g_tree_unref);
        g_clear_pointer(&plan->wanted, g_tree_unref);
        g_clear_pointer(&plan->local, g_tree_unref);
        g_free(plan->steps);
        *plan = (struct target_plan){0};
}

/* --- going back */

static void add_found(const struct target_plan *p, GTree *found, const char *path,
                      enum target_found why) {
        const struct target_file *local = g_tree_lookup(p->local, path);
        const struct target_file *wanted = g_tree_lookup(p->wanted, path);
        struct target_file f = local ? *local : (struct target_file){0};

        f.path = (char *)(uintptr_t)path;
        f.found = why;
        f.merges = wanted && wanted->merges;
        (void)target_files_put(found, &f);
}

GTree *target_plan_found(const struct target_plan *plan) {
        GTree *found = target_files_new();

        FOR_STEPS (s, plan) {
                g_autofree char *above = g_path_get_dirname(s->path);
                add_found(plan, found, s->path, TARGET_REPLACED);
                for (; g_tree_lookup(plan->local, above) && !g_tree_lookup(found, above);
                     *strrchr(above, '/') = '\0')
                        add_found(plan, found, above, TARGET_ABOVE);
        }
        return found;
}

void target_plan_reverse(GTree *found, GTree *wanted, GTree **ret_installed, GTree **ret_wanted) {
        *ret_installed = target_files_new();
        *ret_wanted = target_files_new();
        FOR_FILES (f, found) {
                const struct target_file *after = g_tree_lookup(wanted, f->path);
                if (after)
                        (void)target_files_put(*ret_installed, after);
                if (f->node.mode)
                        (void)target_files_put(*ret_wanted, f);
        }
}

/* --- local changes */

static int by_change(const void *a, const void *b) {
        return txn_path_cmp(((const struct target_change *)a)->path,
                            ((const struct target_change *)b)->path);
}

GArray *target_plan_changes(GTree *installed, GTree *local) {
        GArray *changes = g_array_new(false, false, sizeof(struct target_change));

        FOR_FILES (f, installed) {
                const struct target_file *now = g_tree_lookup(local, f->path);
                const struct target_change c = {f->path, now ? TARGET_CHANGED : TARGET_REMOVED, f,
                                                now, false};
                if (!target_file_same(f, now))
                        g_array_append_val(changes, c);
        }
        FOR_FILES (f, local) {
                const struct target_change c = {f->path, TARGET_NEW, NULL, f, false};
                if (!g_tree_lookup(installed, f->path))
                        g_array_append_val(changes, c);
        }
        g_array_sort(changes, by_change);
        return changes;
}
