/* target.c: a turn at a service's targets; see target.h.
 *
 * An installation makes a plan (target_plan.h), records the new listing together with what the
 * steps replace (target_state.h), and carries the steps out (target_write.h). Going back carries
 * out the reversed plan in the same way, and needs no new record. */
#include "rollout/target.h"

#include "base/text.h"
#include "rollout/differences.h"
#include "rollout/preview.h"
#include "rollout/target_disk.h"
#include "rollout/target_memory.h"
#include "target_acl.h"
#include "target_contents.h"
#include "target_local.h"
#include "target_state.h"
#include "target_write.h"

#include <unistd.h>

struct installer {
        struct target_state state;
        const char *service;
        struct saved_files saved, own_work;
        struct target_outcome *outcome; /* one of these two */
        char **note;
};
#define INSTALLER(name, ...)                                                                       \
        CLEANUP(installer_done) struct installer name = {.state.lock = -1, __VA_ARGS__}

void target_outcome_done(struct target_outcome *outcome) {
        g_free(outcome->note);
        g_free(outcome->saved);
        g_free(outcome->reowned);
        g_clear_pointer(&outcome->conflicts, g_ptr_array_unref);
}

static void add_to_note(char **note, const struct saved_files *saved) {
        if (saved->n == 0)
                return;
        cleanup_free char *shown = text_shown(saved->directory);
        g_autofree char *first = *note;
        *note = g_strdup_printf("%s%ssaved %s in %s", first ?: "", first ? "; " : "",
                                counted(saved->n, "local file", "local files").text, shown);
}

static void installer_done(struct installer *x) {
        if (g_strcmp0(x->saved.directory, x->own_work.directory) == 0) {
                x->saved.n += x->own_work.n;
                x->own_work.n = 0;
        }
        add_to_note(x->outcome ? &x->outcome->note : x->note, &x->saved);
        add_to_note(x->outcome ? &x->outcome->note : x->note, &x->own_work);
        g_free(x->own_work.directory);
        if (x->outcome && x->saved.n > 0)
                x->outcome->saved = g_steal_pointer(&x->saved.directory);
        if (x->outcome)
                x->outcome->conflicts = g_steal_pointer(&x->saved.conflicts);
        g_clear_pointer(&x->saved.conflicts, g_ptr_array_unref);
        g_free(x->saved.directory);
        target_state_done(&x->state);
}

static char *installer_open(struct installer *x, const char *service) {
        g_autoptr(GDateTime) now = g_date_time_new_now_utc();
        g_autofree char *time = g_date_time_format(now, "%Y%m%dT%H%M%S.%fZ");
        char *problem = target_state_lock(&x->state, service);

        x->service = service;
        x->saved.directory = g_build_filename(x->state.directory, "saved", time, NULL);
        return problem;
}

/* A suffix tells files that the user has given up from local changes that have lost to the tree. */
static void add_suffix(struct saved_files *saved, const char *suffix) {
        g_autofree char *plain = saved->directory;

        saved->directory = g_strconcat(plain, suffix, NULL);
}

/* A target that has left the definition keeps its files, which are local from then on. */
static GTree *in_targets_of(const char *service, GTree *wanted, GTree *recorded) {
        g_autoptr(GTree) installed = target_with_own_work(service, recorded, wanted);
        g_autoptr(GPtrArray) roots = target_files_roots(wanted);
        GTree *kept = target_files_new();

        FOR_FILES (f, installed)
                for (guint i = 0; i < roots->len; i++)
                        if (resolve_below(roots->pdata[i], f->path))
                                (void)target_files_put(kept, f);
        return kept;
}

/* --- going back */

/* A file whose earlier content is damaged stays as it is, so that the others can still return. */
static char *leave_out_damaged(const struct target_state *s, GTree *wanted) {
        char *damage = NULL;

        FOR_FILES (f, s->found) {
                g_autoptr(GTree) local = target_files_new();
                if (f->node.content || !target_file_has_bytes(f) ||
                    contents_have(s->contents, &f->digest))
                        continue;
                ((struct target_file *)g_tree_lookup(wanted, f->path))->found = TARGET_ABOVE;
                if (!damage && (local_add(local, f->path, true) < 0 ||
                                !target_file_same(f, g_tree_lookup(local, f->path))))
                        damage = disk_refusal(f->path, "it cannot be put back, because its stored "
                                                       "copy is damaged; check the file");
        }
        return damage;
}

