/* virtual_nodes.c: .coterie/nodes/NAME/KEY: what each member says of itself (core/nodestatus.h), a file per key. A node's own are written
 * by root: a file is a key, its content the value, and unlink(2) takes it back. Each write(2) is told to the others at once. In memory
 * only.
 *
 * Numbers: of a directory RESERVED | DIR | node, of a key RESERVED | KEY | node << NODESTATUS_HASH_BITS | hash of the key. */
#include "internal.h"

#include "core/nodestatus.h"
#include <fcntl.h>
#include <stdio.h>

#define KEY (UINT64_C(1) << 61)
#define DIR (UINT64_C(1) << 60)
static_assert((UINT64_C(1) << (32 + NODESTATUS_HASH_BITS)) <= KEY, "a node and a hash fit below");
static_assert(INO_RESERVED == UINT64_C(1) << 62, "and above them the bit of all that is not in the tree");

static bool is_key(uint64_t ino) {
        return (ino & KEY) != 0;
}
static bool is_node(uint64_t ino) {
        return !is_key(ino) && (ino & DIR) != 0;
}
static uint32_t node_of(uint64_t ino) {
        return (uint32_t)(is_key(ino) ? ino >> NODESTATUS_HASH_BITS : ino);
}
static uint32_t hash_of(uint64_t ino) {
        return (uint32_t)ino & ((UINT32_C(1) << NODESTATUS_HASH_BITS) - 1);
}
static uint64_t node_ino(uint32_t node) {
        return INO_RESERVED | DIR | node;
}
static uint64_t key_ino(uint32_t node, const struct nodestatus_item *x) {
        return INO_RESERVED | KEY | (uint64_t)node << NODESTATUS_HASH_BITS | nodestatus_hash(x->key, x->key_len);
}

bool nodes_has(uint64_t ino) {
        return fs_is_virtual(ino) && (ino == INO_NODES_DIR || is_key(ino) || is_node(ino));
}
bool nodes_is_dir(uint64_t ino) {
        return nodes_has(ino) && !is_key(ino);
}

static bool find_member(struct fs *fs, uint32_t node, struct fs_member *ret) {
        struct fs_member list[FS_MEMBERS_MAX];
        size_t n = virtual_members_of(fs, list);
        for (size_t i = 0; i < n; i++)
                if (list[i].node == node) {
                        *ret = list[i];
                        return true;
                }
        return false;
}

/* The set of a member, into an initialised e. -ESTALE: it is none any more. */
static errint_t set_of(struct fs *fs, uint32_t node, struct enc *e) {
        enc_init(e, NODESTATUS_MAX);
        errint_t r = backend_of(fs)->node_get(backend_of(fs)->ctx, node, e);
        return r == -ENOENT ? -ESTALE : r;
}

/* The key that ino names; points into e, which the caller gives back in any case. */
static errint_t key_of(struct fs *fs, uint64_t ino, struct enc *e, struct nodestatus_item *ret) {
        errint_t r = set_of(fs, node_of(ino), e);
        return r < 0 ? r : nodestatus_find_hash(e->data, e->len, hash_of(ino), ret) ? 0 : -ESTALE;
}

errint_t nodes_attr(struct fs *fs, uint64_t ino, struct fs_entry *ret) {
        CLEANUP(enc_done) struct enc e = {0};
        struct nodestatus_item x;
        struct fs_member m = {0};
        if (ino == INO_NODES_DIR) {
                struct fs_member list[FS_MEMBERS_MAX];
                virtual_fill(fs, ino, S_IFDIR | 0555, 0, fs->started, ret);
                ret->attr.nlink = 2 + (uint32_t)virtual_members_of(fs, list);
                return 0;
        }
        if (!find_member(fs, node_of(ino), &m))
                return -ESTALE;
        if (is_node(ino)) {
                virtual_fill(fs, ino, S_IFDIR | (m.self ? 0755 : 0555), 0, fs->started, ret);
                return 0;
        }
        errint_t r = key_of(fs, ino, &e, &x);
        if (r == 0)
                virtual_fill(fs, ino, S_IFREG | (m.self ? 0644 : 0444), x.len, x.time, ret);
        return r;
}

