/* wrap.c: greedy line breaking. */
#include "base/wrap.h"

#include "base/base.h"

#include <glib.h>
#include <string.h>
#include <sys/ioctl.h>

#define HELP_WIDTH       100u
#define BESIDE_WIDTH_MIN 30u
#define BELOW_INDENT     6u

size_t wrap_terminal_width(int fd) {
        struct winsize w;

        if (ioctl(fd, TIOCGWINSZ, &w) < 0)
                return 0;
        return w.ws_col > 0 ? w.ws_col : 80;
}

size_t wrap_help_width(int fd) {
        return wrap_terminal_width(fd) ?: HELP_WIDTH;
}

size_t wrap_columns(const char *text, size_t n) {
        size_t columns = 0;

        for (size_t i = 0; i < n; i++)
                columns += ((unsigned char)text[i] & 0xc0) != 0x80;
        return columns;
}

/* A command between backticks counts as one word, so that it can be pasted. */
static size_t word_length(const char *word) {
        const char *end = word[0] == '`' ? strchr(word + 1, '`') : NULL;

        end = end ? end : word;
        return (size_t)(end - word) + strcspn(end, " ");
}

char *wrap_text(const char *text, size_t indent, size_t width) {
        size_t len = strlen(text), column = indent, at = 0;
        char *out = xmalloc(len + (len / 2 + 1) * indent + 1); /* at most one break per word */

        while (*text) {
                size_t gap = strspn(text, " "), n = gap + word_length(text + gap);
                if (at > 0 && n > gap && column + wrap_columns(text, n) > width) {
                        out[at++] = '\n';
                        memset(out + at, ' ', indent);
                        at += indent;
                        column = indent;
                        text += gap;
                        n -= gap;
                }
                memcpy(out + at, text, n);
                at += n;
                column += wrap_columns(text, n);
                text += n;
        }
        out[at] = '\0';
        return out;
}

char *wrap_beside(const char *head, const char *text, size_t width) {
        const size_t column = wrap_columns(head, strlen(head));
        const bool below = text[0] && column > BELOW_INDENT && column + BESIDE_WIDTH_MIN > width;
        cleanup_free char *wrapped = wrap_text(text, below ? BELOW_INDENT : column, width);
        g_autofree char *trimmed = g_strchomp(g_strdup(head));
        g_autofree char *both =
                below ? g_strdup_printf("%s%s%*s%s", trimmed, trimmed[0] ? "\n" : "",
                                        (int)BELOW_INDENT, "", wrapped)
                      : g_strconcat(head, wrapped, NULL);

        return xstrdup(both);
}

/* The length of the first word, with the spaces that are quoted. */
static size_t shell_word(const char *text) {
        size_t n = 0;

        for (char quote = 0; text[n] && (quote || text[n] != ' '); n++)
                if (text[n] == quote)
                        quote = 0;
                else if (!quote && strchr("'\"", text[n]))
                        quote = text[n];
        return n;
}

char *wrap_command(const char *command, size_t width) {
        g_autoptr(GString) out = g_string_new(" ");
        size_t column = 1;

        while (*command) {
                const size_t n = shell_word(command), columns = 1 + wrap_columns(command, n);
                const bool rest_fits = column + 1 + wrap_columns(command, strlen(command)) <= width;
                if (column > 1 && !rest_fits && column + columns + strlen(" \\") > width) {
                        g_string_append_printf(out, " \\\n%*s", (int)BELOW_INDENT - 1, "");
                        column = BELOW_INDENT - 1;
                }
                g_string_append_printf(out, " %.*s", (int)n, command);
                column += columns;
                command += n + strspn(command + n, " ");
        }
        return xstrdup(out->str);
}