static char *go_back(struct installer *x) {
        struct target_state *s = &x->state;
        g_autoptr(GTree) from = NULL, to = NULL;
        struct target_write w = {.contents = s->contents, .saved = &x->saved};
        TARGET_PLAN(plan);

        if (!s->pending) {
                g_autofree char *lost =
                        s->lost_turn ? disk_refusal(s->directory,
                                                    "the record of an interrupted installation is "
                                                    "damaged; see `coterie service diff NAME`")
                                     : NULL;
                return target_state_abandon(s) ?: g_steal_pointer(&lost);
        }
        target_plan_reverse(s->found, s->pending, &from, &to);
        char *problem = target_write_clean_up(&w, from, to);
        g_autofree char *damage = problem ? NULL : leave_out_damaged(s, to);
        problem = problem ?: local_plan(from, to, &plan);
        problem = problem ?: target_write(&w, &plan);
        problem = problem ?: target_state_abandon(s);
        return problem ?: g_steal_pointer(&damage);
}

char *target_restore(const char *service, char **ret_note) {
        INSTALLER(x, .note = ret_note);
        char *problem = target_state_await_turn(service) ?: installer_open(&x, service) ?: go_back(&x);

        target_state_leave_turn();
        return problem;
}

char *target_recover(const char *service, char **ret_note) {
        INSTALLER(x, .note = ret_note);
        char *problem = installer_open(&x, service);

        return problem || x.state.is_running ? problem : go_back(&x);
}

/* --- installing */

static void note_owners(struct target_outcome *outcome, const struct target_plan *plan) {
        FOR_STEPS (s, plan) {
                if (!s->before || !s->after || S_ISLNK(s->after->node.mode))
                        continue;
                const struct txn_node *a = &s->before->node, *b = &s->after->node;
                if ((a->uid == b->uid && a->gid == b->gid) || outcome->n_reowned++ > 0)
                        continue;
                g_autofree char *was = owner_text(a->uid, a->gid), *is = owner_text(b->uid, b->gid);
                outcome->reowned = g_strdup_printf("%s (%s -> %s)", s->path, was, is);
        }
}

static char *begin_turn(void *state) {
        return target_state_begin(state);
}

/* `files` is the listing to record. */
static char *carry_out(struct installer *x, const struct target_plan *plan, GTree *files) {
        struct target_state *s = &x->state;
        g_autoptr(GTree) found = target_plan_found(plan);
        const struct target_write w = {.contents = s->contents,
                                       .saved = &x->saved,
                                       .own_work = &x->own_work,
                                       .begin = begin_turn,
                                       .ctx = s};
        char *problem = target_state_prepare(s, files, found) ?: target_write(&w, plan);

        if (problem) /* the first one counts; if this fails too, the turn stays open */
                g_free(go_back(x));
        return problem;
}

static char *install(struct installer *x, GTree *files) {
        struct target_state *s = &x->state;
        g_autoptr(GTree) installed = in_targets_of(x->service, files, s->installed);
        const struct target_write w = {
                .contents = s->contents, .saved = &x->saved, .own_work = &x->own_work};
        const bool adopts = target_awaits_turn(x->service);
        TARGET_PLAN(plan);

        x->own_work.directory =
                g_strconcat(x->saved.directory, adopts ? "-adopted" : "-published", NULL);
        if (adopts && g_tree_nnodes(s->installed) == 0)
                add_suffix(&x->saved, "-adopted");
        char *problem =
                target_write_clean_up(&w, installed, files) ?: local_plan(installed, files, &plan);

        if (problem || (plan.n_steps == 0 && target_state_is_up_to_date(s, files)))
                return problem;
        note_owners(x->outcome, &plan);
        return carry_out(x, &plan, files);
}

char *target_install(const char *service, GTree *files, struct target_outcome *ret) {
        g_autofree char *contents = contents_directory(service);
        g_autofree char *directory = g_path_get_dirname(contents);
        INSTALLER(x, .outcome = ret);

        if (g_tree_nnodes(files) == 0 && !disk_stat(directory).stx_mode)
                return NULL;
        char *problem = disk_problem(directory, disk_create_parents(contents, 0700));
        problem = problem ?: target_state_await_turn(service) ?: installer_open(&x, service);
        problem = problem ?: go_back(&x) ?: install(&x, files);
        if (problem)
                target_state_leave_turn();
        return problem;
}

static char *confirm(const char *service, bool is_rollout) {
        TARGET_STATE(s);
        char *problem = target_state_lock(&s, service) ?: target_state_confirm(&s);

        if (!problem && is_rollout)
                target_memory_update(service, s.installed, s.pending ?: s.installed);
        if (!problem)
                target_state_leave_turn();
        return problem;
}

char *target_confirm(const char *service) {
        return confirm(service, true);
}

char *target_confirm_discard(const char *service) {
        return confirm(service, false);
}

/* --- discarding */

/* A local chown stays in force, unless the owner may have become that by replacing the file. */
static void keep_local_owner(struct target_file *f, const struct target_file *local) {
        g_autofree char *directory = g_path_get_dirname(f->path);
        const struct statx parent = disk_stat(directory);

        if (!local || (local->node.mode ^ f->node.mode) & S_IFMT || parent.stx_uid != geteuid() ||
            parent.stx_mode & 022)
                return;
        f->node.uid = local->node.uid;
        f->node.gid = local->node.gid;
}