static errint_t lookup_node(struct fs *fs, const char *name, struct fs_entry *ret) {
        struct fs_member list[FS_MEMBERS_MAX];
        size_t n = virtual_members_of(fs, list);
        for (size_t i = 0; i < n; i++)
                if (strcmp(list[i].name, name) == 0)
                        return nodes_attr(fs, node_ino(list[i].node), ret);
        *ret = (struct fs_entry){0};
        return 0;
}

errint_t nodes_lookup(struct fs *fs, uint64_t parent, const char *name, struct fs_entry *ret) {
        CLEANUP(enc_done) struct enc e = {0};
        struct nodestatus_item x;
        if (!nodes_is_dir(parent))
                return -ENOTDIR;
        if (strcmp(name, ".") == 0)
                return nodes_attr(fs, parent, ret);
        if (strcmp(name, "..") == 0)
                return virtual_attr(fs, parent == INO_NODES_DIR ? INO_VIRTUAL_DIR : INO_NODES_DIR, ret);
        if (strlen(name) > LIMIT_NAME)
                return -ENAMETOOLONG;
        if (parent == INO_NODES_DIR)
                return lookup_node(fs, name, ret);
        errint_t r = set_of(fs, node_of(parent), &e);
        if (r < 0)
                return r;
        if (nodestatus_find(e.data, e.len, name, &x))
                return nodes_attr(fs, key_ino(node_of(parent), &x), ret);
        *ret = (struct fs_entry){0};
        return 0;
}

errint_t nodes_text(struct fs *fs, uint64_t ino, struct enc *out) {
        CLEANUP(enc_done) struct enc e = {0};
        struct nodestatus_item x;
        errint_t r = key_of(fs, ino, &e, &x);
        if (r == 0)
                enc_raw(out, x.value, x.len);
        return r;
}

errint_t nodes_writable(struct fs *fs, uint64_t ino) {
        struct fs_member m;
        if (!is_key(ino))
                return -EPERM;
        return !find_member(fs, node_of(ino), &m) ? -ESTALE : m.self ? 0 : -EPERM;
}

/* --- changes, of this node's own */

static errint_t set_key(struct fs *fs, const char *key, const void *value, size_t n) {
        errint_t r = backend_of(fs)->node_set(backend_of(fs)->ctx, key, value, n);
        return r == -EEXIST ? -ENOSPC : r; /* a key whose number is taken: as good as no room */
}

static void key_text(const struct nodestatus_item *x, char key[NODESTATUS_KEY_MAX + 1]) {
        memcpy(key, x->key, x->key_len);
        key[x->key_len] = '\0';
}

/* The value as it will be, at least zero bytes longer than before where there is a gap. */
static errint_t change_value(struct fs *fs, uint64_t ino, uint64_t offset, const void *p, size_t n, bool append, bool cut) {
        CLEANUP(enc_done) struct enc e = {0};
        struct nodestatus_item x;
        char key[NODESTATUS_KEY_MAX + 1];
        uint8_t value[NODESTATUS_VALUE_MAX] = {0};
        errint_t r = nodes_writable(fs, ino);
        if (r == 0)
                r = key_of(fs, ino, &e, &x);
        if (r < 0)
                return r;
        if (append)
                offset = x.len;
        if (offset > sizeof(value) || n > sizeof(value) - offset)
                return -EFBIG;
        memcpy(value, x.value, x.len);
        if (n > 0)
                memcpy(value + offset, p, n);
        size_t end = (size_t)offset + n, len = cut ? end : MAX_OF(x.len, end);
        if (cut && len > x.len)
                memset(value + x.len, 0, len - x.len);
        key_text(&x, key);
        return set_key(fs, key, value, len);
}

void nodes_write(struct fs *fs, uint64_t ino, uint64_t offset, const void *p, size_t n, int flags, struct fs_reply *r) {
        errint_t error = change_value(fs, ino, offset, p, n, (flags & O_APPEND) != 0, false);
        if (error < 0)
                r->ops->err(r, error);
        else
                r->ops->write(r, n);
}

errint_t nodes_truncate(struct fs *fs, uint64_t ino, uint64_t size) {
        return change_value(fs, ino, size, NULL, 0, false, true);
}

static errint_t own_dir(struct fs *fs, uint64_t parent) {
        struct fs_member m;
        return is_node(parent) && fs_is_virtual(parent) && find_member(fs, node_of(parent), &m) && m.self ? 0 : -EPERM;
}

