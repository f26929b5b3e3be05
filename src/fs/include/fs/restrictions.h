/* restrictions.h: what an extension of the daemon keeps from being changed. Any thread. */
#pragma once

#include "fs/fs.h"

/* From fs_backend.writable: only removals are allowed. Everything else fails with EACCES. */
#define FS_ONLY_REMOVALS (-EUCLEAN)

/* Like fs_writable, for removing a name or an extended attribute. */
errint_t fs_removable(struct fs *fs);
/* Whether an absolute path in the tree is at or below one of fs_config.root_files. */
bool fs_path_is_root_file(const struct fs *fs, const char *path);
