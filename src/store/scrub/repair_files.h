/* repair_files.h (private to store): the names that a repair uses, and the switch from the old
 * files to the new ones (docs/internals/format.md).
 *
 *   PATH-damaged            empty; a repair has begun, so the old files may lack something
 *   PATH-repair[-oplog...]  the new files, while they are written
 *   PATH-repaired           the new database; renaming it to this name commits the repair
 *
 * After the commit, the new files are renamed to their final names, the database last. Whoever
 * finds PATH-repaired completes that. */
#pragma once

#include "store/disk.h"

/* Creates PATH-damaged durably, and the directory if that is missing. */
errint_t repair_files_mark(struct disk *disk, const char *path);
bool repair_files_marked(struct disk *disk, const char *path);
errint_t repair_files_unmark(struct disk *disk, const char *path);

errint_t repair_files_commit(struct disk *disk, const char *path);
/* Completes a committed repair, if there is one. With `lock`, -EBUSY if its daemon still runs. */
errint_t repair_files_finish(struct disk *disk, const char *path, bool lock);
/* Removes the files of a repair that was not committed. */
void repair_files_discard(struct disk *disk, const char *path);
/* For a reader, which cannot complete a repair: where the file PATH + suffix is. Free it. */
char *repair_files_locate(struct disk *disk, const char *path, const char *suffix);
