/* excludes.c: see excludes.h. fnmatch(3) has no `**`, so it only gets the brackets. The pattern is
 * read once, with the set of the path's positions that it can have reached. So no number of stars
 * makes it slow. */
#include "excludes.h"

#include "base/pattern.h"
#include "common/pattern_file.h"

#include <fnmatch.h>
#include <glib.h>
#include <string.h>

/* With its brackets; 0 if it is not closed. */
static size_t class_length(const char *open) {
        const char *p = open + 1;

        if (*p == '!' || *p == '^')
                p++;
        for (const char *first = p; *p; p++) {
                const char *end = g_str_has_prefix(p, "[:") ? strstr(p + 2, ":]") : NULL;
                if (*p == ']' && p != first)
                        return (size_t)(p + 1 - open);
                if (end)
                        p = end + 1;
                else if (*p == '\\' && p[1])
                        p++;
        }
        return 0;
}

/* A run of stars, or what stands for one character. */
static size_t token_length(const char *p) {
        if (*p == '*')
                return strspn(p, "*");
        if (*p == '[')
                return class_length(p);
        if (*p == '\\' && p[1])
                return 2;
        return 1;
}

/* In such a pattern, rsync takes a backslash literally too. */
static bool is_literal(const char *pattern) {
        return !strpbrk(pattern, "*?[");
}

/* Names have backslashes before letters and digits, as those of systemd's units do. */
static bool seems_to_escape(const char *pattern) {
        for (const char *p = pattern; *p; p++)
                if (*p == '\\' && p[1] && !g_ascii_isalnum(p[1]))
                        return true;
        return false;
}

const char *excludes_mistake(const char *pattern) {
        g_autoptr(GString) plain = g_string_new(NULL);

        if (!pattern[strspn(pattern, "/")])
                return "it matches nothing; give a name or a path below DIR";
        if (g_str_has_prefix(pattern, "- ") || g_str_has_prefix(pattern, "+ ") ||
            strcmp(pattern, "!") == 0)
                return "rsync's filter rules are not supported; give only the pattern";
        if (g_str_has_prefix(pattern, "./") || g_str_has_prefix(pattern, "../") ||
            strstr(pattern, "/./") || strstr(pattern, "/../") || strstr(pattern, "//"))
                return "it matches nothing; write /NAME for an entry at the top of DIR";
        if (is_literal(pattern) && seems_to_escape(pattern))
                return "without a wildcard, a backslash is part of the name; remove it, or write "
                       "* for the character after it";
        for (const char *p = pattern; *p; p += token_length(p)) {
                if (token_length(p) == 0)
                        return "a bracket is not closed; write \\[ for that character of a name";
                if (*p == '*')
                        g_string_append_c(plain, '*');
                else if (*p == '[')
                        g_string_append_c(plain, '?');
                else
                        g_string_append_len(plain, p, (gssize)token_length(p));
        }
        return pattern_mistake(plain->str, PATTERN_EXCLUDE);
}

static bool has_pattern(const char *line) {
        return line[strspn(line, " \t")] && line[0] != '#' && line[0] != ';';
}

static const char *line_mistake(const char *line) {
        if (strstr(line, " #") || strstr(line, " ;"))
                return "a comment must begin its line; move it, or write ? for a space of a name";
        return excludes_mistake(line);
}

struct cli_problem excludes_read_file(const char *file, GPtrArray *into) {
        g_auto(GStrv) lines = nullptr;
        const struct cli_problem problem = pattern_file_read(file, &lines);

        if (problem.exit != 0)
                return problem;
        for (size_t i = 0; lines[i]; i++) {
                const char *mistake = has_pattern(lines[i]) ? line_mistake(lines[i]) : nullptr;
                if (mistake)
                        return pattern_file_problem(file, i, lines[i], mistake);
        }
        for (size_t i = 0; lines[i]; i++)
                if (has_pattern(lines[i]))
                        g_ptr_array_add(into, g_strdup(lines[i]));
        return CLI_NO_PROBLEM;
}

static bool token_takes(const char *token, size_t len, char c) {
        if (*token != '?' && *token != '[')
                return c == token[len - 1];
        if (c == '/' || *token == '?')
                return c != '/';
        g_autofree char *class = g_strndup(token, len);
        return fnmatch(class, (char[]){c, '\0'}, 0) == 0;
}

/* reached[i]: the pattern so far matches up to text[i]. */
static void advance(bool *reached, const char *text, size_t n, const char *token, size_t len) {
        if (*token == '*') {
                for (size_t i = 0; i < n; i++)
                        if (reached[i] && (len > 1 || text[i] != '/'))
                                reached[i + 1] = true;
                return;
        }
        for (size_t i = n; i > 0; i--)
                reached[i] = reached[i - 1] && token_takes(token, len, text[i - 1]);
        reached[0] = false;
}

static bool matches(const char *pattern, const char *text, bool anchored) {
        const bool literal = is_literal(pattern);
        const size_t n = strlen(text);
        cleanup_free bool *reached = xcalloc(n + 1, sizeof(bool));

        reached[0] = true;
        for (size_t i = 1; i < n && !anchored; i++)
                reached[i] = text[i - 1] == '/';
        for (const char *p = pattern; *p;) {
                const size_t len = literal ? 1 : token_length(p);
                if (len == 0)
                        return false;
                advance(reached, text, n, p, len);
                p += len;
        }
        return reached[n];
}

bool excludes_match(const char *pattern, const char *path, bool is_directory) {
        const bool anchored = pattern[0] == '/';
        g_autofree char *body = g_strdup(pattern + anchored);
        g_autoptr(GString) text = g_string_new(path);

        if (g_str_has_suffix(body, "/")) {
                if (!is_directory)
                        return false;
                body[strlen(body) - 1] = '\0';
        }
        if (g_str_has_prefix(pattern, "**")) /* they may stand for no directory at all */
                g_string_prepend_c(text, '/');
        if (is_directory && g_str_has_suffix(body, "***"))
                g_string_append_c(text, '/');
        return matches(body, text->str, anchored);
}
