/* files.h: the files that belong to the database PATH (docs/internals/format.md). Any thread. */
#pragma once

#include "base/io.h"

#define OPLOG_SUFFIX   "-oplog"
#define CONTENT_SUFFIX "-content"
#define JOURNAL_SUFFIX "-journal"
#define BALLAST_SUFFIX "-ballast"
#define CUT_SUFFIX     "-cut"  /* followed by the suffix of the file that was truncated */
#define NEXT_SUFFIX    "-next" /* a copy that is about to take the name PATH */
#define NOTE_SUFFIX    "-note"
#define NODE_SUFFIX    "-node"  /* of the machine, so it does not move with the database */
#define LOCAL_SUFFIX   "-local" /* the profile's record of local mode */
#define DAMAGED_SUFFIX "-damaged"
#define REPAIR_SUFFIX                                                                              \
        "-repair" /* alone, or followed by the suffix of the file that it replaces                 \
                   */
#define DISPLACED_SUFFIX "-displaced-" /* and a number; it is no file of the database */
#define REPAIRED_SUFFIX  "-repaired"
#define REPAIRS_SUFFIX   "-repairs"
#define ASIDE_SUFFIX     "-aside"     /* a directory: store/exchange.h */
#define HOLDS_SUFFIX     "-holds"     /* a directory: history/history_holds.h */
#define CONFLICTS_SUFFIX "-conflicts" /* a directory */

struct store_file {
        const char *suffix;
        bool essential; /* no other database may take the name PATH while this file exists */
};

/* The first is PATH itself, with an empty suffix. */
#define STORE_FILES 20u
extern const struct store_file store_files[STORE_FILES];

/* Renames the files that exist, and PATH last, so that a database at `to` is always complete.
 * Replaces nothing and flushes nothing. After an error, some files may have moved. */
errint_t store_files_move_at(int from_dir, const char *from, int to_dir, const char *to);
#define store_files_move(from, to) store_files_move_at(AT_FDCWD, from, AT_FDCWD, to)

/* The files that opening a new database would create, as a bit mask; 0 if the database exists. */
unsigned store_files_absent(const char *db);
void store_files_remove(const char *db, unsigned mask);
