/* pattern.c: see pattern.h. */
#include "base/pattern.h"

#include <glib.h>
#include <string.h>

#define OR_PLAIN ", or write ? for that character of a name"
/* A ? stands for one byte. */
#define OR_STAR ", or write * for that character of a name"

/* --- characters that cannot be seen */

/* Unicode counts these among letters, marks and symbols, but they are drawn as nothing or as a
 * blank: the grapheme joiner, the Hangul fillers, the empty Braille cell and variation selectors.
 */
static bool is_blank_glyph(gunichar c) {
        return c == 0x034f || c == 0x115f || c == 0x1160 || c == 0x3164 || c == 0xffa0 ||
               c == 0x2800 || (c >= 0xfe00 && c <= 0xfe0f);
}

static const char *character_mistake(gunichar c) {
        switch (c) {
        case ' ':
                return nullptr;
        case '\r':
                return "it has a carriage return, as from a Windows line end; remove it" OR_PLAIN;
        case '\n':
                return "it has a line break; give each pattern by itself" OR_PLAIN;
        case '\t':
                return "it has a tab; remove it" OR_PLAIN;
        case 0xfeff:
                return "it has a byte order mark (U+FEFF); remove it" OR_STAR;
        case 0x00a0:
        case 0x2007:
        case 0x202f:
                return "it has a no-break space, as from a web page; type it again" OR_STAR;
        case 0x200b:
                return "it has a zero-width space, as from a web page; type it again" OR_STAR;
        default:
                break;
        }
        const GUnicodeType type = g_unichar_type(c);
        if (type == G_UNICODE_CONTROL)
                return "it has a control character; type it again" OR_STAR;
        if (g_unichar_isspace(c))
                return "it has a space that is not the ordinary one; type it again" OR_STAR;
        if (type == G_UNICODE_FORMAT || is_blank_glyph(c))
                return "it has an invisible character; type it again" OR_STAR;
        return nullptr;
}

/* Steps over one character. Of the bytes that are not UTF-8, only those are known that Latin-1 and
 * its relatives have for the no-break space and the soft hyphen. */
static gunichar next_character(const char **at) {
        const gunichar c = g_utf8_get_char_validated(*at, -1);
        const unsigned char byte = (unsigned char)**at;

        if (g_unichar_validate(c)) {
                *at = g_utf8_next_char(*at);
                return c;
        }
        (*at)++;
        if (byte == 0xa0 || byte == 0xad)
                return byte;
        return 0xfffd;
}

const char *pattern_invisible_mistake(const char *text) {
        for (bool escaped = false; *text;) {
                const gunichar c = next_character(&text);
                const char *mistake = character_mistake(c);
                /* A backslash before a line end is more likely to continue the line. */
                if (mistake && (!escaped || c < 0x80))
                        return mistake;
                escaped = c == '\\' && !escaped;
        }
        return nullptr;
}

/* A space beside a slash or a comma can be seen, and is left to joins_patterns. */
static const char *outer_space_mistake(const char *text) {
        if (text[0] == ' ')
                return "it begins with a space; remove it" OR_PLAIN;
        for (const char *p = text; *p; p++) {
                if (*p == '\\' && p[1])
                        p++;
                else if (*p == ' ' && !p[1])
                        return "it ends with a space; remove it" OR_PLAIN;
        }
        return nullptr;
}

/* --- the syntax of other programs */

/* Word processors put U+2018 to U+201F in place of ' and ". */
static bool is_quote(const char *at) {
        const gunichar c = g_utf8_get_char_validated(at, -1);

        return c == '"' || c == '\'' || (c >= 0x2018 && c <= 0x201f);
}

/* Whether the text begins with a word that has no dot, slash or wildcard. */
static gboolean is_plain_word(const char *text) {
        const size_t length = strcspn(text, " ,");

        return length > 0 && strcspn(text, "./*?[") >= length;
}

/* Names may have spaces and the like: "my file.txt" and "*.conf (copy)" are one each, but
 * "a.key b.key" are two. */
static gboolean joins_patterns(const char *name, const char *at) {
        const char *next = at + 1 + strspn(at + 1, " ");

        if (at == name)
                return TRUE;
        if (*at == ' ' && is_plain_word(next))
                return FALSE;
        return *next == '/' || (*next == '*' && (*name == '*' || *at != ' ')) ||
               (memchr(name, '.', (size_t)(at - name)) &&
                (*name == '*' || memchr(next, '.', strcspn(next, ","))));
}

/* Whether ** stands at `at` where other programs let it match several levels. At the end of a path,
 * and in a name alone, it has the same effect here. */
static gboolean spans_levels(const char *text, const char *at, enum pattern_syntax syntax) {
        const char *ends = syntax == PATTERN_LIST ? "," : "";
        const char *begin = at;

        if (!g_str_has_prefix(at, "**"))
                return FALSE;
        while (begin > text && !strchr(ends, begin[-1]))
                begin--;
        const char *rest = at + strspn(at, "*");
        const char *end = rest + strcspn(rest, ends);
        return end > rest && memchr(begin, '/', (size_t)(end - begin));
}

static const char *syntax_mistake(const char *text, enum pattern_syntax syntax) {
        for (const char *p = text, *name = text; *p; p++) {
                const size_t inside = *p == '{' ? strcspn(p, "}") : 0;
                if (*p == '\\' && !p[1])
                        return "a pattern ends with a backslash; write ? for a space";
                if (*p == '\\' || (inside && syntax == PATTERN_RULE && !strstr(p, ", ")))
                        p += inside ? inside - 1 : 1;
                else if (*p == '/' || (*p == ',' && syntax == PATTERN_LIST))
                        name = p + 1;
                else if (memchr(p, ',', inside) || g_strstr_len(p, (gssize)inside, ".."))
                        return "these braces are not understood; write each pattern out";
                else if (is_quote(p) && (p == name || (g_ascii_ispunct(*p) && strchr(" [", p[-1]))))
                        return "a quote would be part of the name; remove it" OR_PLAIN;
                else if (spans_levels(text, p, syntax))
                        return "** matches one name only, as * does; a name without a slash "
                               "matches at any depth";
                else if ((strchr(" ,;|", *p) && joins_patterns(name, p)) ||
                         (*p == ',' && syntax == PATTERN_EXCLUDE && strcmp(p, ",v") != 0)) /* RCS */
                        return syntax == PATTERN_LIST
                                       ? "separate patterns with a comma and no space" OR_PLAIN
                                       : "this would be one pattern; give each by itself" OR_PLAIN;
        }
        return NULL;
}

const char *pattern_mistake(const char *text, enum pattern_syntax syntax) {
        return pattern_invisible_mistake(text)
                       ?: outer_space_mistake(text) ?: syntax_mistake(text, syntax);
}

const char *pattern_last_separator(const char *pattern, enum pattern_syntax syntax) {
        const char *found = NULL;

        for (const char *p = pattern; *p; p++) {
                if (*p == '\\' && p[1])
                        p++;
                else if (*p == '{' && syntax == PATTERN_RULE)
                        p += strcspn(p, "}") - 1;
                else if ((*p == ' ' && p[1] != '(') || strchr(";|", *p) ||
                         (*p == ',' && strcmp(p, ",v") != 0))
                        found = p;
        }
        return found;
}
