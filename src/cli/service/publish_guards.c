/* publish_guards.c: see publish_guards.h. */
#include "publish_guards.h"

#include "base/resolve.h"
#include "rollout/target_disk.h"
#include "txn/tree_path.h"

static bool keeps_a_file(const struct selection *s, const char *root) {
        FOR_FILES (f, s->all.installed)
                if (resolve_below(root, f->path) && !S_ISDIR(f->node.mode) &&
                    !g_tree_lookup(s->chosen, f->path))
                        return true;
        FOR_CHOSEN (c, s)
                if (resolve_below(root, c->path) && c->local && !S_ISDIR(c->local->node.mode))
                        return true;
        return false;
}

static bool loses_a_file(const struct selection *s, const char *root) {
        FOR_CHOSEN (c, s)
                if (resolve_below(root, c->path) && c->kind == TARGET_REMOVED)
                        return true;
        return false;
}

/* After a purge, publishing would delete the configuration of all nodes. */
static char *refuse_emptying(const struct selection *s) {
        g_autoptr(GPtrArray) roots = target_files_roots(s->all.installed);
        g_autofree char *why = g_strdup_printf(
                "all its files were removed, which is not published; remove them in the tree, or "
                "put them back with `coterie service discard %s`",
                s->definition->name);

        for (guint i = 0; i < roots->len; i++)
                if (loses_a_file(s, roots->pdata[i]) && !keeps_a_file(s, roots->pdata[i]))
                        return disk_refusal(roots->pdata[i], why);
        return NULL;
}

static bool has_removed_content(const struct selection *s, const char *path) {
        struct target_digest digest = {0};
        bool is_read = false;

        FOR_CHOSEN (c, s) {
                if (c->kind != TARGET_REMOVED || !target_file_has_bytes(c->installed))
                        continue;
                if (!is_read && disk_digest(path, &digest) < 0)
                        return false;
                is_read = true;
                if (target_digest_equal(&c->installed->digest, &digest))
                        return true;
        }
        return false;
}

/* Only the removal of the old name would reach the other nodes. */
static char *refuse_rename(const struct selection *s) {
        FOR_CHANGES (c, &s->all)
                if (s->named->len == 0 && c->kind == TARGET_NEW &&
                    !g_tree_lookup(s->chosen, c->path) && has_removed_content(s, c->path))
                        return disk_refusal(
                                c->path,
                                "it has the content of a removed file, but would stay "
                                "local; name the files to publish, or see `coterie service diff` before you add --new");
        return NULL;
}

/* --- links */

struct trace {
        const struct selection *selection;
        const char *mountpoint;
        GTree *wanted;
        char *lacking; /* the first path on the way that the other nodes would not have */
};

/* Whether the other nodes will have this local file as it is here. */
static bool is_shared(const struct trace *t, const char *path) {
        const struct target_changes *all = &t->selection->all;
        const struct target_file *installed = g_tree_lookup(all->installed, path);

        if (resolve_below(t->mountpoint, path) || g_tree_lookup(t->selection->chosen, path))
                return true;
        return installed && target_file_same(installed, g_tree_lookup(all->local, path)) &&
               g_tree_lookup(t->wanted, path);
}

static void require(struct trace *t, const char *path) {
        if (!t->lacking && !is_shared(t, path))
                t->lacking = g_strdup(path);
}

/* Links outside the targets, such as /var/run, are a part of the system. */
static void pass_link(void *trace, const char *link, const char *rest) {
        struct trace *t = trace;
        const char *below = "";

        (void)rest;
        if (tree_path_target(t->selection->definition, link, &below) && below[0])
                require(t, link);
}

static char *refuse_lone_link(const struct selection *s, const char *mountpoint, GTree *wanted,
                              const char *link) {
        struct trace t = {.selection = s, .mountpoint = mountpoint, .wanted = wanted};
        const struct resolve_options options = {.on_symlink = pass_link, .ctx = &t};
        cleanup_free char *end = NULL;
        char why[RESOLVE_WHY];
        const char *below = "";

        /* Without an end, or with one like /dev/null, this node has no file that others lack. */
        const mode_t mode =
                resolve_path(link, options, &end, why) == 0 ? disk_stat(end).stx_mode : 0;
        if (S_ISREG(mode) || S_ISDIR(mode))
                require(&t, end);
        FOR_CHANGES (c, &s->all)
                if (S_ISDIR(mode) && c->local && path_is_below(c->path, end) && !c->excluded)
                        require(&t, c->path);
        g_autofree char *lacking = t.lacking;
        if (!lacking)
                return NULL;
        cleanup_free char *shown = cli_shown(lacking);
        const char *remedy = "if they have it, make the link in the tree instead";
        if (tree_path_target(s->definition, lacking, &below) &&
            g_tree_lookup(s->all.local, lacking) &&
            !target_file_same(g_tree_lookup(s->all.installed, lacking),
                              g_tree_lookup(s->all.local, lacking)))
                remedy = "if all nodes may have that file, name it too";
        g_autofree char *text = g_strdup_printf(
                "this link needs %s, which the other nodes would not get; %s", shown, remedy);
        return disk_refusal(link, text);
}

/* The reverse case: the tree would keep a link that this node has moved or removed, and lose the
 * file that it leads to. */
static char *refuse_stranded_link(const struct selection *s, const struct target_change *link) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        char *problem = target_content(s->definition->name, link->installed, &content);
        g_autofree char *text = g_strnfill(blob_size(content), '\0');
        g_autofree char *parent = g_path_get_dirname(link->path);

        if (problem || !content)
                return problem;
        (void)blob_read(content, 0, text, blob_size(content));
        g_autofree char *end = g_canonicalize_filename(text, parent);
        const struct target_change *c = g_tree_lookup(s->chosen, end);
        if (!c || c->kind != TARGET_REMOVED)
                return NULL;
        return disk_refusal(link->path, "in the tree, this link leads to a file that would be "
                                        "removed; name the link too");
}

char *publish_guards_check(const struct selection *s, const char *mountpoint, GTree *wanted) {
        char *problem = refuse_emptying(s);

        FOR_CHOSEN (c, s)
                if (!problem && c->local && S_ISLNK(c->local->node.mode))
                        problem = refuse_lone_link(s, mountpoint, wanted, c->path);
        FOR_CHANGES (c, &s->all)
                if (!problem && c->installed && S_ISLNK(c->installed->node.mode) &&
                    !g_tree_lookup(s->chosen, c->path))
                        problem = refuse_stranded_link(s, c);
        return problem ?: refuse_rename(s);
}
