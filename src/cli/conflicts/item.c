/* item.c: see item.h. */
#include "item.h"

struct txn_node item_to_node(const struct discarded_item *x) {
        if (x->kind != DISCARDED_ENTRY)
                return (struct txn_node){0};
        return (struct txn_node){.mode = x->attr.mode,
                                 .uid = x->attr.uid,
                                 .gid = x->attr.gid,
                                 .rdev = x->attr.rdev,
                                 .atime = x->attr.atime,
                                 .mtime = x->attr.mtime,
                                 .xattrs = x->xattrs,
                                 .xattrs_len = x->xattrs_len,
                                 .content = x->content};
}

struct discarded_item item_from_state(const char *path, const struct mounted_state *s) {
        struct discarded_item x = {.kind = s->node.mode ? DISCARDED_ENTRY : DISCARDED_REMOVAL,
                                   .path = (char *)(uintptr_t)path,
                                   .attr = mounted_attr(&s->node),
                                   .content = s->node.content,
                                   .xattrs = (uint8_t *)(uintptr_t)s->node.xattrs,
                                   .xattrs_len = s->node.xattrs_len};

        x.attr.ino = s->ino;
        x.attr.nlink = s->nlink;
        return x;
}

errint_t item_read(int root, const char *path, struct discarded_item *ret) {
        struct mounted_state state;
        errint_t r = mounted_read(root, path, &state);

        if (r == 0)
                *ret = item_from_state(xstrdup(path), &state);
        return r;
}
