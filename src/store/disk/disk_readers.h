/* disk_readers.h (private to store): how a database goes on in a copy, and leaves its file to the
 * programs that are reading it (files/readers.h). Only for the files of disk_system(). */
#pragma once

#include "store/disk.h"

/* Makes `path` a copy with the same owner and mode. It is flushed and locked, and openers wait
 * (disk_bar_openers). After an error, the caller removes it. */
errint_t disk_copy(struct disk_file *f, const char *path, struct disk_file **ret);
/* Renames the copy over `f`, without flushing the directory. From then on, `f` is the new file and
 * `copy` the old one. -ESTALE: `path` is another file. */
errint_t disk_switch(struct disk_file *f, const char *path, struct disk_file *copy,
                     const char *copy_path);
/* Unless `old` still has a name, it gets the pages of `present`, and is not flushed. -EBUSY:
 * somebody is reading it, and nothing has changed. After another error, it may be torn. */
errint_t disk_update(struct disk_file *old, struct disk_file *present);
/* Unless the file still has a name, SQLite begins no further transaction on it. One that is running
 * goes on, since it keeps the first page in memory. */
void disk_invalidate(struct disk_file *f);
