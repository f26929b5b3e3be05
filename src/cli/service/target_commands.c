/* target_commands.c: local changes in targets as people see them, and `coterie service diff`,
 * `discard` and `recover`. */
#include "target_commands.h"

#include "common/command_line.h"
#include "common/unified.h"
#include "rollout/target_disk.h"
#include "selection.h"
#include "service.h"

static const char *const kinds[] = {
        [TARGET_CHANGED] = "changed", [TARGET_REMOVED] = "removed", [TARGET_NEW] = "new"};

static void add_json(json_t *list, const struct target_change *c) {
        g_autofree char *path = g_utf8_make_valid(c->path, -1);

        (void)json_array_append_new(list,
                                    json_pack("{ssss}", "path", path, "change", kinds[c->kind]));
}

char *target_local_changes(const struct definition *d, json_t **ret) {
        TARGET_CHANGES(changes);
        char *problem = target_changes_read(d, false, &changes);

        *ret = json_array();
        FOR_CHANGES (c, &changes)
                add_json(*ret, c);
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

static int print_json(const struct selection *s) {
        json_t *list = json_array();
        json_auto_t *result = json_pack("{so}", "changes", list);

        FOR_CHOSEN (c, s)
                add_json(list, c);
        cli_print_json(result);
        return 0;
}

/* A new file is only named. It may be large, or a key that nobody has asked to see. */
static int diff_file(const struct selection *s, const struct target_change *c) {
        cleanup_free char *shown = cli_shown(c->path);
        g_autofree char *label = g_strconcat(shown, " (as installed)", NULL);
        CLEANUP(blob_unrefp) struct blob *installed = NULL;
        DISK_STATE(local);

        (void)printf("%s %s%s\n", kinds[c->kind], shown,
                     c->kind == TARGET_NEW && c->excluded ? " (excluded)" : "");
        if (c->kind == TARGET_NEW)
                return 0;
        if (c->local && c->local->node.mode != c->installed->node.mode)
                (void)printf("mode %06o -> %06o\n", c->installed->node.mode, c->local->node.mode);
        char *problem = disk_problem(c->path, disk_read(c->path, &local));
        problem = problem ?: target_content(s->definition->name, c->installed, &installed);
        if (problem || blob_equal(installed, local.node.content))
                return service_fail(s->cli, problem);
        return cli_unified_diff(s->cli, label, installed, shown, local.node.content);
}

static int diff(const struct selection *s) {
        const char *name = s->definition->name;
        bool has_changed = false, has_new = false;
        int exit = 0;

        if (s->cli->json)
                return print_json(s);
        FOR_CHOSEN (c, s) {
                const int result = diff_file(s, c);
                if (result != 0)
                        exit = result;
                has_changed = has_changed || c->kind != TARGET_NEW;
                has_new = has_new || (c->kind == TARGET_NEW && !c->excluded);
        }
        if (has_changed || has_new)
                (void)putchar('\n');
        g_autofree char *publish = cli_command_line(s->cli, "service", "publish", name, NULL);
        g_autofree char *discard = cli_command_line(s->cli, "service", "discard", name, NULL);
        if (has_changed)
                (void)printf("To publish the local changes to all nodes: %s\nTo discard them: %s\n",
                             publish, discard);
        if (has_new)
                (void)printf("To publish the new files%s: %s --new\n", has_changed ? " too" : "",
                             publish);
        return exit;
}

static int discard(const struct selection *s) {
        int exit = 0;

        if (s->cli->json)
                (void)print_json(s);
        for (guint i = 0; exit == 0 && i < MAX_OF(s->named->len, 1U); i++) {
                const char *only = s->named->len > 0 ? s->named->pdata[i] : NULL;
                g_autofree char *note = NULL;
                exit = service_fail(s->cli, target_discard(s->definition->name, only, &note));
                if (note)
                        (void)cli_fail(s->cli, 0, "%s", note);
        }
        if (exit != 0)
                return exit;
        return cli_done(s->cli, "restored %s; reload the service if it has read the local changes",
                        counted((uint64_t)g_tree_nnodes(s->chosen), "file", "files").text);
}

int service_diff(struct cli *cli) {
        return selection_run(cli, SELECT_ALL_NEW, diff, NULL);
}

int service_discard(struct cli *cli) {
        return selection_run(cli, SELECT_NO_NEW, discard, NULL);
}

/* It goes by the records, so a definition that has become invalid is no obstacle. */
int service_recover(struct cli *cli) {
        g_autofree char *directory = target_state_directory("");
        g_autoptr(GPtrArray) names = NULL;
        int exit = service_fail(cli, disk_problem(directory, disk_list(directory, &names)));

        for (guint i = 0; i < names->len; i++) {
                const char *name = names->pdata[i];
                g_autofree char *note = NULL;
                const int result =
                        name[0] != '.' ? service_fail(cli, target_recover(name, &note)) : 0;
                if (result != 0)
                        exit = result;
                if (note)
                        (void)cli_fail(cli, 0, "%s", note);
        }
        return exit;
}
