/* publish.c: `coterie service publish`: puts local changes into the tree, in one transaction.
 *
 * The plan of the next installation says where each file belongs, and whether the tree has changed
 * it too. The rollout that follows finds both sides equal, and until it has succeeded, the files
 * are still this node's own. Meanwhile, a further publication starts from what this one has put
 * into the tree (rollout/target_memory.h), so it can correct that or take it back. */
#include "base/io.h"
#include "base/resolve.h"
#include "links.h"
#include "mounted/links.h"
#include "plan/plan.h"
#include "publish_guards.h"
#include "rollout/paths.h"
#include "rollout/target_disk.h"
#include "rollout/target_memory.h"
#include "service.h"
#include "txn/submit.h"
#include "txn/tree_path.h"

#include <unistd.h>

#define IN_TREE_TOO                                                                                \
        "it has changed in the tree too, and the next rollout will save and replace it; merge "    \
        "the two with `coterie edit`, or take the tree's change back with `coterie undo`"

struct publication {
        const struct selection *selection;
        char *mountpoint;
        int root;
        GTree *wanted;       /* what the tree would install */
        GHashTable *sources; /* set of the paths of the tree that are published */
        GTree *ahead;        /* see target_published_ahead */
        GTree *sent;         /* what the tree gets, by local paths */
        struct review *review;
        struct plan *plan;
};

static void publication_done(struct publication *p) {
        plan_free(p->plan);
        review_free(p->review);
        g_clear_pointer(&p->wanted, g_tree_unref);
        g_clear_pointer(&p->sources, g_hash_table_unref);
        g_clear_pointer(&p->ahead, g_tree_unref);
        g_clear_pointer(&p->sent, g_tree_unref);
        g_free(p->mountpoint);
        cleanup_fdp_(&p->root);
}

static int refuse(const struct publication *p, char *owned_problem) {
        g_autofree char *problem = owned_problem;

        return problem ? cli_fail(p->selection->cli, CTL_FAILED, "%s; nothing was changed", problem)
                       : 0;
}

static char *refuse_conflicts(const struct publication *p) {
        TARGET_PLAN(next);
        char *problem = target_foresee(p->selection->definition->name, p->wanted, &next);

        if (problem)
                return problem;
        FOR_STEPS (step, &next)
                if (step->conflict && g_tree_lookup(p->selection->chosen, step->path) &&
                    !g_tree_lookup(p->ahead, step->path))
                        return disk_refusal(step->path, IN_TREE_TOO);
        return NULL;
}

/* --- changes in the tree that this node has not installed */

static bool is_pending(const struct publication *p, const char *path) {
        const struct selection *s = p->selection;

        return !g_tree_lookup(s->chosen, path) &&
               !target_file_same(g_tree_lookup(s->all.installed, path),
                                 g_tree_lookup(p->wanted, path));
}

static char *refuse_pending(const struct publication *p) {
        const GPtrArray *named = p->selection->named;

        for (guint i = 0; i < named->len; i++)
                if (g_tree_lookup(p->selection->all.installed, named->pdata[i]) &&
                    is_pending(p, named->pdata[i]))
                        return disk_refusal(named->pdata[i],
                                            "it is as it was installed, but the tree has a change "
                                            "to it that the next rollout will install; take that "
                                            "back with `coterie undo`");
        return NULL;
}

static bool has_pending(const struct publication *p, GTree *files) {
        FOR_FILES (f, files)
                if (is_pending(p, f->path))
                        return true;
        return false;
}

/* --- where a file belongs */

/* A file that the tree lacks belongs at the end of its way, so a dangling link to a per-node file
 * stays a link. */
static char *find_source(const struct publication *p, const struct target_change *c, char **ret) {
        const struct target_file *wanted = g_tree_lookup(p->wanted, c->path);
        const char *below = "";
        const struct definition_target *t =
                tree_path_target(p->selection->definition, c->path, &below);
        bool foreign = false;

        if (!t)
                return disk_refusal(c->path, "it is in no target of the service any more");
        g_autofree char *shared = g_strconcat(t->path, below, NULL);
        g_autoptr(GPtrArray) way = links_way(p->mountpoint, shared, &foreign);
        if (wanted && g_ptr_array_find_with_equal_func(way, wanted->source, g_str_equal, NULL))
                *ret = g_strdup(wanted->source);
        else if (!wanted && !foreign && way->len > 0)
                *ret = g_strdup(way->pdata[way->len - 1]);
        else if (foreign)
                return disk_refusal(c->path,
                                    "in the tree, it lies behind another user's symlink; change "
                                    "it there, or make root the owner of that link");
        return *ret ? NULL : disk_refusal(c->path, IN_TREE_TOO);
}

/* Behind a link of the tree, the local file is a copy of one that others may use too, so it is not
 * removed. Elsewhere, a symlink gets the text that it needs in the tree. */
