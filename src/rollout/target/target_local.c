/* target_local.c: see target_local.h, and the local changes of target.h. */
#include "target_local.h"

#include "rollout/paths.h"
#include "rollout/target.h"
#include "rollout/target_disk.h"
#include "target_acl.h"
#include "target_contents.h"
#include "target_state.h"

errint_t local_add(GTree *files, const char *path, bool with_digest) {
        struct target_file f = {.path = (char *)(uintptr_t)path};
        DISK_STATE(local);
        const errint_t r = disk_describe(path, &local, with_digest ? &f.digest : NULL);

        if (r < 0 || !local.node.mode)
                return r;
        f.node = local.node;
        f.has_acl = S_ISREG(f.node.mode) && acl_is_present(&local.node, &f.node.mode);
        (void)target_files_put(files, &f);
        return 0;
}

/* NOLINTNEXTLINE(misc-no-recursion): bounded by the length of a path */
bool local_has_own(GTree *installed, const char *directory, bool private_too) {
        g_autoptr(GTree) local = target_files_new();
        g_autoptr(GPtrArray) names = NULL;
        bool found = disk_list(directory, &names) < 0;

        for (guint i = 0; !found && i < names->len; i++) {
                g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
                const struct target_file *was = g_tree_lookup(installed, path);
                const mode_t mode = disk_stat(path).stx_mode;
                if (S_ISLNK(mode) || (!private_too && !(mode & (S_IRWXG | S_IRWXO))))
                        continue;
                if (S_ISDIR(mode))
                        found = local_has_own(installed, path, private_too);
                else
                        found = !was || local_add(local, path, true) < 0 ||
                                !target_file_same(was, g_tree_lookup(local, path));
        }
        return found;
}

/* --- for a plan */

/* NOLINTNEXTLINE(misc-no-recursion): bounded by the length of a path */
static char *add_entries(GTree *local, const char *directory, bool with_all_below) {
        g_autoptr(GPtrArray) names = NULL;

        if (with_all_below && disk_stat(directory).stx_attributes & STATX_ATTR_MOUNT_ROOT)
                return disk_problem(directory, -EXDEV);
        char *problem = disk_problem(directory, disk_list(directory, &names));
        for (guint i = 0; !problem && i < names->len; i++) {
                g_autofree char *path = g_build_filename(directory, names->pdata[i], NULL);
                const struct target_file other = {.path = path,
                                                  .node.mode = disk_stat(path).stx_mode};
                if (with_all_below)
                        problem = disk_problem(path, local_add(local, path, true))
                                          ?: add_entries(local, path, true);
                else if (other.node.mode && !g_tree_lookup(local, path))
                        (void)target_files_put(local, &other);
        }
        return problem;
}

static char *add_for_plan(GTree *local, const struct target_file *installed,
                          const struct target_file *wanted, const char *path) {
        const errint_t r = local_add(local, path, target_plan_reads(installed, wanted));
        const struct target_file *f = g_tree_lookup(local, path);

        if (r < 0 || !f || !S_ISDIR(f->node.mode) || (wanted && S_ISDIR(wanted->node.mode)))
                return disk_problem(path, r);
        return add_entries(local, path, target_plan_clears(installed, wanted));
}

char *local_plan(GTree *installed, GTree *wanted, struct target_plan *ret) {
        g_autoptr(GTree) local = target_files_new();
        char *problem = NULL;

        FOR_FILES (f, wanted)
                problem = problem
                                  ?: add_for_plan(local, g_tree_lookup(installed, f->path), f,
                                                  f->path);
        FOR_FILES (f, installed)
                if (!problem && !g_tree_lookup(wanted, f->path))
                        problem = add_for_plan(local, f, NULL, f->path);
        if (problem)
                return problem;
        *ret = target_plan_make(installed, wanted, local);
        return ret->obstacle ? disk_refusal(ret->obstacle, "a directory with local files is in the "
                                                           "way; move them elsewhere")
                             : NULL;
}

/* --- local changes */

GTree *target_installed(const char *service) {
        TARGET_STATE(s);

        g_free(target_state_read(&s, service)); /* an installation reports it */
        return g_tree_ref(target_state_current(&s));
}

struct target_local_search {
        const char *service;
        GTree *installed, *local;
        GTree *others; /* what other services have installed; read when it is first needed */
};

static bool is_of_another_service(struct target_local_search *s, const char *path) {
        if (s->others)
                return g_tree_lookup(s->others, path);
        g_autofree char *directory = target_state_directory("");
        g_autoptr(GPtrArray) names = NULL;

        s->others = target_files_new();
        (void)disk_list(directory, &names); /* then their files count as new */
        for (guint i = 0; i < names->len; i++) {
                const char *name = names->pdata[i];
                if (name[0] == '.' || strcmp(name, s->service) == 0)
                        continue;
                g_autoptr(GTree) files = target_installed(name);
                FOR_FILES (f, files)
                        (void)target_files_put(s->others, &(struct target_file){.path = f->path});
        }
        return g_tree_lookup(s->others, path);
}

