/* crash.h: the request layer's open files after a crash of the daemon.
 *
 * A file that was open for reading is opened again by its inode number, and so is a directory. A
 * handle that could write or held a lock is *lost*, as is one of a virtual file: every request
 * through it fails, and only its release is carried out. A handle that can only append goes on
 * instead, and reports once that writes may have been lost.
 *
 * For the main thread, unless stated. */
#pragma once

#include "base/crash_table.h"
#include "fs/fs.h"

struct fs_crashed_handle {
        uint64_t fh, ino;
        bool lost;
};
/* As crash_next. Any thread or process. */
bool fs_next_crashed_handle(const struct crash_view *v, size_t *cursor,
                            struct fs_crashed_handle *ret);

/* In place of fs_load. Inode numbers from `lost_ino` on, and those that the tree has not given out
 * yet, may mean other inodes to the kernel. -EBADMSG; fs can only be freed then. */
errint_t fs_recover(struct fs *fs, const struct crash_view *v, uint64_t lost_ino);

/* Takes over the previous daemon's fs_config.incomplete_table, before any request. restart: fs_load
 * will bring its writers. damaged: the tree may lack files until the node has healed. */
void fs_inherit_incomplete(struct fs *fs, const struct crash_view *v, bool restart, bool damaged);

/* -EIO if the handle is lost, or -ESTALE if its file is gone as well; else 0. Any thread. */
errint_t fs_handle_error(struct fs *fs, uint64_t fh);

/* The lost handles, for a restart. Load them after fs_load; errors are left in d. */
void fs_save_lost(struct fs *fs, struct enc *e);
void fs_load_lost(struct fs *fs, struct dec *d);
