/* cut_copy.h (private to store): saves what a start is about to cut off.
 *
 * PATH-cut-oplog gets the log from the cut on, and PATH-cut-content the units of the content file
 * that nothing before the cut uses. Both are sparse files with the offsets of the originals, and
 * replace those of an earlier cut. Each holds at most CUT_COPY_MAX bytes, and at most an eighth of
 * the free space. */
#pragma once

#include "content/content.h"

#define CUT_COPY_MAX (16 * MIB)

struct cut_copy {
        struct disk *disk;
        const char *path; /* of the database */
        struct content *content;
        uint64_t shared_unit; /* offset of a used unit that cut records may share; 0: none */
        uint64_t half_size;
        unsigned half; /* in which the cut lies */
        uint64_t end;  /* of the last record there that was replayed */
        bool other_half_follows;
};

/* Logs the outcome in one line. A failure is no reason not to start. */
void cut_copy_save(const struct cut_copy *cut);
