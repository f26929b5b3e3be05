/* target_commands.c: local changes in targets as people see them, and `coterie service diff`,
 * `publish`, `discard` and `recover`. */
#include "base/io.h"
#include "check.h"
#include "common/unified.h"
#include "rollout/paths.h"
#include "rollout/target.h"
#include "rollout/target_disk.h"
#include "service.h"
#include "txn/plan.h"
#include "txn/submit.h"

static const char *change_of(const struct target_file *f) {
        return disk_stat(f->path).stx_mode ? "changed" : "removed";
}

static json_t *changes_json(GTree *changed) {
        json_t *list = json_array();

        FOR_FILES (f, changed) {
                g_autofree char *path = g_utf8_make_valid(f->path, -1);
                (void)json_array_append_new(
                        list, json_pack("{ssss}", "path", path, "change", change_of(f)));
        }
        return list;
}

char *target_local_changes(const struct definition *d, json_t **ret) {
        g_autoptr(GTree) changed = NULL;
        char *problem = target_changed_files(d, &changed);

        *ret = changes_json(changed);
        return problem;
}

char *target_changes_text(const char *service, size_t n, const char *first_path) {
        cleanup_free char *shown = cli_shown(first_path);

        return g_strdup_printf(
                "%s changed or removed locally (%s%s); see `coterie service "
                "diff %s`, then run `coterie service publish %s` or `coterie service discard %s`",
                counted(n, "installed file was", "installed files were").text, shown,
                n > 1 ? ", ..." : "", service, service, service);
}

static int fail(const struct cli *cli, char *owned_problem) {
        g_autofree char *problem = owned_problem;

        return problem ? cli_fail(cli, CTL_FAILED, "%s", problem) : 0;
}

/* The local changes that the arguments NAME [FILE] select. */
struct selection {
        const struct cli *cli;
        const struct definition *definition;
        char *only;
        GTree *changed;
};

static bool is_installed(const char *service, const char *path) {
        g_autoptr(GTree) installed = target_installed(service);

        FOR_FILES (f, installed)
                if (resolve_below(path, f->path))
                        return true;
        return false;
}

static int select_and_run(struct selection s, int (*run)(const struct selection *s)) {
        g_autoptr(GTree) all = NULL, changed = target_files_new();
        const int exit = fail(s.cli, target_changed_files(s.definition, &all));

        FOR_FILES (f, all)
                if (!s.only || resolve_below(s.only, f->path))
                        target_files_add(changed, f->path, &f->node, f);
        s.changed = changed;
        if (g_tree_nnodes(changed) > 0)
                return run(&s) ?: exit;
        if (exit == 0 && s.only && !is_installed(s.definition->name, s.only))
                return fail(
                        s.cli,
                        disk_refusal(s.only,
                                     "Coterie has installed nothing there; to share a new file, "
                                     "add it to the tree with `coterie put`"));
        if (exit == 0 && s.cli->json)
                (void)puts("{\"changes\": []}");
        return exit
                       ?: cli_done(s.cli, "%s: no local changes%s", s.definition->name,
                                   s.only ? " at that path" : "");
}

static int with_selection(const struct cli *cli, int (*run)(const struct selection *s)) {
        const struct resolve_options options = {.missing = true, .keep_last = true};
        const char *name = cli->args.words[0], *file = cli->args.words[1];
        g_autoptr(GPtrArray) definitions = definitions_load();
        cleanup_free char *only = NULL;
        char why[RESOLVE_WHY];

        if (!definitions)
                return fail(cli, disk_problem(definitions_directory(), -errno));
        if (file && resolve_path(file, options, &only, why) < 0)
                return fail(cli, disk_refusal(file, why));
        for (guint i = 0; i < definitions->len; i++) {
                const struct definition *d = definitions->pdata[i];
                if (strcmp(d->name, name) == 0 && (d->problem || d->n_targets > 0))
                        return fail(cli, g_strdup(d->problem))
                                       ?: select_and_run((struct selection){cli, d, only, NULL},
                                                         run);
        }
        return fail(cli,
                    disk_refusal(name, "this node has no such service with a target; see `coterie "
                                       "service status`"));
}

static int print_json(const struct selection *s) {
        json_auto_t *result = json_pack("{so}", "changes", changes_json(s->changed));

        cli_print_json(result);
        return 0;
}

