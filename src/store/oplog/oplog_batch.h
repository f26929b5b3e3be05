/* oplog_batch.h (private to store): lazy records that reach the disk compressed together.
 *
 * Heartbeats repeat each other, so a minute of them shrinks far more than each one by itself. When
 * the lazy records at the start of a write are taken, they are replaced by one record of the kind
 * BATCH, which holds their bytes as a zstd frame. It is written at the place of the first of them,
 * and the pages that it saves are skipped, so they keep what an earlier salt left there. Every
 * record keeps its offset and its checksum, and the lazy file has the same bytes as without a
 * batch.
 *
 * A batch is chained from the record before it, as the first record in it is. So replay finds it
 * only where it belongs. What follows is chained from the last record in it, and lies at its own
 * offset. Other records are never part of a batch, because the length of a frame shows how much its
 * contents have in common.
 *
 * What can fail:
 * - After a kill, a batch may be written in part. The lazy file is removed only after the write, so
 *   replay goes on there.
 * - After a power cut, a torn batch loses all its records. None of them was durable.
 * - A program that does not know the kind refuses the log, and cuts nothing off. A clean stop
 *   leaves no record that has to be read.
 *
 * The functions in the first part are pure. */
#pragma once

#include "oplog_format.h"

/* A batch ends with the record that reaches this length. */
constexpr size_t OPLOG_BATCH_BYTES = 64 * KIB;
constexpr size_t OPLOG_BATCH_RAW_MAX = OPLOG_BATCH_BYTES + OPLOG_RECORD_MAX;

struct oplog_batch {
        uint32_t at, raw_len; /* the bytes of the half that it stands for */
        uint32_t len;         /* of its own record; 0: it would save no page */
};

/* Takes the first of the `n` bytes of whole records that belong at offset `at` and follow `walk`.
 * *ret_record is malloc'ed, or NULL if ret->len is 0. Moves walk->chain past those records. */
struct oplog_batch oplog_batch_encode(struct oplog_walk *walk, const uint8_t *records, size_t n,
                                      uint64_t at, uint8_t **ret_record);
/* The records of a batch that oplog_decode has returned; malloc'ed. -EBADMSG. */
[[nodiscard]] errint_t oplog_batch_unpack(const struct oplog_record *batch, uint8_t **ret);

/* --- The batches in a log's file, so that single records can be read back. They take no lock but
 * their own, which is the last. */
struct oplog_batches;

struct oplog_batches *oplog_batches_new();
void oplog_batches_free(struct oplog_batches *b);
/* In the order of their offsets. `before` is the walk in front of it. */
void oplog_batches_add(struct oplog_batches *b, unsigned half, struct oplog_batch batch,
                       const struct oplog_walk *before);
void oplog_batches_drop_from(struct oplog_batches *b, unsigned half, uint64_t at);
/* `to` has the bytes [at, end) of a half as the file has them. Puts in what batches stand for.
 * -EBADMSG: one is damaged. */
[[nodiscard]] errint_t oplog_batches_expand(struct oplog *l, unsigned half, uint64_t at,
                                            uint64_t end, uint8_t *to);
