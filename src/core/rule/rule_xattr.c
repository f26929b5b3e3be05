/* rule_xattr.c: reserved extended attributes, and what rules need to know about the others. */
#include "core/xattr_list.h"
#include "rule_set.h"

#include <stdio.h>

static bool has_prefix(struct op_name name, const char *prefix) {
        return name.len >= strlen(prefix) && memcmp(name.text, prefix, strlen(prefix)) == 0;
}

bool xattr_is_reserved(const char *name, size_t len) {
        return has_prefix((struct op_name){name, len}, XATTR_RESERVED);
}

unsigned xattr_class(struct op_name name) {
        if (has_prefix(name, XATTR_RESERVED))
                return XATTRS_RESERVED;
        return has_prefix(name, "system.posix_acl_") ? XATTRS_ACL : XATTRS_OTHER;
}

struct rule_xattr_reader {
        struct dec d;
        struct op_name name, value;
};

static struct rule_xattr_reader reader_of(const struct xattrs *x) {
        struct rule_xattr_reader r = {0};

        dec_init(&r.d, x ? x->data : NULL, xattrs_len(x));
        return r;
}

static bool reader_next(struct rule_xattr_reader *r) {
        struct xattr x;

        if (!xattr_next(&r->d, &x))
                return false;
        r->name = (struct op_name){x.name, x.len};
        r->value = (struct op_name){(const char *)x.value, x.value_len};
        return true;
}

void xattrs_each_rule(const struct xattrs *x, rule_fn fn, void *ctx) {
        const size_t skip = strlen(RULE_XATTR);

        for (struct rule_xattr_reader r = reader_of(x); reader_next(&r);) {
                if (!has_prefix(r.name, RULE_XATTR))
                        continue;
                fn(ctx, (struct op_name){r.name.text + skip, r.name.len - skip}, r.value.text,
                   r.value.len);
        }
}

bool xattrs_have(const struct xattrs *x, unsigned classes) {
        for (struct rule_xattr_reader r = reader_of(x); reader_next(&r);)
                if (xattr_class(r.name) & classes)
                        return true;
        return false;
}

void xattrs_remove(struct xattrs **x, unsigned classes) {
        struct rule_xattr_reader r = reader_of(*x);
        size_t kept = 0;

        if (!*x)
                return;
        for (const uint8_t *start = r.d.p; reader_next(&r); start = r.d.p) {
                if (xattr_class(r.name) & classes)
                        continue;
                memmove((*x)->data + kept, start, (size_t)(r.d.p - start));
                kept += (size_t)(r.d.p - start);
        }
        (*x)->len = (uint32_t)kept;
        if (kept == 0)
                free(steal_pointer(x));
}

struct xattrs *xattrs_without(const struct xattrs *x, unsigned classes) {
        size_t size = sizeof(*x) + xattrs_len(x);
        struct xattrs *copy = x ? memcpy(xmalloc(size), x, size) : NULL;

        xattrs_remove(&copy, classes);
        return copy;
}

errint_t xattrs_set(struct xattrs **x, struct op_name name, const void *value, size_t len) {
        struct xattrs *next = NULL;
        errint_t r = xattrs_put(*x, name.text, name.len, value, len, &next);

        if (r == 0) {
                free(*x);
                *x = next;
        }
        return r;
}

errint_t xattrs_add_reserved(struct xattrs **x, const struct xattrs *from) {
        errint_t error = 0;

        for (struct rule_xattr_reader r = reader_of(from); error == 0 && reader_next(&r);)
                if (xattr_class(r.name) == XATTRS_RESERVED)
                        error = xattrs_set(x, r.name, r.value.text, r.value.len);
        return error;
}

void rule_each(const struct tree *t, rule_fn fn, void *ctx) {
        xattrs_each_rule(inode_find(t, INO_ROOT)->xattrs, fn, ctx);
}

bool rule_exists(const struct tree *t, const char *name) {
        char key[RULE_XATTR_MAX];
        const uint8_t *value = NULL;
        size_t len = 0;
        struct op_name xattr = rule_op(name, key, NULL, 0, 0).setxattr.name;

        return tree_xattr_get(t, INO_ROOT, xattr.text, xattr.len, &value, &len) == 0;
}

struct op rule_op(const char *name, char buffer[RULE_XATTR_MAX], const char *text, size_t len,
                  uint32_t flags) {
        PRE(rule_name_valid(name, strlen(name)));
        int n = snprintf(buffer, RULE_XATTR_MAX, RULE_XATTR "%s", name);

        return (struct op){.kind = OP_SETXATTR,
                           .setxattr = {.ino = INO_ROOT,
                                        .name = {buffer, (size_t)n},
                                        .value = (const uint8_t *)text,
                                        .len = len,
                                        .flags = flags}};
}