static char *fit_to_source(const struct publication *p, const char *path, const char *source,
                           struct txn_node *local) {
        const char *below = "";
        const struct definition_target *t =
                tree_path_target(p->selection->definition, path, &below);
        cleanup_free char *top = realpath(t->path, NULL);
        g_autofree char *own = g_strconcat(top ?: t->path, below, NULL);
        g_autofree char *shared = g_canonicalize_filename(source + 1, p->mountpoint);
        g_autofree char *link = g_strconcat(t->local, below, NULL);

        if (strcmp(own, shared) == 0)
                return S_ISLNK(local->mode)
                               ? disk_problem(path, link_adapt(t->local, link, true, local))
                               : NULL;
        if (local->mode || !g_tree_lookup(p->wanted, path))
                return NULL;
        cleanup_free char *shown = cli_shown(shared);
        g_autofree char *text = g_strdup_printf(
                "it is a copy of %s, which publish does not remove; remove the symlink in the tree "
                "that leads there, or put the copy back with `coterie service discard %s`",
                shown, p->selection->definition->name);
        return disk_refusal(path, text);
}

/* --- what the tree gets */

static uint32_t published_mode(const struct target_change *c, const struct txn_node *local) {
        const uint32_t mode =
                local->mode & ~(uint32_t)(S_ISUID | (S_ISDIR(local->mode) ? 0 : S_ISGID));

        /* The ACL stays local, and its mask is not what the group may do. */
        return c->local->has_acl ? mode & (c->local->node.mode | ~(uint32_t)S_IRWXG) : mode;
}

/* Borrows from both nodes. */
static struct txn_node published_node(const struct target_change *c, const struct txn_node *local,
                                      const struct txn_node *shared) {
        const struct txn_node *installed = c->installed ? &c->installed->node : NULL;
        struct txn_node node = *shared;

        if (!local->mode || (!installed && shared->mode))
                return local->mode ? node : *local;
        node.content = local->content;
        node.mtime = local->mtime;
        if (!installed || c->local->node.mode != installed->mode)
                node.mode = published_mode(c, local);
        /* A link is trusted as far as its owner is. A private file may be another's, renamed into
         * this place. */
        if (!installed || S_ISLNK(local->mode) ||
            (!(local->mode & S_IROTH) &&
             (local->uid != installed->uid || local->gid != installed->gid))) {
                node.uid = local->uid;
                node.gid = local->gid;
        }
        return node;
}

static char *refuse_file(const struct publication *p, const struct target_change *c,
                         const struct txn_node *local, const struct txn_node *shared) {
        const struct target_file *wanted = g_tree_lookup(p->wanted, c->path);
        const struct target_digest digest = target_digest_of(shared->content);
        const uint32_t type = local->mode & S_IFMT;
        g_autofree char *parent = g_path_get_dirname(c->path);

        if (type != (c->local ? c->local->node.mode & S_IFMT : 0))
                return disk_refusal(c->path, "it has changed just now; run this again");
        if (type && c->installed && type != (c->installed->node.mode & S_IFMT))
                return disk_refusal(c->path, "its type has changed; make that change in the tree");
        if (!wanted != !shared->mode || (type && shared->mode && type != (shared->mode & S_IFMT)) ||
            (wanted && !target_digest_equal(&wanted->digest, &digest)))
                return disk_refusal(c->path, IN_TREE_TOO);
        if (type && !wanted && !g_tree_lookup(p->wanted, parent) &&
            !g_tree_lookup(p->selection->chosen, parent))
                return disk_refusal(c->path, "the tree has no directory for it any more; wait for "
                                             "the rollout");
        return NULL;
}

/* A file that the tree has already came from there, so nothing above the target has protected it.
 */
static const char *origin_of(const struct publication *p, const char *path, bool is_new) {
        g_autofree char *directory = g_path_get_dirname(path);
        const char *top = "", *below = "";

        if (!is_new)
                top = tree_path_target(p->selection->definition, path, &below)->local;
        return review_add_local_origin(p->review, directory, top);
}

static int publish_file(struct publication *p, const struct target_change *c) {
        g_autofree char *source = NULL;
        DISK_STATE(local);
        DISK_STATE(shared);
        char *problem = find_source(p, c, &source);

        if (problem || !source)
                return refuse(p, problem);
        if (!g_hash_table_add(p->sources, g_strdup(source)))
                return refuse(p, disk_refusal(c->path, "another changed file is a copy of the same "
                                                       "file; name the one to publish"));
        problem = disk_problem(c->path, disk_read(c->path, &local)
                                                ?: mounted_read(p->root, source, &shared));
        problem = problem ?: fit_to_source(p, c->path, source, &local.node);
        if (problem || (problem = refuse_file(p, c, &local.node, &shared.node)))
                return refuse(p, problem);
        const struct txn_node node = published_node(c, &local.node, &shared.node);
        target_files_add(p->sent, c->path, &node, NULL);
        const struct wanted_path wanted = {.path = source,
                                           .node = node,
                                           .now = &shared.node,
                                           .origin_key = origin_of(p, c->path, !shared.node.mode)};
        return cli_tell(p->selection->cli, plan_want(p->plan, wanted));
}

/* --- the transaction */