/* Marks the file to be put back if it is selected and differs, and else to be left alone. */
static char *add_discarded(GTree *wanted, struct target_file f, bool selected) {
        g_autoptr(GTree) listing = target_files_new();
        const errint_t r = selected ? local_add(listing, f.path, true) : 0;
        const struct target_file *local = g_tree_lookup(listing, f.path);
        CLEANUP(enc_done) struct enc xattrs;

        f.found = selected && !target_file_same(&f, local) ? TARGET_REPLACED : TARGET_ABOVE;
        keep_local_owner(&f, local);
        enc_init(&xattrs, OP_HEAD_MAX);
        acl_carry_over(local, f.node.mode, !f.has_acl && local && local->node.uid == f.node.uid,
                       &xattrs);
        enc_raw(&xattrs, f.node.xattrs, f.node.xattrs_len);
        f.node.xattrs = xattrs.data;
        f.node.xattrs_len = xattrs.len;
        (void)target_files_put(wanted, &f);
        return disk_problem(f.path, r);
}

static bool is_selected(const GPtrArray *only, const char *path) {
        for (guint i = 0; i < only->len; i++)
                if (resolve_below(only->pdata[i], path))
                        return true;
        return only->len == 0;
}

char *target_discard(const char *service, const GPtrArray *only, char **ret_note) {
        g_autoptr(GTree) wanted = target_files_new();
        INSTALLER(x, .note = ret_note);
        TARGET_PLAN(plan);
        char *problem = installer_open(&x, service);
        const errint_t r = problem ? 0 : target_state_enter_turn(x.state.directory);

        if (!problem && (x.state.is_running || r == -EAGAIN))
                return g_strdup_printf("a rollout is in progress on this node; try again after "
                                       "`coterie service wait %s`",
                                       service);
        problem = problem ?: disk_problem(x.state.directory, r);
        problem = problem ?: go_back(&x) ?: g_strdup(x.state.damage);
        if (problem)
                return problem;
        add_suffix(&x.saved, "-discarded");
        FOR_FILES (f, x.state.installed)
                problem = problem ?: add_discarded(wanted, *f, is_selected(only, f->path));
        problem = problem ?: local_plan(x.state.installed, wanted, &plan);
        if (problem || plan.n_steps == 0)
                return problem;
        return carry_out(&x, &plan, plan.installed);
}

/* --- looking ahead */

char *target_foresee(const char *service, GTree *files, struct target_plan *ret) {
        TARGET_STATE(s);
        char *problem = target_state_read(&s, service);
        g_autoptr(GTree) installed = in_targets_of(service, files, s.pending ?: s.installed);

        return problem ?: local_plan(installed, files, ret);
}

static char *add_step(GTree *shown, const char *contents, const struct target_step *step) {
        DISK_STATE(after);
        char *problem = target_write_node(contents, step, &after);

        (void)target_files_put(shown, &(struct target_file){.path = (char *)(uintptr_t)step->path,
                                                            .node = after.node});
        return problem;
}

/* Covers the nearest directory that exists. A symlink that is to be replaced hides what it leads
 * to, because the preview follows none. */
static char *preview_target(const char *root, const char *contents,
                            const struct target_plan *plan) {
        g_autoptr(GArray) entries = g_array_new(false, false, sizeof(struct txn_entry));
        g_autoptr(GTree) shown = target_files_new();
        g_autofree char *cover = g_strdup(root);
        char *problem = NULL;

        FOR_STEPS (step, plan)
                if (!problem && resolve_below(root, step->path))
                        problem = add_step(shown, contents, step);
        if (problem || g_tree_nnodes(shown) == 0)
                return problem;
        for (; cover[0] && !S_ISDIR(disk_stat(cover).stx_mode); *strrchr(cover, '/') = '\0')
                if (strcmp(cover, root) != 0)
                        target_files_add(shown, cover, &(struct txn_node){.mode = S_IFDIR | 0755},
                                         NULL);
        FOR_FILES (f, shown) {
                const struct txn_entry e = {.path = resolve_below(cover, f->path),
                                            .action = f->node.mode ? TXN_PUT : TXN_DELETE,
                                            .set = TXN_SET_ALL,
                                            .node = f->node};
                g_array_append_val(entries, e);
        }
        if (!cover[0])
                return disk_refusal(root, "a target must be in an existing directory other than /");
        return preview_enter_local(cover, strcmp(cover, root) != 0, (void *)entries->data,
                                   entries->len);
}

char *target_preview(const char *service, GTree *files) {
        g_autofree char *contents = contents_directory(service);
        g_autoptr(GPtrArray) roots = target_files_roots(files);
        TARGET_PLAN(plan);
        char *problem = roots->len > 0 ? target_foresee(service, files, &plan) : NULL;

        for (guint i = 0; !problem && i < roots->len; i++)
                problem = preview_target(roots->pdata[i], contents, &plan);
        return problem;
}
