/* links.c: see links.h. */
#include "links.h"

#include "base/resolve.h"
#include "rollout/target_disk.h"

#include <string.h>

static char *resolved(const char *path, bool keep_last) {
        const struct resolve_options options = {.missing = true, .keep_last = keep_last};
        cleanup_free char *found = NULL;
        char why[RESOLVE_WHY];

        return resolve_path(path, options, &found, why) < 0 ? g_canonicalize_filename(path, "/")
                                                            : g_strdup(found);
}

static char *joined(const char *path, const char *text) {
        g_autofree char *parent = g_path_get_dirname(path);

        return text[0] == '/' ? g_strdup(text) : g_build_filename(parent, text, NULL);
}

/* Only what comes before the last ".." is resolved, so the links after it stay in use. */
static char *destination(const char *path, const char *text) {
        g_autofree char *whole = joined(path, text), *closed = g_strconcat(whole, "/", NULL);
        char *last = g_strrstr(closed, "/../");

        if (!last)
                return g_canonicalize_filename(whole, "/");
        last[3] = '\0';
        g_autofree char *base = resolved(closed, false);
        g_autofree char *end = g_build_filename(base, last + 4, NULL);
        return g_canonicalize_filename(end, "/");
}

/* Whether the text leaves `top`, if only to come back. */
static bool leaves(const char *top, const char *path, const char *text) {
        g_auto(GStrv) names = g_strsplit(text, "/", -1);
        int depth = -1;

        for (const char *c = path + strlen(top); *c; c++)
                depth += *c == '/';
        for (char **name = names; depth >= 0 && *name; name++)
                if (strcmp(*name, "..") == 0)
                        depth--;
                else if (**name && strcmp(*name, ".") != 0)
                        depth++;
        return depth < 0 || text[0] == '/';
}

/* The way from the directory of one path to another; both begin with a slash. */
static char *way_between(const char *from, const char *to) {
        g_auto(GStrv) up = g_strsplit(from + 1, "/", -1), down = g_strsplit(to + 1, "/", -1);
        g_autoptr(GString) way = g_string_new(NULL);
        size_t common = 0;

        while (up[common + 1] && g_strcmp0(up[common], down[common]) == 0)
                common++;
        for (size_t i = common; up[i + 1]; i++)
                g_string_append(way, "/..");
        for (size_t i = common; down[i]; i++)
                g_string_append_printf(way, "/%s", down[i]);
        return g_strdup(way->len > 0 ? way->str + 1 : ".");
}

char *link_made_relative(const char *top, const char *path, const char *text) {
        if (strcmp(top, path) == 0 || !leaves(top, path, text))
                return NULL;
        g_autofree char *real = resolved(top, false), *end = destination(path, text);
        const char *inside = resolve_below(top, end) ?: resolve_below(real, end);

        return inside ? way_between(path + strlen(top), inside[0] ? inside : "/") : NULL;
}

errint_t link_adapt(const char *top, const char *path, bool inner_too, struct txn_node *node) {
        char old[LIMIT_PATH + 1] = "";

        (void)blob_read(node->content, 0, old, LIMIT_PATH);
        g_autofree char *text = inner_too ? link_made_relative(top, path, old) : NULL;
        if (!text && old[0] != '/' && leaves(top, path, old))
                text = destination(path, old);
        if (!text)
                return 0;
        g_clear_pointer(&node->content, blob_unref);
        return blob_from_bytes(text, strlen(text), &node->content);
}

void link_respell(const char *path, const struct txn_node *node) {
        g_autofree char *old = g_file_read_link(path, NULL),
                        *scratch = joined(path, DISK_WORK "-link");
        char text[LIMIT_PATH + 1] = "";

        if (!old || !S_ISLNK(node->mode) || !node->content)
                return;
        (void)blob_read(node->content, 0, text, LIMIT_PATH);
        if (strcmp(old, text) != 0 && link_texts_agree(path, old, text) &&
            disk_remove(scratch) == 0 && disk_create(scratch, node) == 0 &&
            disk_rename(scratch, path, 0) < 0)
                (void)disk_remove(scratch);
}

bool link_texts_agree(const char *path, const char *a, const char *b) {
        g_autofree char *first = joined(path, a), *second = joined(path, b);
        g_autofree char *x = resolved(first, true), *y = resolved(second, true);

        return strcmp(x, y) == 0;
}
