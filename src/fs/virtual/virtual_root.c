/* virtual_root.c: see virtual_root.h. */
#include "virtual/virtual_root.h"

#include "internal.h"

#define INO_FIRST    (INO_RESERVED + 0x2000)
#define COOKIE_FIRST (UINT64_C(3) << 61) /* above those of the tree and of temporary names */

const struct fs_root_file *root_file_of(const struct fs *fs, uint64_t ino) {
        const struct fs_root_files *files = &fs->config.root_files;

        return ino >= INO_FIRST && ino - INO_FIRST < files->n ? &files->list[ino - INO_FIRST]
                                                              : NULL;
}

uint64_t root_file_named(const struct fs *fs, const char *name, size_t len) {
        const struct fs_root_files *files = &fs->config.root_files;

        for (size_t i = 0; i < files->n; i++)
                if (strlen(files->list[i].name) == len &&
                    memcmp(files->list[i].name, name, len) == 0)
                        return INO_FIRST + i;
        return 0;
}

bool fs_path_is_root_file(const struct fs *fs, const char *path) {
        return root_file_named(fs, path + 1, strcspn(path + 1, "/")) != 0;
}

errint_t root_file_read(struct fs *fs, uint64_t ino, struct enc *e) {
        errint_t r = root_file_of(fs, ino)->read(fs->config.root_files.ctx, e);

        return r < 0 ? r : e->err;
}

errint_t root_file_attr(struct fs *fs, uint64_t ino, struct fs_entry *ret) {
        const struct fs_root_file *file = root_file_of(fs, ino);
        CLEANUP(enc_done) struct enc content;

        enc_init(&content, VIRTUAL_TEXT_MAX);
        errint_t r = root_file_read(fs, ino, &content);
        if (r < 0)
                return r;
        virtual_fill(fs, ino, 0, content.len, (struct timestamp){0}, ret);
        file->attributes(fs->config.root_files.ctx, &ret->attr);
        ret->attr.mode |= file->symlink ? S_IFLNK : S_IFREG;
        return 0;
}

void root_file_write(struct fs *fs, uint64_t ino, const void *p, size_t n, struct fs_reply *r) {
        errint_t error = root_file_of(fs, ino)->write(fs->config.root_files.ctx, p, n);

        if (error < 0)
                r->ops->err(r, error);
        else
                r->ops->write(r, n);
}

void root_files_list(struct fs *fs, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx) {
        const struct fs_root_files *files = &fs->config.root_files;

        for (size_t i = 0; i < files->n; i++) {
                struct fs_virtual_entry x = virtual_entry(files->list[i].name, INO_FIRST + i);
                if (COOKIE_FIRST + i > offset &&
                    !virtual_list_one(fs, &x, COOKIE_FIRST + i, plus, fill, ctx))
                        break;
        }
}