static int diff_file(const struct cli *cli, const struct target_file *f) {
        cleanup_free char *shown = cli_shown(f->path);
        g_autofree char *label = g_strconcat(shown, " (as installed)", NULL);
        DISK_STATE(local);
        const int exit = fail(cli, disk_problem(f->path, disk_read(f->path, &local)));

        (void)printf("%s %s\n", change_of(f), shown);
        if (local.node.mode && local.node.mode != f->node.mode)
                (void)printf("mode %06o -> %06o\n", f->node.mode, local.node.mode);
        if (exit != 0 || blob_equal(f->node.content, local.node.content))
                return exit;
        return cli_unified_diff(cli, label, f->node.content, shown, local.node.content);
}

static int diff(const struct selection *s) {
        const char *name = s->definition->name;
        int exit = 0;

        if (s->cli->json)
                return print_json(s);
        FOR_FILES (f, s->changed)
                exit = exit ?: diff_file(s->cli, f);
        (void)printf("\nTo publish the local changes to all nodes: coterie service publish %s\n"
                     "To discard them: coterie service discard %s\n",
                     name, name);
        return exit;
}

static int publish_file(const struct selection *s, struct plan *plan, int root,
                        const struct target_file *f) {
        DISK_STATE(local);
        DISK_STATE(shared);
        errint_t r = disk_read(f->path, &local) ?: mounted_read(root, f->source, &shared);
        struct txn_node node = shared.node;

        if (r < 0)
                return fail(s->cli, disk_problem(f->path, r));
        if (local.node.mode && (local.node.mode & S_IFMT) != (f->node.mode & S_IFMT))
                return fail(
                        s->cli,
                        disk_refusal(f->path,
                                     "its type has changed; make that change in the tree; nothing "
                                     "was changed"));
        if (!local.node.mode && !node.mode)
                return plan_want_instead(plan, f->source, &node, &node);
        if ((node.mode & S_IFMT) != (f->node.mode & S_IFMT) ||
            (!blob_equal(node.content, f->node.content) &&
             !blob_equal(node.content, local.node.content)))
                return fail(
                        s->cli,
                        disk_refusal(f->path,
                                     "it has changed in the tree too; merge the two with `coterie "
                                     "edit`; nothing was changed"));
        if (!(local.node.mode & S_IROTH) &&
            (local.node.uid != f->node.uid || local.node.gid != f->node.gid)) {
                node.uid = local.node.uid; /* it may be another's file, renamed into this place */
                node.gid = local.node.gid;
        }
        node.content = local.node.content;
        node.mtime = local.node.mtime;
        if (local.node.mode != f->node.mode)
                node.mode = local.node.mode & ~(uint32_t)(S_ISUID | S_ISGID);
        return plan_want_instead(plan, f->source, &shared.node, node.mode ? &node : &local.node);
}

static bool is_unselected(void *sources, const char *path, bool is_directory) {
        (void)is_directory;
        return !g_hash_table_contains(sources, path);
}

/* After a purge, publishing would delete the configuration of all nodes. */
static int refuse_emptying(const struct selection *s) {
        g_autoptr(GTree) installed = target_installed(s->definition->name);
        const char *root = "", *emptied = NULL;

        FOR_FILES (f, installed) {
                if (!emptied && !path_is_below(f->path, root))
                        emptied = root = f->path;
                if (resolve_below(root, f->path) && !S_ISDIR(f->node.mode) &&
                    (disk_stat(f->path).stx_mode || !g_tree_lookup(s->changed, f->path)))
                        emptied = NULL;
        }
        return emptied ? fail(s->cli,
                              disk_refusal(emptied,
                                           "all its files were removed, which is not published; "
                                           "`coterie service discard` puts them back"))
                       : 0;
}

static bool has_removed_content(const struct selection *s, const char *path) {
        DISK_STATE(local);

        if (disk_read(path, &local) < 0 || blob_size(local.node.content) == 0)
                return false;
        FOR_FILES (f, s->changed)
                if (blob_equal(f->node.content, local.node.content) && !disk_stat(f->path).stx_mode)
                        return true;
        return false;
}

