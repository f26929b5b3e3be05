/* unreported.h: keeps a barrier from confirming changes that were answered early and then lost.
 *
 * Their writers may have closed the files long ago. A file that lacks such a change is incomplete
 * (incomplete.h), and its fsync fails for as long as it is. Other barriers may be anybody's, so
 * they report the loss once: the next of any kind, the next `coterie sync`, and the next fsync of
 * each directory above a lost change. Each pending report has a record that outlives the daemon.
 *
 * Private to fs, with the rest of its interface in fs/fs.h. Any thread; under its lock, only those
 * of incomplete.h and the crash table are taken. */
#pragma once

#include "base/crash_table.h"

/* The words of CRASH_UNREPORTED. Lasting records belong to entries of incomplete.h. */
enum { UNREPORTED_INO, UNREPORTED_LASTING, UNREPORTED_WORDS };

struct fs;
struct unreported;
struct unreported *unreported_new(struct crash_table *records);     /* which may be NULL */
void unreported_free(struct unreported *u);                         /* the records stay */
void unreported_inherit(struct fs *fs, const struct crash_view *v); /* after the incomplete files */
