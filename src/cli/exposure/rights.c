/* rights.c: see rights.h. Xattrs are a name and a value in turn, in the order of their names. */
#include "rights.h"

#include "base/resolve.h"
#include "gain.h"

#include <string.h>
#include <sys/stat.h>

struct rights_xattr {
        const uint8_t *name, *value;
        size_t name_len, len;
};

static bool next_xattr(struct dec *d, struct rights_xattr *ret) {
        if (dec_left(d) == 0)
                return false;
        ret->name = dec_bytes(d, dec_left(d), &ret->name_len);
        ret->value = dec_bytes(d, dec_left(d), &ret->len);
        return d->err == 0;
}

static int compare_name(const struct rights_xattr *x, const char *name) {
        const size_t len = strlen(name);
        const int order = memcmp(x->name, name, MIN_OF(len, x->name_len));

        if (order != 0)
                return order;
        return (x->name_len > len) - (x->name_len < len);
}

/* Its value is NULL if the node has no such xattr. */
static struct rights_xattr find_xattr(const struct txn_node *node, const char *name) {
        struct rights_xattr x = {};
        struct dec d;

        dec_init(&d, node->xattrs, node->xattrs_len);
        while (next_xattr(&d, &x))
                if (compare_name(&x, name) == 0)
                        return x;
        return (struct rights_xattr){};
}

static void put_xattr(struct enc *e, const struct rights_xattr *x) {
        enc_bytes(e, x->name, x->name_len);
        enc_bytes(e, x->value, x->len);
}

/* A `wanted` without a value removes the xattr. */
static void set_xattr(GStringChunk *arena, struct txn_node *node, const char *name,
                      struct rights_xattr wanted) {
        CLEANUP(enc_done) struct enc e = {};
        bool is_due = wanted.value != nullptr;
        struct rights_xattr x = {};
        struct dec d;

        if (!is_due && !find_xattr(node, name).value)
                return;
        enc_init(&e, SSIZE_MAX);
        dec_init(&d, node->xattrs, node->xattrs_len);
        while (next_xattr(&d, &x)) {
                const int order = compare_name(&x, name);
                if (is_due && order >= 0) {
                        put_xattr(&e, &wanted);
                        is_due = false;
                }
                if (order != 0)
                        put_xattr(&e, &x);
        }
        if (is_due)
                put_xattr(&e, &wanted);
        POST(e.err == 0);
        node->xattrs_len = e.len;
        node->xattrs = nullptr;
        if (e.len > 0)
                node->xattrs =
                        (void *)g_string_chunk_insert_len(arena, (char *)e.data, (gssize)e.len);
}

struct acl_file rights_of(const struct txn_node *node) {
        struct acl_file f = {.mode = node->mode, .uid = node->uid, .gid = node->gid};

        f.acl = txn_node_access_acl(node, &f.len);
        return f;
}

struct txn_node rights_copy(GStringChunk *arena, const struct txn_node *node) {
        struct txn_node copy = {};

        rights_take(arena, &copy, node);
        return copy;
}

bool rights_equal(const struct txn_node *a, const struct txn_node *b) {
        const struct acl_file first = rights_of(a), second = rights_of(b);
        const struct rights_xattr x = find_xattr(a, ACL_DEFAULT), y = find_xattr(b, ACL_DEFAULT);

        if (!gain_same_rights(&first, &second) || x.len != y.len)
                return false;
        return !x.value || !y.value || memcmp(x.value, y.value, x.len) == 0;
}

void rights_take_xattr(GStringChunk *arena, struct txn_node *node, const struct txn_node *from,
                       const char *name) {
        set_xattr(arena, node, name, find_xattr(from, name));
}

void rights_take(GStringChunk *arena, struct txn_node *node, const struct txn_node *from) {
        node->mode = from->mode;
        node->uid = from->uid;
        node->gid = from->gid;
        rights_take_xattr(arena, node, from, ACL_ACCESS);
        rights_take_xattr(arena, node, from, ACL_DEFAULT);
}

void rights_set_mode(GStringChunk *arena, struct txn_node *node, uint32_t mode) {
        struct rights_xattr acl = find_xattr(node, ACL_ACCESS);
        g_autofree uint8_t *value = g_memdup2(acl.value, acl.len);

        node->mode = mode;
        if (!value || !acl_chmod(value, acl.len, mode))
                return;
        acl.value = value;
        set_xattr(arena, node, ACL_ACCESS, acl);
}

void rights_let_readers_execute(GStringChunk *arena, struct txn_node *node) {
        struct rights_xattr acl = find_xattr(node, ACL_ACCESS);
        CLEANUP(enc_done) struct enc e = {};
        struct acl_entry entry;

        if (!acl.value)
                return;
        enc_init(&e, SSIZE_MAX);
        for (size_t i = 0; acl_get(acl.value, acl.len, i, &entry); i++) {
                const bool is_masked = entry.tag == ACL_USER || entry.tag == ACL_GROUP ||
                                       entry.tag == ACL_OWN_GROUP;
                if (is_masked && entry.perm & S_IROTH)
                        entry.perm |= S_IXOTH;
                acl_put(&e, i, entry);
        }
        acl.value = e.data;
        acl.len = e.len;
        set_xattr(arena, node, ACL_ACCESS, acl);
}

void rights_inherit(GStringChunk *arena, struct txn_node *node, const struct txn_node *directory) {
        struct txn_node heir = {.mode = node->mode, .uid = node->uid, .gid = node->gid};
        cleanup_free void *buffer = nullptr;

        if (!find_xattr(directory, ACL_DEFAULT).value)
                return;
        const struct txn_node above = rights_copy(arena, directory);
        if (txn_node_inherit(&heir, &above, &buffer) == 0) /* else it is no ACL that a tree takes */
                rights_take(arena, node, &heir);
}

bool rights_are_planted(const struct txn_node *node, const struct txn_node *directory,
                        uint32_t caller, uint32_t trusted) {
        return node->mode != 0 && resolve_is_shared(directory->mode) &&
               node->uid != directory->uid && node->uid != caller && node->uid != trusted;
}