errint_t nodes_create(struct fs *fs, uint64_t parent, const char *name, int flags, uint64_t *ret_ino) {
        CLEANUP(enc_done) struct enc e = {0};
        struct nodestatus_item x;
        errint_t r = own_dir(fs, parent);
        if (r == 0)
                r = set_of(fs, node_of(parent), &e);
        if (r < 0)
                return r;
        bool there = nodestatus_find(e.data, e.len, name, &x);
        if (there && flags & O_EXCL)
                return -EEXIST;
        if (!there && strlen(name) > NODESTATUS_KEY_MAX)
                return -ENAMETOOLONG;
        r = there ? 0 : set_key(fs, name, "", 0);
        x.key = name;
        x.key_len = strlen(name);
        *ret_ino = key_ino(node_of(parent), &x);
        return r;
}

errint_t nodes_unlink(struct fs *fs, uint64_t parent, const char *name) {
        errint_t r = own_dir(fs, parent);
        return r < 0 ? r : set_key(fs, name, NULL, 0);
}

/* --- listings */

static errint_t list_nodes(struct fs *fs, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx) {
        struct fs_member list[FS_MEMBERS_MAX];
        size_t n = virtual_members_of(fs, list);
        for (uint64_t i = offset; i < 2 + n; i++) {
                struct fs_virtual_entry x = i == 0   ? virtual_entry(".", INO_NODES_DIR)
                                            : i == 1 ? virtual_entry("..", INO_VIRTUAL_DIR)
                                                     : virtual_entry(list[i - 2].name, node_ino(list[i - 2].node));
                if (!virtual_list_one(fs, &x, i + 1, plus, fill, ctx))
                        break;
        }
        return 0;
}

errint_t nodes_readdir(struct fs *fs, uint64_t ino, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx) {
        CLEANUP(enc_done) struct enc e = {0};
        if (ino == INO_NODES_DIR)
                return list_nodes(fs, offset, plus, fill, ctx);
        errint_t r = set_of(fs, node_of(ino), &e);
        if (r < 0)
                return r;
        struct dec d = nodestatus_begin(e.data, e.len);
        struct nodestatus_item item;
        for (uint64_t i = 0;; i++) {
                char key[NODESTATUS_KEY_MAX + 1];
                struct fs_virtual_entry x = i == 0 ? virtual_entry(".", ino) : virtual_entry("..", INO_NODES_DIR);
                if (i >= 2) {
                        if (!nodestatus_next(&d, &item))
                                break;
                        key_text(&item, key);
                        x = virtual_entry(key, key_ino(node_of(ino), &item));
                }
                if (i >= offset && !virtual_list_one(fs, &x, i + 1, plus, fill, ctx))
                        break;
        }
        return 0;
}

/* --- symlinks that lead to another place on each node. .coterie/self: what this node says of itself. .coterie/local: the directory
 * nodes/NAME of the tree, for what shall differ from node to node and be kept: a symlink "motd -> .coterie/local/motd" is another file on each. */

static errint_t target(struct fs *fs, const char *before, struct enc *e) {
        struct fs_member list[FS_MEMBERS_MAX];
        char text[128];
        if (virtual_members_of(fs, list) == 0)
                return -EAGAIN; /* corosync has not said yet who we are */
        int n = snprintf(text, sizeof(text), "%s%s", before, list[0].name);
        enc_raw(e, text, (size_t)n);
        return e->err;
}

static errint_t generate_self(struct fs *fs, struct enc *e) {
        return target(fs, NODES_DIR "/", e);
}
static errint_t generate_local(struct fs *fs, struct enc *e) {
        return target(fs, "../nodes/", e);
}

const struct virtual_file virtual_self = {.name = "self", .generate = generate_self, .symlink = true};
const struct virtual_file virtual_local = {.name = "local", .generate = generate_local, .symlink = true};

void fs_node_renamed(struct fs *fs) {
        const struct virtual_file *const links[] = {&virtual_self, &virtual_local};
        struct fs_entry e;
        for (size_t i = 0; i < ARRAY_LEN(links); i++)
                if (virtual_lookup(fs, INO_VIRTUAL_DIR, links[i]->name, &e) == 0)
                        backend_of(fs)->invalidate_inode(backend_of(fs)->ctx, e.ino);
}
