/* unified.c: see unified.h. If one side is empty there is nothing to compare, and the text is made
 * here: a directory that was added would otherwise cost a process for each file. */
#include "unified.h"

#include "color.h"

#include "base/child.h"
#include "repo/inode_writer.h"

#include <signal.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define HEADER_LINES 2

/* --- for a terminal */

static void print_escaped(FILE *out, const char *p, const char *end) {
        while (p < end) {
                const size_t n = *p == '\t' ? 1 : text_unit((const uint8_t *)p, (size_t)(end - p));
                if (n > 0)
                        (void)fwrite(p, 1, n, out); /* main checks the stream */
                else
                        (void)fprintf(out, "\\x%02x", (uint8_t)*p);
                p += MAX_OF(n, (size_t)1);
        }
}

static void print_for_terminal(FILE *out, const char *text, size_t len) {
        for (size_t at = 0, line = 0; at < len; line++) {
                const char *p = text + at, *end = memchr(p, '\n', len - at) ?: text + len;
                const enum color color = line < HEADER_LINES ? COLOR_BOLD
                                         : *p == '@'         ? COLOR_CYAN
                                         : *p == '-'         ? COLOR_RED
                                         : *p == '+'         ? COLOR_GREEN
                                                             : COLOR_NONE;
                (void)fputs(color_on(color), out);
                print_escaped(out, p, end);
                (void)fprintf(out, "%s\n", color_off(color));
                at += (size_t)(end - p) + 1;
        }
}

static bool is_for_terminal(void) {
        return cli_terminal_width() > 0 || color_on(COLOR_BOLD)[0];
}

void unified_print(FILE *out, const GString *text) {
        if (is_for_terminal())
                print_for_terminal(out, text->str, text->len);
        else
                (void)fwrite(text->str, 1, text->len, out); /* main checks the stream */
}

/* --- one side is empty */

static bool diff_speaks_english(void) {
        const char *language = g_get_language_names()[0];

        return language[0] == 'C' || g_str_has_prefix(language, "POSIX") ||
               g_str_has_prefix(language, "en");
}

static void append_hunk(GString *text, char sign, const char *bytes, size_t size) {
        const size_t begin = text->len;
        size_t lines = 0;

        for (const char *p = bytes, *end = bytes + size; p < end; lines++) {
                const char *newline = memchr(p, '\n', (size_t)(end - p));
                const char *next = newline ? newline + 1 : end;
                g_string_append_len(g_string_append_c(text, sign), p, next - p);
                if (!newline)
                        g_string_append(text, "\n\\ No newline at end of file\n");
                p = next;
        }
        g_autofree char *range = lines == 1 ? g_strdup("1") : g_strdup_printf("1,%zu", lines);
        g_autofree char *head = g_strdup_printf("@@ -%s +%s @@\n", sign == '-' ? range : "0,0",
                                                sign == '+' ? range : "0,0");
        g_string_insert(text, (gssize)begin, head);
}

/* NULL: diff(1) would add a remark in another language. */
static GString *whole_file(const char *old_label, const char *new_label, char sign,
                           const struct blob *content) {
        const size_t size = blob_size(content);
        cleanup_free char *bytes = xmalloc(size);

        (void)blob_read(content, 0, bytes, size);
        /* GNU diff looks at the first block, which for a file in memory is a page. */
        const bool binary = memchr(bytes, '\0', MIN_OF(size, (size_t)getpagesize())) != NULL;
        if ((binary || bytes[size - 1] != '\n') && !diff_speaks_english())
                return NULL;
        GString *text = g_string_new(NULL);
        g_string_printf(text, binary ? "Binary files %s and %s differ\n" : "--- %s\n+++ %s\n",
                        old_label, new_label);
        if (!binary)
                append_hunk(text, sign, bytes, size);
        return text;
}

bool unified_print_one_sided(FILE *out, const char *old_label, const struct blob *old,
                             const char *new_label, const struct blob *new) {
        const bool adds = blob_size(old) == 0;

        if (adds == (blob_size(new) == 0))
                return false;
        g_autoptr(GString) text =
                whole_file(old_label, new_label, adds ? '+' : '-', adds ? new : old);
        if (text)
                unified_print(out, text);
        return text;
}

/* --- diff(1) */

/* output: a descriptor, or 0 for standard output. */
static int run_diff(const struct cli *cli, const char *old_label, const struct blob *old,
                    const char *new_label, const struct blob *new, int output) {
        cleanup_fd int before = memfd_create("diff", 0), after = memfd_create("diff", 0);
        errint_t r = before < 0 || after < 0 ? -errno
                                             : inode_fill_from_blob((void *)(uintptr_t)old, before);
        char a[32], b[32];
        int status = 0;

        if (r < 0 || (r = inode_fill_from_blob((void *)(uintptr_t)new, after)) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", old_label, strerror(-r));
        (void)fflush(stdout); /* main checks the stream */
        const struct child diff = {.argv = CHILD_ARGV("diff", "-u", "--label", old_label, "--label",
                                                      new_label, fd_path(before, a),
                                                      fd_path(after, b)),
                                   .fds = {0, output}};
        const bool ended = child_run(&diff, &status) == 0;
        if (ended && WIFSIGNALED(status) && WTERMSIG(status) == SIGPIPE)
                (void)raise(SIGPIPE); /* the reader has left, as head(1) does */
        if (!ended || !WIFEXITED(status) || WEXITSTATUS(status) > 2)
                return cli_fail(cli, CTL_FAILED, "diff(1) cannot be run");
        return WEXITSTATUS(status) == 2 ? CTL_FAILED : 0; /* diff has printed the reason */
}

static int run_diff_for_terminal(const struct cli *cli, const char *old_label,
                                 const struct blob *old, const char *new_label,
                                 const struct blob *new) {
        cleanup_fd int output = memfd_create("diff", MFD_CLOEXEC);
        g_autoptr(GError) error = NULL;

        if (output < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", old_label, strerror(errno));
        const int exit = run_diff(cli, old_label, old, new_label, new, output);
        g_autoptr(GMappedFile) text = g_mapped_file_new_from_fd(output, FALSE, &error);
        if (!text)
                return cli_fail(cli, CTL_FAILED, "%s: %s", old_label, error->message);
        print_for_terminal(stdout, g_mapped_file_get_contents(text),
                           g_mapped_file_get_length(text));
        return exit;
}

int cli_unified_diff(const struct cli *cli, const char *old_label, const struct blob *old,
                     const char *new_label, const struct blob *new) {
        if (unified_print_one_sided(stdout, old_label, old, new_label, new))
                return 0;
        return is_for_terminal() ? run_diff_for_terminal(cli, old_label, old, new_label, new)
                                 : run_diff(cli, old_label, old, new_label, new, 0);
}
