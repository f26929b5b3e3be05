/* virtual.c: the directory of files that are made when they are opened. Reports come from the backend, the others from virtual_*.c; below
 * nodes/ lies what nodes say of themselves (virtual_nodes.c). A text is that of the moment of its open, however long reading takes; the
 * kernel keeps neither pages nor attributes. Sizes are 0, as under /proc, but of symlinks and of what nodes say. */
#include "internal.h"
#include "virtual/virtual_root.h"

#include <fcntl.h>

static const struct virtual_file virtual_status = {"status", 0444}, virtual_metrics = {"metrics", 0444}, virtual_members = {"members", 0444},
                                 virtual_locks = {"locks", 0444};
static const struct virtual_file *const files[] = {&virtual_status, &virtual_metrics, &virtual_version, &virtual_members, &virtual_events,
                                                   &virtual_log,    &virtual_self,    &virtual_local,   &virtual_locks};
#define INO_FIRST (INO_VIRTUAL_DIR + 1)

bool fs_is_virtual(uint64_t ino) {
        return ino >= INO_RESERVED;
}

bool virtual_reserved(const struct fs *fs, uint64_t parent, const char *name) {
        return parent == INO_ROOT && (strcmp(name, FS_VIRTUAL_DIR) == 0 || root_file_named(fs, name, strlen(name)) != 0);
}

static const struct virtual_file *file_of(uint64_t ino) {
        return ino >= INO_FIRST && ino - INO_FIRST < ARRAY_LEN(files) ? files[ino - INO_FIRST] : NULL;
}

bool virtual_is_dir(uint64_t ino) {
        return ino == INO_VIRTUAL_DIR || nodes_is_dir(ino);
}

void virtual_fill(struct fs *fs, uint64_t ino, uint32_t mode, uint64_t size, struct timestamp t, struct fs_entry *ret) {
        (void)fs;
        *ret = (struct fs_entry){
                .ino = ino,
                .attr = {.ino = ino, .size = size, .mode = mode, .nlink = S_ISDIR(mode) ? 2 : 1, .atime = t, .mtime = t, .ctime = t},
        };
}

static errint_t file_attr(struct fs *fs, uint64_t ino, const struct virtual_file *file, struct fs_entry *ret) {
        CLEANUP(enc_done) struct enc target;
        enc_init(&target, LIMIT_PATH);
        errint_t r = file->symlink ? file->generate(fs, &target) : 0;
        if (r == 0)
                virtual_fill(fs, ino, file->symlink ? S_IFLNK | 0777 : S_IFREG | file->mode, target.len, fs->started, ret);
        return r;
}

errint_t virtual_attr(struct fs *fs, uint64_t ino, struct fs_entry *ret) {
        const struct virtual_file *file = file_of(ino);
        if (file)
                return file_attr(fs, ino, file, ret);
        if (root_file_of(fs, ino))
                return root_file_attr(fs, ino, ret);
        if (nodes_has(ino))
                return nodes_attr(fs, ino, ret);
        if (ino != INO_VIRTUAL_DIR)
                return -ESTALE;
        virtual_fill(fs, ino, S_IFDIR | 0555, 0, fs->started, ret);
        ret->attr.nlink = 3; /* find(1) believes that there are as many directories */
        return 0;
}

errint_t virtual_lookup(struct fs *fs, uint64_t parent, const char *name, struct fs_entry *ret) {
        uint64_t root_file = parent == INO_ROOT ? root_file_named(fs, name, strlen(name)) : 0;
        if (root_file != 0)
                return root_file_attr(fs, root_file, ret);
        if (parent == INO_ROOT || (parent == INO_VIRTUAL_DIR && strcmp(name, ".") == 0))
                return virtual_attr(fs, INO_VIRTUAL_DIR, ret);
        if (nodes_has(parent))
                return nodes_lookup(fs, parent, name, ret);
        if (parent != INO_VIRTUAL_DIR)
                return file_of(parent) || root_file_of(fs, parent) ? -ENOTDIR : -ESTALE;
        if (strcmp(name, "..") == 0)
                return entry_of(fs, INO_ROOT, ret);
        if (strcmp(name, NODES_DIR) == 0)
                return virtual_attr(fs, INO_NODES_DIR, ret);
        for (size_t i = 0; i < ARRAY_LEN(files); i++)
                if (strcmp(name, files[i]->name) == 0)
                        return virtual_attr(fs, INO_FIRST + i, ret);
        *ret = (struct fs_entry){0}; /* not cacheable: a later version may have it */
        return 0;
}

/* May it be opened like that? Who may, is the kernel's to check. */
static errint_t open_check(struct fs *fs, uint64_t ino, int flags) {
        const struct virtual_file *file = file_of(ino);
        if (virtual_is_dir(ino))
                return -EISDIR;
        if (root_file_of(fs, ino))
                return root_file_of(fs, ino)->symlink ? -ELOOP : 0;
        if (!file && !nodes_has(ino))
                return -ESTALE;
        if (file && file->symlink)
                return -ELOOP;
        if ((flags & O_ACCMODE) == O_RDONLY && !(flags & O_TRUNC))
                return 0;
        return file ? (file->write ? 0 : -EPERM) : nodes_writable(fs, ino);
}