static bool is_unselected(void *sources, const char *path, bool is_directory) {
        (void)is_directory;
        return !g_hash_table_contains(sources, path);
}

static bool is_ignored(void *unused, const char *path, bool is_directory) {
        (void)unused, (void)is_directory;
        return paths_ignore(strrchr(path, '/') + 1);
}

/* The service's check judges the published files together with its others, so those must stay. */
static int keep_other_files(const struct publication *p) {
        json_auto_t *paths = NULL;
        int exit = 0;

        g_free(paths_resolve(p->selection->definition, p->mountpoint, nullptr,
                             &paths)); /* gives the rest */
        for (size_t i = 0; i < json_array_size(paths); i++)
                plan_cover(p->plan, json_string_value(json_array_get(paths, i)), is_ignored);
        FOR_FILES (f, p->wanted)
                exit = exit ?: cli_tell(p->selection->cli, plan_keep(p->plan, f->source));
        return exit;
}

static int open_tree(struct publication *p, const struct cli *cli) {
        cleanup_free char *top = NULL;
        const struct review_options options = {.command = PLAN_PUBLISH};
        int exit = tree_path_open(cli, NULL, (struct tree_path_options){0}, &p->root, &top);

        if (exit != 0)
                return exit;
        p->mountpoint = tree_mount_path(p->root);
        return cli_tell(cli, review_open(cli, p->root, options, &p->review));
}

static int publish_nothing(const struct publication *p) {
        const struct selection *s = p->selection;
        const int exit = refuse(p, refuse_pending(p));

        if (exit == 0 && (has_pending(p, p->wanted) || has_pending(p, s->all.installed)))
                (void)cli_fail(s->cli, 0,
                               "the tree has changes that this node has not installed; see "
                               "`coterie service status`, or take them back with `coterie undo`");
        return exit ?: selection_say_empty(s);
}

/* The tree is read again, because rules and links decide the modes that it would install. */
static void remember(const struct publication *p) {
        const struct definition *d = p->selection->definition;
        g_autoptr(GTree) now = NULL, own = target_files_new();

        g_free(target_take(d, p->mountpoint, nullptr, true, &now)); /* the rollout reports it */
        FOR_FILES (f, p->sent) {
                const struct target_file *taken =
                        now && f->node.mode ? g_tree_lookup(now, f->path) : NULL;
                (void)target_files_put(
                        own, taken && target_digest_equal(&taken->digest, &f->digest) ? taken : f);
        }
        g_autofree char *problem = target_remember_published(d->name, own);
        if (problem)
                (void)cli_fail(p->selection->cli, 0,
                               "%s; the files are published, but make any correction in the tree",
                               problem);
}

static int publish(struct publication *p) {
        const struct selection *s = p->selection;
        int exit = refuse(p, refuse_conflicts(p) ?: refuse_pending(p));

        exit = exit ?: refuse(p, publish_guards_check(s, p->mountpoint, p->wanted));
        FOR_CHOSEN (c, s)
                exit = exit ?: publish_file(p, c);
        if (exit != 0 || (exit = keep_other_files(p)) != 0)
                return exit;
        if ((exit = cli_tell(s->cli, plan_check(p->plan))) != 0)
                return exit;
        FOR_FILES (f, p->sent) {
                link_respell(f->path, &f->node);
                /* The other nodes' copies are new, and named skips a file that looks old. */
                if ((S_ISREG(f->node.mode) || S_ISLNK(f->node.mode)) && disk_touch(f->path) < 0)
                        (void)service_fail(
                                s->cli,
                                disk_refusal(
                                        f->path,
                                        "it keeps its old time, so the service may not notice it"));
        }
        /* A name that has appeared in the tree just now takes nothing from this. */
        if ((exit = cli_tell(s->cli, plan_submit(p->plan))) != 0)
                return exit;
        remember(p);
        plan_print(p->plan);
        selection_note_new(s);
        return 0;
}

int service_publish(struct cli *cli) {
        const bool with_new = arg_given(&cli->args, "--new");
        SELECTION(s);
        CLEANUP(publication_done)
        struct publication p = {
                .selection = &s,
                .root = -1,
                .sent = target_files_new(),
                .sources = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL)};
        int exit = selection_open(&s, cli) ?: submit_catch_up(cli) ?: open_tree(&p, cli);

        if (exit != 0)
                return exit;
        p.plan =
                plan_new(p.review, (struct plan_options){.keeps = is_unselected, .ctx = p.sources});
        if ((exit = refuse(&p,
                           target_take(s.definition, p.mountpoint, nullptr, true, &p.wanted))) != 0)
                return exit;
        p.ahead = target_published_ahead(s.definition->name, p.wanted);
        if ((exit = selection_choose(&s, with_new ? SELECT_SHARED_NEW : SELECT_NAMED_NEW,
                                     p.ahead)) != 0)
                return exit;
        exit = service_fail(cli, g_strdup(s.problem));
        if (g_tree_nnodes(s.chosen) > 0)
                return publish(&p) ?: exit;
        return exit ?: publish_nothing(&p);
}
