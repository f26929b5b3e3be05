/* stream.h: records in a sequential stream of fixed-size blocks, for tape or a pipe. Every write(2)
 * is one whole block, and nothing seeks. docs/internals/format.md has the bytes.
 *
 * Errors are plain errno values. One thread per object. */
#pragma once

#include "repo/repo.h"

#define STREAM_BLOCK ((size_t)256 << 10)

enum stream_kind { STREAM_CHUNK = 1, STREAM_INDEX, STREAM_CATALOG, STREAM_END };

struct stream_record {
        enum stream_kind kind;
        struct repo_id id; /* of the chunk; else the SHA-256 of the data */
        const uint8_t *data;
        size_t len;
};

struct stream_counts {
        uint64_t bytes, commits;
        uint64_t damaged; /* places at which the reader had to skip something */
};

struct stream_writer;
/* The descriptor stays the caller's. interrupted: may be NULL; else asked after a short write. */
struct stream_writer *stream_writer_new(int fd, uint64_t commit_bytes, bool (*interrupted)(void));
void stream_writer_free(struct stream_writer *w);
DEFINE_FREEP(stream_writer_free, struct stream_writer)
/* Commits after the record if commit_bytes have been written since the last commit: it flushes the
 * data to the medium, then writes and flushes the catalog of that data. */
errint_t stream_write(struct stream_writer *w, const struct stream_record *record);
errint_t stream_finish(struct stream_writer *w); /* the last commit, with the end mark */
struct stream_counts stream_writer_counts(const struct stream_writer *w);

struct stream_reader;
/* interrupted: may be NULL; else asked while the input keeps the reader waiting. */
struct stream_reader *stream_reader_new(int fd, bool (*interrupted)(void));
void stream_reader_free(struct stream_reader *r);
DEFINE_FREEP(stream_reader_free, struct stream_reader)
/* The next record, valid until the next call; the caller checks its data against its id. -ENODATA:
 * the input ends before the end mark. -EMEDIUMTYPE: it is not such a stream. -ENOTSUP: a newer one.
 */
errint_t stream_read(struct stream_reader *r, struct stream_record *ret);
/* After the end mark: true if another stream follows at once, which is then read. */
bool stream_read_next(struct stream_reader *r);
struct stream_counts stream_reader_counts(const struct stream_reader *r);

/* Each record that a catalog lists. -EBADMSG. */
typedef void (*stream_listed_fn)(void *ctx, enum stream_kind kind, const struct repo_id *id,
                                 uint64_t block);
errint_t stream_catalog_each(const struct stream_record *catalog, stream_listed_fn fn, void *ctx);
