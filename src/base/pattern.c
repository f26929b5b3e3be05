/* pattern.c: see pattern.h. */
#include "base/pattern.h"

#include <glib.h>
#include <string.h>

#define OR_PLAIN ", or write ? for that character of a name"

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

const char *pattern_mistake(const char *text, enum pattern_syntax syntax) {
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
                else if (strchr("\"'", *p) && (p == name || strchr(" [", p[-1])))
                        return "a quote would be part of the name; remove it" OR_PLAIN;
                else if (spans_levels(text, p, syntax))
                        return "** matches one name only, as * does; a name without a slash "
                               "matches at any depth";
                else if ((strchr(" \t\n,;|", *p) && joins_patterns(name, p)) ||
                         (*p == ',' && syntax == PATTERN_EXCLUDE && strcmp(p, ",v") != 0)) /* RCS */
                        return syntax == PATTERN_LIST
                                       ? "separate patterns with a comma and no space" OR_PLAIN
                                       : "this would be one pattern; give each by itself" OR_PLAIN;
        }
        return NULL;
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
