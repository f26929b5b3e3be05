/* node.c: `coterie node`: what this node says of itself, and what the others do. */
#include "cli.h"

#include <string.h>

static void print_rows(struct table *t, const json_t *member) {
        const json_t *x;
        size_t i;

        json_array_foreach(json_object_get(member, "keys"), i, x) {
                char quoted[200];
                const char *value = cli_text(x, "value");
                size_t n = strlen(value);
                while (n > 0 && value[n - 1] == '\n')
                        n--;
                (void)log_quote(value, n, quoted, sizeof(quoted));
                table_row(t, (const char *const[]){cli_text(member, "name"), cli_text(x, "key"), cli_text(x, "time"), quoted});
        }
}

static int get(const struct cli *cli, int argc, char **argv) {
        const char *node = argc > 0 ? argv[0] : "", *key = argc > 1 ? argv[1] : NULL;
        json_t *list = NULL;
        const json_t *m;
        size_t i;

        int exit = cli_ask_json(cli, key ? 4 : 3, (const char *const[]){"node", "get", node, key}, &list);
        if (exit != 0)
                return exit;
        if (cli->json) {
                cli_print_json(list);
        } else if (key) { /* the value alone, as it is: for scripts */
                const json_t *x = json_array_get(json_object_get(json_array_get(list, 0), "keys"), 0);
                const char *value = x ? cli_text(x, "value") : "";
                if (!x)
                        exit = cli_fail(cli, CTL_FAILED, "%s has no key %s", node, key);
                else
                        (void)printf("%s%s", value, value[0] && value[strlen(value) - 1] == '\n' ? "" : "\n");
        } else {
                struct table *t = table_new(4);
                table_row(t, (const char *const[]){"NODE", "KEY", "SET", "VALUE"});
                json_array_foreach(list, i, m) {
                        print_rows(t, m);
                }
                table_print(t, stdout);
                table_free(t);
        }
        json_decref(list);
        return exit;
}

/* value: NULL removes the key. */
static int change(const struct cli *cli, const char *key, const char *value) {
        CLEANUP(ctl_result_done) struct ctl_result r = {0};
        int exit = cli_ask(cli, value ? 4 : 3, (const char *const[]){"node", value ? "set" : "unset", key, value}, &r);

        return exit != 0 ? exit : cli_done(cli, "%s %s on this node", value ? "set" : "removed", key);
}

int cli_node(struct cli *cli, int argc, char **argv) {
        if (argc == 0)
                return cli_missing(cli, "set, unset or get");
        if (argc <= 3 && strcmp(argv[0], "get") == 0)
                return get(cli, argc - 1, argv + 1);
        if (argc <= 3 && strcmp(argv[0], "set") == 0)
                return argc == 3 ? change(cli, argv[1], argv[2]) : cli_missing(cli, argc == 1 ? "KEY" : "VALUE");
        if (argc <= 2 && strcmp(argv[0], "unset") == 0)
                return argc == 2 ? change(cli, argv[1], NULL) : cli_missing(cli, "KEY");
        return cli_usage(cli);
}
