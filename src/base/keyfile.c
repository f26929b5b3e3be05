/* keyfile.c: see keyfile.h. */
#include "base/keyfile.h"

#include "base/log.h"
#include <glib.h>
#include <string.h>
#include <strings.h>

/* --- characters */

/* Bytes of the blank at p; 0: another character. Besides Unicode's spaces, these are the tabs, the
 * form feed, the zero-width space and the byte order mark. */
static size_t blank_at(const char *p) {
        const gunichar c = g_utf8_get_char_validated(p, -1);

        if (c == '\t' || c == '\v' || c == '\f' || c == 0x200b || c == 0xfeff ||
            g_unichar_type(c) == G_UNICODE_SPACE_SEPARATOR)
                return (size_t)(g_utf8_next_char(p) - p);
        return 0;
}

static char *skip_blanks(char *s) {
        for (size_t n; (n = blank_at(s)) > 0;)
                s += n;
        return s;
}

static char *trim(char *s) {
        char *end = s = skip_blanks(s);

        for (char *p = s; *p;) {
                size_t n = blank_at(p);
                p += n > 0 ? n : 1;
                if (n == 0)
                        end = p;
        }
        *end = '\0';
        return s;
}

/* A comment begins at the start of a line or behind a blank. */
static char *comment_in(char *s, char mark, bool starts_line) {
        bool may = starts_line;

        for (char *p = s; *p;) {
                size_t n = blank_at(p);
                if (*p == mark && may)
                        return p;
                may = n > 0;
                p += n > 0 ? n : 1;
        }
        return NULL;
}

static bool is_typographic_quote(const char *p) {
        return (strncmp(p, "\xe2\x80", 2) == 0 && (unsigned char)p[2] >= 0x98 && (unsigned char)p[2] <= 0x9f) ||
               strncmp(p, "\xc2\xab", 2) == 0 || strncmp(p, "\xc2\xbb", 2) == 0;
}

/* --- lines */

struct shown { /* what stood there, for a reason */
        char text[96];
};
static struct shown show(const char *text) {
        struct shown s = {{0}};
        (void)log_quote(text, strlen(text), s.text, sizeof(s.text));
        return s;
}

/* Without its end; NULL: it is in k->text, or k->ended. Else why this is no text to go on with. */
static const char *next_line(struct keyfile *k) {
        size_t n = 0;
        int c;

        if (++k->line > KEYFILE_LINES)
                return "the file is too long";
        while ((c = getc(k->f)) != EOF && c != '\n' && c != '\r') {
                if (c == '\0')
                        return "the file contains a NUL byte; save it as UTF-8 text";
                if (n + 1 == KEYFILE_LINE)
                        return "the line is too long";
                k->text[n++] = (char)c;
                if (k->line == 1 && n == 2 && (memcmp(k->text, "\xff\xfe", 2) == 0 || memcmp(k->text, "\xfe\xff", 2) == 0))
                        return "the file is in UTF-16; save it as UTF-8";
        }
        k->text[n] = '\0';
        k->ended = c == EOF && n == 0;
        if (c == '\r' && (c = getc(k->f)) != '\n' && c != EOF)
                (void)ungetc(c, k->f);
        return NULL;
}

/* Between quotes a value is as it stands there, blanks and all. */
static errint_t take_quoted(char *value, const char **ret, char reason[KEYFILE_REASON]) {
        char *end = strchr(value + 1, value[0]);

        if (!end) {
                (void)snprintf(reason, KEYFILE_REASON, "unmatched quote in %s; close it or remove it", show(value).text);
                return -EINVAL;
        }
        const char *rest = skip_blanks(end + 1);
        if (*rest && *rest != '#') {
                (void)snprintf(reason, KEYFILE_REASON, "unexpected %s after the closing quote; move it inside the quotes", show(rest).text);
                return -EINVAL;
        }
        *end = '\0';
        *ret = value + 1;
        return 0;
}

static errint_t take_line(char *line, const char **ret_name, const char **ret_value, char reason[KEYFILE_REASON]) {
        char *name = skip_blanks(line), *value = strchr(name, '='), *comment = comment_in(name, '#', true);

        if (*name == ';')
                return 0;
        if (comment && (!value || comment < value)) {
                *comment = '\0';
                value = NULL;
        }
        if (!value && !*(name = trim(name)))
                return 0;
        if (*name == '[') {
                (void)snprintf(reason, KEYFILE_REASON, "sections are not supported; remove this line");
                return -EINVAL;
        }
        if (!value) {
                (void)snprintf(reason, KEYFILE_REASON, "no '=' in %s; write name = value", show(name).text);
                return -EINVAL;
        }
        *value++ = '\0';
        char *begin = skip_blanks(value);
        if (*begin == '"' || *begin == '\'') {
                errint_t error = take_quoted(begin, ret_value, reason);
                if (error < 0)
                        return error;
        } else {
                if ((comment = comment_in(value, '#', false)))
                        *comment = '\0';
                *ret_value = trim(value);
                if (comment_in(value, ';', false)) {
                        (void)snprintf(reason, KEYFILE_REASON, "';' does not start a comment in %s; use '#', or put the value in quotes",
                                       show(*ret_value).text);
                        return -EINVAL;
                }
                if (is_typographic_quote(*ret_value)) {
                        (void)snprintf(reason, KEYFILE_REASON, "typographic quotes in %s; use \" or no quotes", show(*ret_value).text);
                        return -EINVAL;
                }
        }
        *ret_name = trim(name);
        return 0;
}

errint_t keyfile_line(struct keyfile *k, const char **ret_name, const char **ret_value, char reason[KEYFILE_REASON]) {
        const char *name = NULL, *value = NULL, *fault = next_line(k);

        k->comment = !fault && k->text[0] == '#' ? k->text + 1 : NULL;
        if (fault) {
                k->ended = true;
                (void)snprintf(reason, KEYFILE_REASON, "%s", fault);
                return -EINVAL;
        }
        errint_t error = take_line(k->text, &name, &value, reason);
        if (error < 0)
                return error;
        *ret_name = name;
        *ret_value = value;
        return 0;
}

errint_t keyfile_next(struct keyfile *k, const char **ret_name, const char **ret_value, char reason[KEYFILE_REASON]) {
        const char *name = NULL, *value = NULL;

        while (!name && !k->ended) {
                errint_t error = keyfile_line(k, &name, &value, reason);
                if (error < 0)
                        return error;
        }
        *ret_name = name;
        *ret_value = value;
        return 0;
}

errint_t keyfile_bool(const char *text, bool *ret) {
        static const char *const yes[] = {"yes", "true", "on", "1"}, *const no[] = {"no", "false", "off", "0"};

        for (size_t i = 0; i < ARRAY_LEN(yes); i++) {
                if (strcasecmp(text, yes[i]) == 0)
                        *ret = true;
                else if (strcasecmp(text, no[i]) == 0)
                        *ret = false;
                else
                        continue;
                return 0;
        }
        return -EINVAL;
}
