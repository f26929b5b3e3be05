/* way_in.c: see way_in.h. */
#include "way_in.h"

#include "base/resolve.h"
#include "rights.h"

#include <sys/stat.h>

constexpr unsigned FOLLOWED_MAX = 40; /* the kernel's limit */

struct way_in_walk {
        const struct way_in_tree *tree;
        uint32_t uid;
        char *home;  /* the directory of the link */
        GString *at; /* "" is the top */
        unsigned followed;
};

static bool is_inside(const struct way_in_walk *w) {
        if (resolve_below(w->home, w->at->str))
                return true;
        g_autofree char *path = g_strdup(w->at->str);
        for (char *slash; (slash = strrchr(path, '/')); *slash = '\0')
                if (w->tree->taken_from(w->tree->ctx, path) == w->uid)
                        return true;
        return w->tree->taken_from(w->tree->ctx, "/") == w->uid;
}

static bool go_up(struct way_in_walk *w) {
        if (w->at->len == 0)
                return false;
        g_string_truncate(w->at, (size_t)(strrchr(w->at->str, '/') - w->at->str));
        return true;
}

/* If w->at is a symlink, moves it to where that leads. False: the way may leave. Any name can
 * become a symlink later, so ".." after a name could lead anywhere.
 * NOLINTNEXTLINE(misc-no-recursion): at most FOLLOWED_MAX times */
static bool follow(struct way_in_walk *w) {
        g_autofree char *target = w->tree->target_of(w->tree->ctx, w->at->str);
        const char *rest = target;
        bool has_name = false;

        if (!target || w->followed++ >= FOLLOWED_MAX)
                return true;
        if (!target[0] || !go_up(w))
                return false;
        if (target[0] == '/') {
                if (!w->tree->directory[0])
                        return false;
                rest = resolve_below(w->tree->directory, target);
                g_string_truncate(w->at, 0);
        }
        if (!rest)
                return false;
        g_auto(GStrv) names = g_strsplit(rest, "/", -1);
        for (char **name = names; *name; name++) {
                if (strcmp(*name, "..") == 0) {
                        if (has_name || !go_up(w))
                                return false;
                } else if ((*name)[0] && strcmp(*name, ".") != 0) {
                        has_name = true;
                        g_string_append_printf(w->at, "/%s", *name);
                        if (!resolve_below(w->at->str, w->home) && !(is_inside(w) && follow(w)))
                                return false;
                }
        }
        return true;
}

bool way_in_leads_outside(const struct way_in_tree *tree, const char *link, uint32_t uid) {
        g_autofree char *home = g_strndup(link, (size_t)(strrchr(link, '/') - link));
        g_autoptr(GString) at = g_string_new(link);
        struct way_in_walk w = {.tree = tree, .uid = uid, .home = home, .at = at};

        return !follow(&w) || !is_inside(&w);
}

const char *way_in_find(const struct txn_node *before, const struct txn_node *after,
                        const struct txn_node *origin) {
        if (S_ISLNK(after->mode) && after->uid == 0)
                return "it would be a symlink of root's, which root's writes follow";
        if (after->mode == 0 || S_ISLNK(after->mode) || rights_equal(before, after))
                return nullptr;
        if (txn_node_has_acl(origin) && txn_node_has_acl(after))
                return "it would keep that user's ACL";
        if (after->mode & origin->mode & ~before->mode & S_IWOTH)
                return "everybody could write to it";
        return nullptr;
}
