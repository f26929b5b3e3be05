/* node.c: `coterie node`: what this node says of itself, and what the others do. */
#include "commands.h"
#include "common/times.h"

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
                table_row(t, (const char *const[]){cli_text(member, "name"), cli_text(x, "key"), reported_time(cli_text(x, "time"), (char[TIME_TEXT]){0}), quoted});
        }
}

static int get(struct cli *cli) {
        const char *node = cli->args.words[0] ?: "", *key = cli->args.n > 1 ? cli->args.words[1] : NULL;
        json_auto_t *list = NULL;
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
        return exit;
}

static int change(struct cli *cli) {
        const char *key = cli->args.words[0], *value = cli->args.words[1]; /* NULL removes the key */
        int exit = cli_ask(cli, value ? 4 : 3, (const char *const[]){"node", value ? "set" : "unset", key, value}, NULL);

        return exit != 0 ? exit : cli_done(cli, "%s %s on this node", value ? "set" : "removed", key);
}

const struct cli_command command_node = COMMAND(
        "node", NULL, NULL, "publish and read per-node status values",
        .help = "Each node can publish short values that all nodes see. They are held in memory and disappear when the node leaves or "
                "its daemon stops. NODE is a name, an id, or self. The values are also files: .coterie/nodes/NODE/KEY.",
        .examples = "coterie node set role standby\n"
                    "coterie node get\n"
                    "coterie node get self role",
        .options = OPTIONS(OPTION_JSON),
        .subcommands = SUBCOMMANDS(
                COMMAND("set", "KEY VALUE", change, "publish a value on this node"),
                COMMAND("unset", "KEY", change, "remove a value of this node"),
                COMMAND("get", "[NODE [KEY]]", get, "show the values of all nodes, or of one", .hint = {"NODE", OFFER_NODES, "self"})),
        .syntax = SYNTAX_DASH_WORDS | SYNTAX_EMPTY);
