/* pattern_file.c: see pattern_file.h. */
#include "pattern_file.h"

#include "base/io.h"
#include "core/limits.h"

#include <string.h>
#include <unistd.h>

#define BYTE_ORDER_MARK "\xef\xbb\xbf"

static bool is_standard_input(const char *file) {
        return strcmp(file, "-") == 0;
}

static char *shown_name(const char *file) {
        return text_shown(is_standard_input(file) ? "standard input" : file);
}

static struct cli_problem file_problem(int exit, const char *file, const char *why) {
        cleanup_free char *name = shown_name(file);

        return cli_problem(exit, "%s: %s", name, why);
}

struct cli_problem pattern_file_problem(const char *file, size_t index, const char *line,
                                        const char *why) {
        cleanup_free char *name = shown_name(file);
        char quoted[160];

        return cli_problem(CTL_USAGE, "%s:%zu: %s: %s", name, index + 1,
                           log_quote(line, strlen(line), quoted, sizeof(quoted)), why);
}

/* Comments may be in any encoding. Both kinds of file begin them with one of these characters. */
static bool is_utf8_before_comment(const char *line) {
        return g_utf8_validate_len(line, strcspn(line, "#;"), nullptr);
}

struct cli_problem pattern_file_split(const char *file, const char *bytes, size_t len,
                                      GStrv *ret_lines) {
        g_autoptr(GStrvBuilder) lines = g_strv_builder_new();

        if (len >= 2 && (memcmp(bytes, "\xff\xfe", 2) == 0 || memcmp(bytes, "\xfe\xff", 2) == 0))
                return file_problem(CTL_USAGE, file, "the file is in UTF-16; save it as UTF-8");
        if (memchr(bytes, '\0', len))
                return file_problem(CTL_USAGE, file,
                                    "the file contains a NUL byte; save it as UTF-8 text");
        g_autofree char *text = g_strndup(bytes, len);
        const char *at = text;
        for (size_t index = 0; *at; index++) {
                if (g_str_has_prefix(at, BYTE_ORDER_MARK))
                        at += strlen(BYTE_ORDER_MARK);
                g_autofree char *line = g_strndup(at, strcspn(at, "\r\n"));
                if (!is_utf8_before_comment(line))
                        return pattern_file_problem(file, index, line, PATTERN_NOT_UTF8);
                g_strv_builder_add(lines, line);
                at += strlen(line);
                if (*at == '\r')
                        at++;
                if (*at == '\n')
                        at++;
        }
        *ret_lines = g_strv_builder_end(lines);
        return CLI_NO_PROBLEM;
}

/* Standard input is not opened again, which fails for a socket or for another user's pipe. */
static errint_t read_bytes(const char *file, char **ret, size_t *ret_len, char why[RESOLVE_WHY]) {
        if (!is_standard_input(file))
                return resolve_read(file, MIB, ret, ret_len, why);
        const errint_t r = io_read_fd(STDIN_FILENO, MIB, ret, ret_len);
        (void)g_strlcpy(why, strerror(-r), RESOLVE_WHY);
        return r;
}

struct cli_problem pattern_file_read(const char *file, GStrv *ret_lines) {
        cleanup_free char *bytes = nullptr;
        char why[RESOLVE_WHY];
        size_t len = 0;
        const errint_t r = read_bytes(file, &bytes, &len, why);

        if (r == -EFBIG)
                return file_problem(CTL_FAILED, file,
                                    "the file is larger than 1 MiB; use fewer patterns");
        if (r < 0)
                return file_problem(CTL_FAILED, file, why);
        return pattern_file_split(file, bytes, len, ret_lines);
}
