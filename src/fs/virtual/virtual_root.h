/* virtual_root.h: serves fs_config.root_files (fs/extension.h). Call with no lock held, except for
 * the first two functions. */
#pragma once

#include "fs/fs.h"

const struct fs_root_file *root_file_of(const struct fs *fs, uint64_t ino);  /* or NULL */
uint64_t root_file_named(const struct fs *fs, const char *name, size_t len); /* its number, or 0 */
errint_t root_file_attr(struct fs *fs, uint64_t ino, struct fs_entry *ret);
errint_t root_file_read(struct fs *fs, uint64_t ino, struct enc *e);
void root_file_write(struct fs *fs, uint64_t ino, const void *p, size_t n, struct fs_reply *r);
/* Continues a listing of the root directory. */
void root_files_list(struct fs *fs, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx);
