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

static void append_word(GString *line, const char *text) {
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
                append_word(line, "--run-dir");
                append_word(line, g_path_is_absolute(cli->run_dir) ? cli->run_dir : whole);
        }
        va_start(words, cli);
        for (const char *word; (word = va_arg(words, const char *));)
                append_word(line, word);
        va_end(words);
        return g_string_free(line, false);
}

/* Groups: a verb of `repo` if DIR follows it, and the other words. */
#define NAMED_COMMAND "(?<![^ (\n])`coterie(?! --run-dir )(?:( repo [a-z]+) DIR)?( [^`]*|)`"

static gboolean complete(const GMatchInfo *match, GString *out, void *ctx) {
        const struct cli *cli = ctx;
        g_autofree char *verb = g_match_info_fetch(match, 1), *rest = g_match_info_fetch(match, 2);
        g_autofree char *here = cli_command_line(cli, NULL);
        int end = 0;

        (void)g_match_info_fetch_pos(match, 0, NULL, &end); /* it has matched */
        const char *after = g_match_info_get_string(match) + end;
        const bool elsewhere = g_str_has_prefix(after, " there") || g_str_has_prefix(after, " on ");
        g_string_append_printf(out, "`%s%s", elsewhere ? "coterie" : here, verb);
        if (verb[0])
                append_word(out, cli->repository ?: "DIR");
        g_string_append_printf(out, "%s`", rest);
        return false;
}

char *cli_complete_commands(const struct cli *cli, const char *text) {
        if (!strchr(text, '`'))
                return g_strdup(text);
        g_autoptr(GRegex) named = g_regex_new(NAMED_COMMAND, G_REGEX_RAW, 0, NULL);
        return g_regex_replace_eval(named, text, -1, 0, 0, complete, (void *)(uintptr_t)cli, NULL)
                       ?: g_strdup(text);
}
