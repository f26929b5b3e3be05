/* selection.c: see selection.h. */
#include "selection.h"

#include "base/resolve.h"
#include "rollout/target_disk.h"
#include "txn/tree_path.h"

const char *const change_names[] = {
        [TARGET_CHANGED] = "changed", [TARGET_REMOVED] = "removed", [TARGET_NEW] = "new"};

int service_fail(const struct cli *cli, char *owned_problem) {
        g_autofree char *problem = owned_problem;

        return problem ? cli_fail(cli, CTL_FAILED, "%s", problem) : 0;
}

void selection_done(struct selection *s) {
        g_clear_pointer(&s->named, g_ptr_array_unref);
        g_clear_pointer(&s->chosen, g_tree_unref);
        g_clear_pointer(&s->definitions, g_ptr_array_unref);
        target_changes_done(&s->all);
        g_free(s->problem);
}

static bool is_selected(const struct selection *s, const struct target_change *c,
                        enum selection_new with_new) {
        bool covered = s->named->len == 0, in_new = false;
        bool named = s->ahead && g_tree_lookup(s->ahead, c->path); /* its removal is taken back */

        for (guint i = 0; i < s->named->len; i++) {
                const char *file = s->named->pdata[i];
                if (!resolve_below(file, c->path))
                        continue;
                covered = true;
                named = named || strcmp(file, c->path) == 0;
                in_new = in_new || (g_tree_lookup(s->all.local, file) &&
                                    !g_tree_lookup(s->all.installed, file));
        }
        if (!covered || c->kind != TARGET_NEW || with_new == SELECT_ALL_NEW || named)
                return covered;
        return (in_new || with_new == SELECT_SHARED_NEW) && !c->excluded;
}

/* Backward, so that a directory comes after its entries. */
static void choose(struct selection *s, enum selection_new with_new) {
        g_autoptr(GHashTable) needed = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);

        for (guint i = s->all.list->len; i-- > 0;) {
                struct target_change *c = &g_array_index(s->all.list, struct target_change, i);
                if (!is_selected(s, c, with_new) &&
                    !(c->kind == TARGET_NEW && g_hash_table_contains(needed, c->path)))
                        continue;
                g_tree_insert(s->chosen, (void *)(uintptr_t)c->path, c);
                (void)g_hash_table_add(needed, g_path_get_dirname(c->path));
        }
}

static char *find_definition(struct selection *s, const char *name) {
        if (!(s->definitions = definitions_load()))
                return disk_problem(definitions_directory(), -errno);
        const struct definition *d = s->definition = definitions_find(s->definitions, name);
        if (d && d->mistake)
                (void)cli_fail(s->cli, 0, "warning: %s", d->mistake);
        if (d && (d->problem || d->n_targets > 0))
                return g_strdup(d->problem);
        return disk_refusal(name, "this node has no such service with a target; see `coterie "
                                  "service status`");
}

static bool is_known(const struct selection *s, const char *path) {
        FOR_FILES (f, s->all.installed)
                if (resolve_below(path, f->path))
                        return true;
        return g_tree_lookup(s->chosen, path) || (s->ahead && g_tree_lookup(s->ahead, path));
}

static char *add_named(struct selection *s, const char *file) {
        const struct resolve_options options = {.missing = true, .keep_last = true};
        cleanup_free char *resolved = NULL;
        char why[RESOLVE_WHY];

        if (resolve_path(file, options, &resolved, why) < 0)
                return disk_refusal(file, why);
        g_ptr_array_add(s->named,
                        tree_path_installed(s->definition, resolved) ?: g_strdup(resolved));
        return NULL;
}

int selection_open(struct selection *s, const struct cli *cli) {
        s->cli = cli;
        s->named = g_ptr_array_new_with_free_func(g_free);
        s->chosen = g_tree_new_with_data(path_compare, NULL);
        char *problem = find_definition(s, cli->args.words[0]);
        for (char **file = cli->args.words + 1; !problem && *file; file++)
                problem = add_named(s, *file);
        return service_fail(cli, problem);
}

static char *read_selection(struct selection *s, enum selection_new with_new) {
        s->problem = target_changes_read(s->definition, with_new != SELECT_NO_NEW, &s->all);
        if (!s->problem && s->ahead && g_tree_nnodes(s->ahead) > 0)
                s->problem = target_changes_rebase(s->definition, s->ahead, &s->all);
        choose(s, with_new);
        bool needs_exclusions = with_new == SELECT_SHARED_NEW;
        FOR_CHOSEN (c, s) /* in a new directory that is named */
                needs_exclusions |=
                        with_new == SELECT_NAMED_NEW && c->kind == TARGET_NEW &&
                        S_ISREG(c->local->node.mode) &&
                        !g_ptr_array_find_with_equal_func(s->named, c->path, g_str_equal, NULL);
        if (needs_exclusions && s->definition->mistake)
                return g_strdup("nothing was published; correct `exclude`, or name each new file");
        for (guint i = 0; !s->problem && i < s->named->len; i++)
                if (!is_known(s, s->named->pdata[i]))
                        return disk_refusal(
                                s->named->pdata[i],
                                with_new == SELECT_NO_NEW
                                        ? "Coterie has installed nothing there; remove a new file "
                                          "yourself"
                                        : "it is no file of this service's target; name it as "
                                          "`coterie service diff NAME` does");
        return NULL;
}

void selection_note_new(const struct selection *s) {
        size_t n = 0;

        FOR_CHANGES (c, &s->all)
                n += c->kind == TARGET_NEW &&
                     (S_ISREG(c->local->node.mode) || S_ISLNK(c->local->node.mode)) &&
                     !g_tree_lookup(s->chosen, c->path) && !c->excluded;
        if (n > 0 && s->named->len == 0)
                (void)cli_done(
                        s->cli,
                        "%s local; `coterie service diff %s` lists new files, which you can publish by name",
                        counted(n, "new file stays", "new files stay").text, s->definition->name);
}

int selection_choose(struct selection *s, enum selection_new with_new, GTree *ahead) {
        s->ahead = ahead;
        return service_fail(s->cli, read_selection(s, with_new));
}

json_t *selection_to_json(const struct selection *s) {
        json_t *list = json_array();

        FOR_CHOSEN (c, s) {
                g_autofree char *path = g_utf8_make_valid(c->path, -1);
                if (!c->excluded)
                        (void)json_array_append_new(
                                list,
                                json_pack("{ssss}", "path", path, "change", change_names[c->kind]));
        }
        return json_pack("{so}", "changes", list);
}

int selection_say_empty(const struct selection *s) {
        if (s->cli->json)
                (void)puts("{\"changes\": []}");
        (void)cli_done(s->cli, "%s: no local changes%s", s->definition->name,
                       s->named->len > 0 ? " at that path" : "");
        selection_note_new(s);
        return 0;
}

int selection_run(const struct cli *cli, enum selection_new with_new,
                  int (*run)(const struct selection *s)) {
        SELECTION(s);

        if (selection_open(&s, cli) != 0 || selection_choose(&s, with_new, NULL) != 0)
                return CTL_FAILED;
        const int exit = service_fail(cli, g_strdup(s.problem));
        if (g_tree_nnodes(s.chosen) > 0 || with_new == SELECT_ALL_NEW)
                return run(&s) ?: exit;
        return exit ?: selection_say_empty(&s);
}
