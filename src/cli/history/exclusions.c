/* exclusions.c: see exclusions.h. */
#include "exclusions.h"

#include "common/command_line.h"
#include "txn/tree_path.h"

/* Takes `rooted` over. The setting has no pattern "/". */
static void replace(char **pattern, char *rooted) {
        const bool whole_tree = strcmp(rooted, "/") == 0 && strcmp(*pattern, "/") != 0;

        g_free(*pattern);
        *pattern = g_strconcat(rooted, whole_tree ? "*" : "", NULL);
        g_free(rooted);
}

char *exclusions_rooted(const struct cli *cli, const json_t *status, const char *value) {
        g_auto(GStrv) patterns = g_strsplit(value, ",", -1);

        for (char **p = patterns; *p; p++)
                replace(p, tree_path_pattern(cli, status, *p));
        return g_strjoinv(",", patterns);
}

char *exclusions_ask(const struct cli *cli) {
        json_auto_t *list = cli_ask_quietly(cli, cli->timeout_ms, 2,
                                            (const char *const[]){"get", "history_exclude"});

        return g_strdup(cli_text(json_array_get(list, 0), "value"));
}

char *exclusions_fault(const struct cli *cli, const json_t *status, const char *value,
                       char **ret_remedy) {
        g_auto(GStrv) patterns = g_strsplit(value, ",", -1);
        g_autoptr(GString) wrong = g_string_new("");
        g_autoptr(GString) forget = g_string_new("");

        for (char **p = patterns; *p; p++) {
                char *rooted = tree_path_correction(status, *p);
                if (!rooted)
                        continue;
                g_autofree char *whole = g_strconcat(cli_text(status, "mountpoint"), rooted, NULL);
                g_autofree char *line =
                        cli_command_line(cli, "history", "forget",
                                         strpbrk(rooted, "*?[\\") ? "PATH" : whole, "--all", NULL);
                g_string_append_printf(forget, "%s`%s`", forget->len > 0 ? " and " : "", line);
                g_string_append_printf(wrong, "%s%s", wrong->len > 0 ? ", " : "", *p);
                replace(p, rooted);
        }
        if (wrong->len == 0)
                return NULL;
        g_autofree char *right = g_strjoinv(",", patterns);
        g_autofree char *assignment = g_strconcat("history_exclude=", right, NULL);
        g_autofree char *set = cli_command_line(cli, "set", assignment, NULL);
        *ret_remedy = g_strdup_printf("run `%s`; to remove the recorded versions, run %s", set,
                                      forget->str);
        return g_strdup_printf("history_exclude has no effect for %s, because it was stored with "
                               "the mount point; the history records those files",
                               wrong->str);
}

void exclusions_warn(const struct cli *cli, const char *value) {
        if (!strchr(value, '/'))
                return;
        json_auto_t *status =
                cli_ask_quietly(cli, cli->timeout_ms, 1, (const char *const[]){"status"});
        g_autofree char *remedy = NULL;
        g_autofree char *fault = status ? exclusions_fault(cli, status, value, &remedy) : NULL;
        if (fault)
                (void)cli_fail(cli, 0, "warning: %s; %s", fault, remedy);
}
