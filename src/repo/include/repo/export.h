/* export.h: copies the backups of a repository into a stream, and back. The stream has the oldest
 * backup first, each as its new chunks and then its index, so any beginning of it is useful. */
#pragma once

#include "repo/backups.h"
#include "repo/stream.h"

struct export_counts {
        uint64_t backups, chunks;
        uint64_t present;    /* import: among the backups, those that the repository had */
        uint64_t incomplete; /* import: backups that lack a chunk, or whose index is lost */
        bool cut_short;
        struct stream_counts stream;
};

/* name: the stream's, for messages. Bad chunks are left out, and are in chunks_fault. */
errint_t repo_export(struct chunks *c, GArray *backups, struct stream_writer *w, const char *name,
                     struct export_counts *counts);
/* A backup that lacks a chunk is added unconfirmed: it is not listed, but can be restored in part.
 * The counts also hold after an error. */
errint_t repo_import(struct chunks *c, struct stream_reader *reader, const char *name,
                     struct export_counts *counts);