/* What cannot be read is left out. NOLINTNEXTLINE(misc-no-recursion): as add_entries */
static void add_new(struct target_local_search *s, const char *directory) {
        g_autoptr(GPtrArray) names = NULL;

        (void)disk_list(directory, &names);
        for (guint i = 0; i < names->len; i++) {
                const char *name = names->pdata[i];
                g_autofree char *path = g_build_filename(directory, name, NULL);
                if (g_tree_lookup(s->installed, path) || paths_ignore(name) ||
                    g_str_has_prefix(name, DISK_WORK) || is_of_another_service(s, path))
                        continue;
                const struct statx st = disk_stat(path);
                if (!S_ISREG(st.stx_mode) && !S_ISDIR(st.stx_mode) && !S_ISLNK(st.stx_mode))
                        continue; /* sockets and the like belong to this machine */
                if (!(st.stx_attributes & STATX_ATTR_MOUNT_ROOT) &&
                    local_add(s->local, path, false) == 0 && S_ISDIR(st.stx_mode))
                        add_new(s, path);
        }
}

/* A file that cannot be read is a problem, and counts as unchanged. */
static char *list_local(struct target_local_search s, bool with_new) {
        char *problem = NULL;

        FOR_FILES (f, s.installed) {
                const errint_t r = local_add(s.local, f->path, true);
                if (r < 0)
                        (void)target_files_put(s.local, f);
                problem = problem ?: disk_problem(f->path, r);
                if (with_new && S_ISDIR(f->node.mode))
                        add_new(&s, f->path);
        }
        g_clear_pointer(&s.others, g_tree_unref);
        return problem;
}

/* Backward, because a new directory that holds only excluded files is excluded too. */
static void mark_excluded(const struct definition *d, struct target_changes *changes) {
        g_autoptr(GPtrArray) roots = target_files_roots(changes->installed);
        const char *next = "/", *next_shared = "/";

        for (guint i = changes->list->len; i-- > 0;) {
                struct target_change *c = &g_array_index(changes->list, struct target_change, i);
                for (guint k = 0; c->kind == TARGET_NEW && k < roots->len; k++) {
                        const char *below = resolve_below(roots->pdata[k], c->path);
                        if (below)
                                c->excluded = definition_excludes(d->excluded, below + 1) ||
                                              (path_is_below(next, c->path) &&
                                               !path_is_below(next_shared, c->path));
                }
                next = c->path;
                next_shared = c->excluded ? next_shared : c->path;
        }
}

static char *compare(const struct definition *d, bool with_new, struct target_changes *changes) {
        changes->local = target_files_new();
        char *problem = list_local(
                (struct target_local_search){d->name, changes->installed, changes->local, NULL},
                with_new);
        changes->list = target_plan_changes(changes->installed, changes->local);
        mark_excluded(d, changes);
        return problem;
}

char *target_changes_rebase(const struct definition *d, GTree *ahead,
                            struct target_changes *changes) {
        GTree *installed = g_steal_pointer(&changes->installed);

        target_changes_done(changes);
        target_record_apply(installed, ahead);
        changes->installed = installed;
        return compare(d, true, changes);
}

GTree *target_local_only(const struct definition *d, GTree *wanted) {
        GTree *files = target_files_new();
        TARGET_CHANGES(changes);

        changes.installed = target_installed(d->name);
        g_free(target_changes_rebase(d, wanted, &changes)); /* an installation reports it */
        FOR_CHANGES (c, &changes)
                if (c->kind == TARGET_NEW && !c->excluded)
                        (void)local_add(files, c->path, true); /* what cannot be read stays */
        return files;
}

char *target_changes_read(const struct definition *d, bool with_new, struct target_changes *ret) {
        TARGET_STATE(s);
        char *problem =
                d->n_targets > 0 ? target_state_read(&s, d->name) ?: g_strdup(s.damage) : NULL;
        /* While a turn changes the targets, the differences are Coterie's own. */
        const bool in_flux = s.pending && target_state_is_being_written(&s);
        const bool interrupted = s.lost_turn || (s.pending && !s.is_running && !in_flux);

        if (interrupted && !problem)
                problem = g_strdup("an installation was interrupted; run `coterie service "
                                   "recover`");
        ret->installed = s.installed && !in_flux && !interrupted
                                 ? g_tree_ref(target_state_current(&s))
                                 : target_files_new();
        g_autofree char *unreadable = compare(d, with_new, ret);
        return problem ?: g_steal_pointer(&unreadable);
}

void target_changes_done(struct target_changes *changes) {
        g_clear_pointer(&changes->list, g_array_unref);
        g_clear_pointer(&changes->installed, g_tree_unref);
        g_clear_pointer(&changes->local, g_tree_unref);
}
