/* incomplete_file.h: the file `incomplete-files` in the run directory, in which the request layer
 * records the files that are being written from their start, or have lost a write. It has the
 * format of the crash table, but also reaches a daemon that mounts anew. It is never flushed.
 *
 * Main thread only. */
#pragma once

#include "fs/fs.h"

struct incomplete_file;

/* Reads the previous daemon's file, and prepares a new one beside it. A failure is logged. */
struct incomplete_file *incomplete_file_open(const char *run_dir, const char *boot_id);
struct crash_table *incomplete_file_table(const struct incomplete_file *f); /* NULL: it failed */
/* Hands the old records to fs_inherit_incomplete, then replaces the old file. */
void incomplete_file_inherit(struct incomplete_file *f, struct fs *fs, bool restart, bool damaged);
void incomplete_file_close(struct incomplete_file *f); /* removes it if it lists nothing */
