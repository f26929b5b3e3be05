/* way_in.c: see way_in.h. */
#include "way_in.h"

#include "core/limits.h"
#include "rights.h"

#include <sys/stat.h>

/* Any other target stays below the link's directory. */
static bool may_lead_outside(const struct txn_node *link) {
        char target[LIMIT_PATH + 1] = {};

        if (blob_size(link->content) > 0)
                (void)blob_read(link->content, 0, target, LIMIT_PATH);
        g_auto(GStrv) names = g_strsplit(target, "/", -1);
        return target[0] == '/' || g_strv_contains((const char *const *)names, "..");
}

const char *way_in_find(const struct txn_node *before, const struct txn_node *after,
                        const struct txn_node *origin) {
        if (S_ISLNK(after->mode) && after->uid == 0 && may_lead_outside(origin))
                return "it would be a symlink of root's, which root's writes follow";
        if (after->mode == 0 || S_ISLNK(after->mode) || rights_equal(before, after))
                return nullptr;
        if (txn_node_has_acl(origin) && txn_node_has_acl(after))
                return "it would keep that user's ACL";
        if (after->mode & origin->mode & ~before->mode & S_IWOTH)
                return "everybody could write to it";
        return nullptr;
}