/* A new name is a local file, so only the removal of the old one would reach the other nodes. */
static int refuse_rename(const struct selection *s) {
        g_autoptr(GTree) installed = target_installed(s->definition->name);

        FOR_FILES (f, installed) {
                g_autoptr(GPtrArray) names = NULL;
                if (s->only || !S_ISDIR(f->node.mode) || disk_list(f->path, &names) < 0)
                        continue;
                for (guint i = 0; i < names->len; i++) {
                        g_autofree char *path = g_build_filename(f->path, names->pdata[i], NULL);
                        if (!g_tree_lookup(installed, path) && has_removed_content(s, path))
                                return fail(
                                        s->cli,
                                        disk_refusal(path,
                                                     "it has the content of a removed file, but "
                                                     "would stay local; rename that in the tree, "
                                                     "or give the FILE to publish"));
                }
        }
        return 0;
}

static bool is_ignored(void *unused, const char *path, bool is_directory) {
        (void)unused, (void)is_directory;
        return paths_ignore(strrchr(path, '/') + 1);
}

/* The service's check judges the published files together with its others, so those must stay. */
static int keep_other_files(const struct selection *s, struct plan *plan, int root) {
        g_autoptr(GTree) installed = target_installed(s->definition->name);
        char link[32];
        g_autofree char *mountpoint = g_file_read_link(fd_path(root, link), NULL);
        json_auto_t *paths = NULL;
        int exit = 0;

        g_free(paths_resolve(s->definition, mountpoint ?: "", &paths)); /* it gives the others */
        for (size_t i = 0; i < json_array_size(paths); i++)
                plan_cover(plan, json_string_value(json_array_get(paths, i)), is_ignored);
        FOR_FILES (f, installed)
                exit = exit ?: plan_keep(plan, f->source);
        return exit;
}

static int publish(const struct selection *s) {
        g_autoptr(GHashTable) sources = g_hash_table_new(g_str_hash, g_str_equal);
        cleanup_free char *path = NULL;
        cleanup_fd int root = -1;
        int exit = refuse_emptying(s) ?: refuse_rename(s);
        exit = exit ?: submit_catch_up(s->cli) ?: plan_locate(s->cli, NULL, false, &root, &path);
        if (exit != 0)
                return exit;
        CLEANUP(plan_freep)
        struct plan *plan = plan_new(s->cli, root,
                                     (struct plan_options){.keeps = is_unselected, .ctx = sources});

        FOR_FILES (f, s->changed)
                if (exit == 0 && !g_hash_table_add(sources, f->source))
                        exit = fail(
                                s->cli,
                                disk_refusal(
                                        f->path,
                                        "another changed file is a copy of the same file; name the "
                                        "one to publish"));
        FOR_FILES (f, s->changed)
                exit = exit ?: publish_file(s, plan, root, f);
        if (exit != 0 || (exit = keep_other_files(s, plan, root)) != 0)
                return exit;
        g_autoptr(GArray) entries = plan_entries(plan);
        exit = check_services(s->cli, (const void *)entries->data, entries->len)
                       ?: plan_submit(plan);
        if (exit == 0) /* a name that has appeared in the tree just now takes nothing from this */
                plan_print(plan);
        return exit;
}

static int discard(const struct selection *s) {
        g_autofree char *note = NULL;

        if (s->cli->json)
                (void)print_json(s);
        const int exit = fail(s->cli, target_discard(s->definition->name, s->only, &note));
        if (note)
                (void)cli_fail(s->cli, 0, "%s", note);
        return exit
                       ?: cli_done(s->cli,
                                   "restored %s; reload the service if it has read the "
                                   "local changes",
                                   counted((uint64_t)g_tree_nnodes(s->changed), "file", "files")
                                           .text);
}

int service_diff(struct cli *cli) {
        return with_selection(cli, diff);
}

int service_publish(struct cli *cli) {
        return with_selection(cli, publish);
}

int service_discard(struct cli *cli) {
        return with_selection(cli, discard);
}

/* It goes by the records, so a definition that has become invalid is no obstacle. */
int service_recover(struct cli *cli) {
        g_autofree char *directory = target_state_directory("");
        g_autoptr(GPtrArray) names = NULL;
        int exit = fail(cli, disk_problem(directory, disk_list(directory, &names)));

        for (guint i = 0; i < names->len; i++) {
                const char *name = names->pdata[i];
                g_autofree char *note = NULL;
                const int result = name[0] != '.' ? fail(cli, target_recover(name, &note)) : 0;
                if (result != 0)
                        exit = result;
                if (note)
                        (void)cli_fail(cli, 0, "%s", note);
        }
        return exit;
}
