/* command_line.c: see command_line.h. */
#include "command_line.h"

#include <glib.h>
#include <stdarg.h>

#define PLAIN_CHARACTERS G_CSET_a_2_z G_CSET_A_2_Z G_CSET_DIGITS "-_.,:+@"

char *shell_word(const char *text) {
        if (text[0] && text[strspn(text, PLAIN_CHARACTERS)] == '\0')
                return g_strdup(text);
        if (text_is_printable(text, strlen(text)))
                return g_shell_quote(text);
        g_autofree char *escaped = g_strescape(text, NULL);
        g_autoptr(GString) word = g_string_new(escaped);
        (void)g_string_replace(word, "'", "\\'", 0);
        return g_strdup_printf("$'%s'", word->str);
}

void command_line_append(GString *line, const char *text) {
        g_autofree char *word = shell_word(text);

        g_string_append_printf(line, " %s", word);
}

char *cli_command_line(const struct cli *cli, ...) {
        GString *line = g_string_new("coterie");
        va_list words;

        if (cli->run_dir_given) {
                /* The user may paste it in another directory. */
                g_autofree char *cwd = g_get_current_dir();
                g_autofree char *whole = g_build_filename(cwd, cli->run_dir, NULL);
                command_line_append(line, "--run-dir");
                command_line_append(line, g_path_is_absolute(cli->run_dir) ? cli->run_dir : whole);
        }
        va_start(words, cli);
        for (const char *word; (word = va_arg(words, const char *));)
                command_line_append(line, word);
        va_end(words);
        return g_string_free(line, false);
}

static void append_completed(const struct cli *cli, GString *out, char **words) {
        g_autofree char *here = cli_command_line(cli, NULL);

        g_string_append(out, here);
        for (size_t i = 1; words[i]; i++)
                if (i == 3 && strcmp(words[1], "repo") == 0 && strcmp(words[i], "DIR") == 0)
                        command_line_append(out, cli->repository ?: "DIR");
                else
                        g_string_append_printf(out, " %s", words[i]);
}

char *cli_complete_commands(const struct cli *cli, const char *message) {
        GString *out = g_string_new(NULL);
        const char *rest = message;

        for (const char *at, *end;
             (at = strstr(rest, "`coterie")) && (end = strchr(at + 1, '`'));) {
                g_autofree char *command = g_strndup(at + 1, (size_t)(end - at - 1));
                g_auto(GStrv) words = g_strsplit(command, " ", -1);
                const bool is_named = (at == message || strchr(" (\n", at[-1])) &&
                                      strcmp(words[0], "coterie") == 0 &&
                                      g_strcmp0(words[1], "--run-dir") != 0;
                g_string_append_len(out, rest, at + 1 - rest);
                if (is_named)
                        append_completed(cli, out, words);
                rest = is_named ? end : at + 1;
        }
        return g_string_free(g_string_append(out, rest), false);
}
