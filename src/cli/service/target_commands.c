/* target_commands.c: local changes in targets as people see them, and `coterie service diff`
 * and `recover`. */
#include "common/command_line.h"
#include "common/unified.h"
#include "findings.h"
#include "rollout/target_disk.h"
#include "roster.h"
#include "selection.h"
#include "service.h"

/* A new file is only named. It may be large, or a key that nobody has asked to see. */
static int diff_file(const struct selection *s, const struct target_change *c) {
        cleanup_free char *shown = cli_shown(c->path);
        g_autofree char *label = g_strconcat(shown, " (as installed)", NULL);
        CLEANUP(blob_unrefp) struct blob *installed = NULL;
        DISK_STATE(local);

        (void)printf("%s %s%s\n", change_names[c->kind], shown, c->excluded ? " (excluded)" : "");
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

static bool is_named(const struct selection *s, const char *path) {
        for (guint i = 0; i < s->named->len; i++)
                if (resolve_below(s->named->pdata[i], path))
                        return true;
        return s->named->len == 0;
}

/* Scripts take an empty `changes` for no drift, so the other kinds have keys of their own. */
static int diff_as_json(const struct selection *s, const GArray *differences) {
        json_auto_t *result = selection_to_json(s);

        FOR_DIFFERENCES (x, differences) {
                const char *key = difference_name(x->kind);
                if (x->kind <= DIFFERENCE_NEW || !is_named(s, x->path))
                        continue;
                g_autofree char *path = g_utf8_make_valid(x->path, -1);
                g_autofree char *detail = g_utf8_make_valid(x->detail, -1);
                (void)json_object_update_missing_new(result, json_pack("{s[]}", key));
                (void)json_array_append_new(json_object_get(result, key),
                                            json_pack("{ssss}", "path", path, "detail", detail));
        }
        cli_print_json(result);
        return 0;
}

static void advise(const struct selection *s, bool applies, const char *aim, const char *verb,
                   const char *rest) {
        g_autofree char *command =
                cli_command_line(s->cli, "service", verb, s->definition->name, NULL);

        if (applies)
                (void)printf("To %s: %s%s\n", aim, command, rest);
}

/* The files are compared with what was installed, which needs no daemon. */
static void note_not_loaded(const struct selection *s) {
        CLEANUP(view_done) struct view v = {.cli = s->cli, .service = s->definition->name};

        if (view_refresh(&v))
                return;
        roster_add_unreported(&v);
        json_auto_t *list = findings_list(&v);
        for (size_t i = 0; i < json_array_size(list); i++) {
                const json_t *x = json_array_get(list, i);
                g_autofree char *line = finding_line(x);
                if (finding_is(x, DIFFERENCE_NOT_LOADED) &&
                    cli_flag(cli_node(v.members, cli_number(x, "node")), "self"))
                        (void)cli_fail(s->cli, 0, "note that %s", line);
        }
}

static int diff(const struct selection *s) {
        g_autoptr(GArray) differences = differences_find(s->definition, &s->all, false);
        bool has[DIFFERENCE_FILE_KINDS] = {0}, differs = false;
        int exit = 0;

        if (s->cli->json)
                return diff_as_json(s, differences);
        FOR_CHOSEN (c, s)
                exit = diff_file(s, c) ?: exit;
        FOR_DIFFERENCES (x, differences) {
                if (!is_named(s, x->path))
                        continue;
                cleanup_free char *path = cli_shown(x->path), *detail = cli_shown(x->detail);
                has[x->kind] = true;
                differs |= x->kind != DIFFERENCE_EXCLUDED && x->kind != DIFFERENCE_REPLACED;
                if (x->detail[0])
                        (void)printf("%s %s (%s)\n", difference_name(x->kind), path, detail);
        }
        if (differs)
                (void)putchar('\n');
        else if (!s->problem)
                (void)cli_done(s->cli, "%s: no local changes%s", s->definition->name,
                               s->named->len > 0 ? " at that path" : "");
        advise(s, has[DIFFERENCE_NEW], "keep a new file local, such as a key", "adopt",
               " --exclude PATTERN");
        advise(s, has[DIFFERENCE_NEW], "share a new file", "publish", " FILE");
        advise(s, has[DIFFERENCE_CHANGED], "publish changed files to all nodes", "publish",
               has[DIFFERENCE_REMOVED] || s->named->len > 0 ? " FILE" : "");
        advise(s, has[DIFFERENCE_CHANGED] || has[DIFFERENCE_REMOVED],
               "put the installed files back", "discard", s->named->len > 0 ? " FILE" : "");
        note_not_loaded(s);
        return exit;
}

int service_diff(struct cli *cli) {
        return selection_run(cli, SELECT_ALL_NEW, diff);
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
