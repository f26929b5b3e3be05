/* default_acl.c: see default_acl.h. */
#include "default_acl.h"

#include "mounted/mounted.h"

#include <string.h>

struct default_acl {
        int root;
        bool exact;
        struct mounted_state target, parent;
        GHashTable *directories; /* whose entries inherit */
        void *buffer;
};

struct default_acl *default_acl_new(int root, const char *target, bool exact) {
        struct default_acl *d = NEW(struct default_acl);
        g_autofree char *parent = g_path_get_dirname(target);

        d->directories = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        d->root = root;
        d->exact = exact;
        /* The plan reads the target too, and reports a failure. */
        (void)mounted_read(root, target, &d->target);
        if (target[1] && mounted_read(root, parent, &d->parent) == 0)
                default_acl_pass_on(d, parent, &d->parent.node);
        return d;
}

void default_acl_free(struct default_acl *d) {
        if (!d)
                return;
        mounted_state_done(&d->target);
        mounted_state_done(&d->parent);
        g_hash_table_unref(d->directories);
        free(d->buffer);
        free(d);
}

bool default_acl_is_own(const struct default_acl *d) {
        size_t len = 0, above_len = 0;
        const uint8_t *acl = txn_node_default_acl(&d->target.node, &len);
        const uint8_t *above = txn_node_default_acl(&d->parent.node, &above_len);

        return acl && !d->exact && !(above && len == above_len && memcmp(acl, above, len) == 0);
}

errint_t default_acl_inherit(struct default_acl *d, const char *path, struct txn_node *node) {
        CLEANUP(mounted_state_done) struct mounted_state now = {0};
        g_autofree char *parent = g_path_get_dirname(path);

        if (!g_hash_table_contains(d->directories, parent) || txn_node_has_acl(node))
                return 0;
        /* Entries that predate the default ACL do not get it. The plan reports read errors. */
        if (mounted_read(d->root, path, &now) == 0 && now.node.mode == node->mode &&
            !txn_node_has_acl(&now.node))
                return 0;
        free(steal_pointer(&d->buffer));
        return txn_node_inherit(node, default_acl_is_own(d) ? &d->target.node : &d->parent.node,
                                &d->buffer);
}

void default_acl_pass_on(struct default_acl *d, const char *path, const struct txn_node *node) {
        size_t len = 0;

        if (!d->exact && txn_node_default_acl(node, &len))
                (void)g_hash_table_add(d->directories, g_strdup(path));
}