/* Generates no more than the opener's budget allows, and charges it. */
static errint_t open_text(struct fs *fs, uint64_t ino, struct handle *h) {
        static const struct budget_pool pool = {.kind = BUDGET_TEXT, .size = LIMIT_TEXT_POOL};
        const struct virtual_file *file = file_of(ino);
        uint32_t uid = h->opener.uid;
        uint64_t room = budget_room(fs->budget, pool, uid);
        enc_init(&h->text, (size_t)MIN_OF(room, VIRTUAL_TEXT_MAX));
        errint_t r = file && file->generate  ? file->generate(fs, &h->text)
                     : file                  ? backend_of(fs)->virtual_text(backend_of(fs)->ctx, file->name, &h->text)
                     : root_file_of(fs, ino) ? root_file_read(fs, ino, &h->text)
                                             : nodes_text(fs, ino, &h->text);
        if (r == 0)
                r = h->text.err;
        if (r < 0)
                return r == -EMSGSIZE && room < VIRTUAL_TEXT_MAX ? fs_refuse(fs, BUDGET_TEXT, uid) : r;
        uint8_t *fit = h->text.len > 0 ? malloc(h->text.len) : NULL; /* realloc would leave a gap behind each text */
        if (fit) {
                memcpy(fit, h->text.data, h->text.len);
                free(h->text.data);
                h->text.data = fit;
                h->text.cap = h->text.len;
        }
        uint64_t bytes = sizeof(*h) + h->text.cap;
        if (!budget_take(fs->budget, pool, uid, bytes))
                return fs_refuse(fs, BUDGET_TEXT, uid);
        h->text_charge = bytes;
        return 0;
}

errint_t virtual_open(struct fs *fs, uint64_t ino, struct handle *h) {
        const struct virtual_file *file = file_of(ino);
        errint_t r = open_check(fs, ino, h->flags);
        if (r < 0)
                return r;
        if (file && file->stream)
                return events_open(fs, &h->stream);
        return (h->flags & O_ACCMODE) == O_WRONLY ? 0 : open_text(fs, ino, h);
}

errint_t virtual_readlink(struct fs *fs, uint64_t ino, struct enc *e) {
        const struct virtual_file *file = file_of(ino);
        if (root_file_of(fs, ino) && root_file_of(fs, ino)->symlink)
                return root_file_read(fs, ino, e);
        return file && file->symlink ? file->generate(fs, e) : -EINVAL;
}

void virtual_write(struct fs *fs, const struct fs_caller *c, struct handle *h, uint64_t offset, const void *p, size_t n, int flags,
                   struct fs_reply *r) {
        const struct virtual_file *file = file_of(h->node->ino);
        if ((h->flags & O_ACCMODE) == O_RDONLY)
                r->ops->err(r, -EBADF);
        else if (n == 0)
                r->ops->write(r, 0);
        else if (file)
                file->write(fs, c, h, p, n, r);
        else if (root_file_of(fs, h->node->ino))
                root_file_write(fs, h->node->ino, p, n, r);
        else
                nodes_write(fs, h->node->ino, offset, p, n, flags, r);
}

/* Truncation, as a shell's `>` begins with, and touch(1). */
errint_t virtual_setattr(struct fs *fs, uint64_t ino, const struct fs_set *s) {
        const struct virtual_file *file = file_of(ino);
        if (root_file_of(fs, ino))
                return s->set & (FS_SET_MODE | FS_SET_UID | FS_SET_GID) ? -EPERM : 0;
        errint_t r = s->set & (FS_SET_MODE | FS_SET_UID | FS_SET_GID) ? -EPERM
                     : file                                           ? (file->write ? 0 : -EPERM)
                                                                      : nodes_writable(fs, ino);
        return r == 0 && !file && s->set & FS_SET_SIZE ? nodes_truncate(fs, ino, s->size) : r;
}

size_t virtual_members_of(struct fs *fs, struct fs_member list[FS_MEMBERS_MAX]) {
        return backend_of(fs)->members ? backend_of(fs)->members(backend_of(fs)->ctx, list) : 0;
}

struct fs_virtual_entry virtual_entry(const char *name, uint64_t ino) {
        return (struct fs_virtual_entry){.name = name, .ino = ino};
}

static struct fs_virtual_entry nth(uint64_t i) {
        if (i == 0)
                return virtual_entry(".", INO_VIRTUAL_DIR);
        if (i == 1)
                return virtual_entry("..", INO_ROOT);
        if (i == 2)
                return virtual_entry(NODES_DIR, INO_NODES_DIR);
        return virtual_entry(files[i - 3]->name, INO_FIRST + i - 3);
}

/* One entry of a listing; true: go on. What is gone meanwhile is left out. */
bool virtual_list_one(struct fs *fs, const struct fs_virtual_entry *x, uint64_t cookie, bool plus, fs_fill_fn fill, void *ctx) {
        bool dots = x->name[0] == '.' && (x->name[1] == '\0' || (x->name[1] == '.' && x->name[2] == '\0'));
        struct fs_entry e = {0};
        if (entry_of(fs, x->ino, &e) < 0)
                return true;
        e.ino = dots ? 0 : x->ino;
        return fill(ctx, x->name, strlen(x->name), cookie, e.attr.mode, plus ? &e : NULL, x->ino);
}

errint_t virtual_readdir(struct fs *fs, uint64_t ino, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx) {
        if (nodes_is_dir(ino))
                return nodes_readdir(fs, ino, offset, plus, fill, ctx);
        for (uint64_t i = offset; i < 3 + ARRAY_LEN(files); i++) {
                struct fs_virtual_entry x = nth(i);
                if (!virtual_list_one(fs, &x, i + 1, plus, fill, ctx))
                        break;
        }
        return 0;
}
