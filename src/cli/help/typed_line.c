/* typed_line.c: see typed_line.h. */
#include "typed_line.h"

#include <string.h>

#define BLANKS " \t\n"

/* The length of an operator such as <, 2>> or >& at the beginning of `text`, or 0. */
static size_t redirection(const char *text) {
        const size_t before = strspn(text, "0123456789&"), n = strspn(text + before, "<>");

        return n > 0 ? before + n + strspn(text + before + n, "&|") : 0;
}

/* Returns where the word ends. The line may end inside quotes. */
static const char *read_word(const char *at, GString *word) {
        for (char quote = 0; *at && (quote || !strchr(BLANKS "<>", *at)); at++) {
                if (*at == '\\' && at[1] && (!quote || (quote == '"' && strchr("\"\\$`", at[1]))))
                        g_string_append_c(word, *++at);
                else if (*at == quote)
                        quote = 0;
                else if (!quote && strchr("'\"", *at))
                        quote = *at;
                else
                        g_string_append_c(word, *at);
        }
        return at;
}

struct typed_line typed_line_split(const char *line) {
        g_autoptr(GStrvBuilder) words = g_strv_builder_new();

        for (;;) {
                g_autoptr(GString) word = g_string_new("");
                while (g_str_has_prefix(line += strspn(line, BLANKS), "\\\n"))
                        line++;
                const size_t skipped = redirection(line);
                line = read_word(line + skipped + strspn(line + skipped, BLANKS), word);
                if (!*line)
                        return (struct typed_line){g_strv_builder_end(words), g_strdup(word->str),
                                                   skipped > 0};
                if (skipped == 0)
                        g_strv_builder_add(words, word->str);
        }
}

void typed_line_done(struct typed_line *l) {
        g_strfreev(l->words);
        g_free(l->current);
}
