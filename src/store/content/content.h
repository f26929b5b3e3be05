/* content.h (private to store): PATH-content: contents in extents, each written once. Space is allocated in units of 4 KiB; packed
 * contents share units.
 *
 * A new version always goes to free units. Units become free again only when a durable home position covers the operation that superseded
 * them (content_free_at + content_home_durable). The first unit is a header that names the database; which others are used, home and log
 * say, and damage is found by the CRC that they keep for each content. Writes go through the page cache, or with O_DIRECT at level file
 * (buffers aligned inside). The file grows in steps (docs/internals/decisions/0002-content-file-growth.md). Threads: serialised inside. */
#pragma once

#include "oplog/oplog.h"

#define CONTENT_UNIT 4096u
#define CONTENT_THRESHOLD 4096u /* stored size from which a checkpoint leaves a content here; placement.h has the rules */
#define CONTENT_PACK_MAX (64 * KIB) /* above it, padding costs less than 7 % */

static inline uint32_t content_rest_of_unit(uint64_t offset) { return (CONTENT_UNIT - offset % CONTENT_UNIT) % CONTENT_UNIT; }
/* What writing the extent costs: the units that begin inside it. */
static inline uint64_t content_bytes_begun(const struct oplog_extent *e) {
        return (uint64_t)e->length + content_rest_of_unit(e->offset + e->length) - content_rest_of_unit(e->offset);
}

struct content;
/* `id`: OPLOG_ID_SIZE bytes. create: makes the file (durably, its name too); one that is there already is taken over if it is an interrupted
 * creation (no header yet), else -EEXIST. -ENOENT; -EBADMSG: no such header; -EXDEV: that of another database. An id of NULL, with read_only: whatever
 * the header says, for rescue; each content has a checksum of its own. m may be NULL. */
errint_t content_open(struct disk *disk, const char *path, const uint8_t id[OPLOG_ID_SIZE], bool create, bool read_only, struct metrics *m, struct content **ret);
void content_close(struct content *c); /* NULL is fine */
/* At load and replay. -EBADMSG: overlaps, or lies beyond the end: nothing is marked. */
errint_t content_mark_used(struct content *c, const struct oplog_extent *e, size_t n);
/* Allocates, writes. ret_extents is malloc'ed. -ENOSPC before anything is written. After any error nothing is allocated; where the medium failed
 * nothing is written again while the file is open. */
errint_t content_write(struct content *c, const void *p, size_t n, bool direct, struct oplog_extent **ret_extents, size_t *ret_n);
/* As content_write through the page cache, but the content begins where the stream's previous one ended, unless the stream was sealed
 * since. At most CONTENT_PACK_MAX bytes. Contents of different streams share no unit. */
enum content_stream { CONTENT_STREAM_LOG, CONTENT_STREAM_CHECKPOINT, CONTENT_STREAMS };
errint_t content_pack(struct content *c, enum content_stream stream, const void *p, size_t n, struct oplog_extent **ret_extents, size_t *ret_n);
void content_seal(struct content *c, enum content_stream stream); /* content_flush seals all streams */
errint_t content_read(struct content *c, const struct oplog_extent *e, size_t n, void *buf, size_t len, uint32_t crc); /* -EBADMSG: CRC differs */
/* Free as soon as the home is durable at superseded_by_seq: at once, when it is already (0: never named by any record). Extents must be used. */
void content_free_at(struct content *c, const struct oplog_extent *e, size_t n, uint64_t superseded_by_seq);
void content_home_durable(struct content *c, uint64_t seq); /* frees what was superseded at or below seq; gives a long free tail back */
/* When dirty; fdatasync. After a failure nothing that was written since the last good flush can be trusted, also not after a later good one:
 * write it again (content_write takes other units while the old ones are in use). */
errint_t content_flush(struct content *c);
/* After replay: the same bytes once more, in their place; a flush is due then. A flush that failed in an earlier life has left pages that
 * look clean in the page cache and are not on the medium. */
errint_t content_write_again(struct content *c, const struct oplog_extent *e, size_t n, const void *p, size_t len);
/* After an unclean stop: a power cut can lose the file's mtime, above all with lazytime, and a backup program would then skip it. */
void content_touch(struct content *c);
uint64_t content_live_bytes(const struct content *c); /* of the used units, less the dead bytes */
uint64_t content_dead_bytes(const struct content *c); /* superseded, not yet free; an extent that begins a unit counts in whole units */
uint64_t content_file_size(const struct content *c);
bool content_unit_is_free(const struct content *c, uint64_t offset);
/* Makes sure that units for one content of so many bytes exist on disk, beside those of all other reservations; -ENOSPC. Released, with the
 * same number, after content_write has used them or when they are not needed. */
errint_t content_reserve(struct content *c, uint64_t bytes);
bool content_try_reserve(struct content *c, uint64_t bytes); /* false: the file would have to grow */
void content_release(struct content *c, uint64_t bytes);
/* While the filesystem has no more than `bytes` to spare, a content is split among the free units
 * before the file grows. Call it before other threads write. */
void content_keep_free(struct content *c, uint64_t bytes);
/* Returns the free units that no reservation needs to the filesystem; they are allocated again before they are used. Call it only when
 * all used extents are marked. Returns their bytes. */
uint64_t content_shrink(struct content *c);
bool content_is_sparse(const struct content *c); /* the file occupies less than its size */
uint64_t content_free_bytes(struct content *c, bool with_reserved); /* in free units */
uint64_t content_room_bytes(struct content *c); /* in free units and on the filesystem; UINT64_MAX if unknown */
uint64_t content_spare_bytes(struct content *c); /* unreserved free units, and an eighth of the filesystem's free space */
uint64_t content_room_seen(struct content *c); /* free units, and the filesystem's free space when the file last grew; no I/O */
uint64_t content_gap_bytes(struct content *c); /* unused bytes of used units */
uint64_t content_gaps_around(struct content *c, const struct oplog_extent *e, size_t n); /* likewise, of the units of these extents */
