/* patch.c: see patch.h. */
#include "patch.h"

#include "base/log.h"
#include "base/text.h"
#include "color.h"
#include "core/xattr_list.h"
#include "diff_queue.h"

#include <string.h>
#include <sys/stat.h>

#define EMPTY_BLOB "e69de29" /* git's name for it, by which patch(1) knows an empty file */

struct patch {
        const struct cli *cli;
        GString *trailer; /* the empty files that were created or deleted */
};

static const char *type_text(uint32_t mode) {
        return S_ISREG(mode)   ? "file"
               : S_ISDIR(mode) ? "directory"
               : S_ISLNK(mode) ? "symlink"
                               : "special file";
}

static void print_xattrs(const char *age, const struct path_state *state) {
        struct dec d;
        struct xattr x;

        for (dec_init(&d, state->xattrs, state->xattrs_len); xattr_next(&d, &x);) {
                char name[1100], value[256];
                (void)fprintf(diff_queue_output(), "%s xattr %s = %s\n", age,
                              log_quote(x.name, x.len, name, sizeof(name)),
                              log_quote(x.value, x.value_len, value, sizeof(value)));
        }
}

static void print_attributes(const char *age, const struct path_state *state, bool with_xattrs) {
        if (state->mode == 0)
                return;
        (void)fprintf(diff_queue_output(), "%s %s, mode %04o, owner %u:%u\n", age,
                      type_text(state->mode), state->mode & 07777, state->uid, state->gid);
        if (with_xattrs)
                print_xattrs(age, state);
}

/* As git quotes a name, which patch(1) reads too. `spaces` need quotes too. */
static char *label(char side, const char *path, bool spaces) {
        if (text_is_printable(path, strlen(path)) && !strpbrk(path, spaces ? "\"\\ " : "\"\\") &&
            !g_str_has_suffix(path, " "))
                return g_strdup_printf("%c%s", side, path);
        g_autofree char *escaped = g_strescape(path, NULL);
        return g_strdup_printf("\"%c%s\"", side, escaped);
}

static bool has_content(const struct path_state *state) {
        return S_ISREG(state->mode) || S_ISLNK(state->mode);
}

/* In a header, only a tab ends a name with spaces. */
static char *header_label(char side, const char *path, const struct path_state *state) {
        g_autofree char *name = label(side, path, false);

        return !has_content(state) ? g_strdup("/dev/null")
                                   : g_strconcat(name, strchr(name, ' ') ? "\t" : "", NULL);
}

static bool is_empty_file(const struct path_state *state) {
        return S_ISREG(state->mode) && state->size == 0;
}

/* A unified diff cannot express these, but git's headers can. They come last, because patch(1)
 * would take the next plain header for a part of them. */
static void note_empty_file(struct patch *p, struct patch_side file, bool created) {
        g_autofree char *a = label('a', file.path, true), *b = label('b', file.path, true);

        g_string_append_printf(p->trailer, "diff --git %s %s\n%s file mode %s\nindex %s\n", a, b,
                               created ? "new" : "deleted",
                               file.state->mode & S_IXUSR ? "100755" : "100644",
                               created ? "0000000.." EMPTY_BLOB : EMPTY_BLOB "..0000000");
}

struct patch *patch_begin(const struct cli *cli) {
        struct patch *p = NEW(struct patch);

        *p = (struct patch){cli, g_string_new(nullptr)};
        return p;
}

int patch_add(struct patch *p, struct patch_side old, struct patch_side new, bool same_content) {
        const struct path_state *a = old.state, *b = new.state;
        g_autofree char *a_label = label('a', old.path, false);
        g_autofree char *b_label = label('b', new.path, false);
        g_autofree char *a_header = header_label('a', old.path, a);
        g_autofree char *b_header = header_label('b', new.path, b);
        const bool same_xattrs =
                a->xattrs_len == b->xattrs_len &&
                (a->xattrs_len == 0 || memcmp(a->xattrs, b->xattrs, a->xattrs_len) == 0);

        (void)fprintf(diff_queue_output(), "%sdiff %s %s%s\n", color_on(COLOR_BOLD), a_label,
                      b_label, color_off(COLOR_BOLD));
        if (a->mode != b->mode || a->uid != b->uid || a->gid != b->gid || !same_xattrs) {
                print_attributes(b->mode != 0 ? "old" : "deleted", a, !same_xattrs);
                print_attributes("new", b, !same_xattrs);
        }
        if (is_empty_file(a) && !has_content(b))
                note_empty_file(p, old, false);
        if (is_empty_file(b) && !has_content(a))
                note_empty_file(p, new, true);
        if (same_content)
                return 0;
        return diff_queue_add(p->cli, a_header, old.content, b_header, new.content);
}

void patch_end(struct patch *p) {
        if (p->trailer->len > 0)
                (void)fputs(p->trailer->str, diff_queue_output());
        g_string_free(p->trailer, true);
        free(p);
}
