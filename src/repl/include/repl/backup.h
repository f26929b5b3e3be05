/* backup.h: encodes a backup, which is one file that holds the whole state:
 *
 *   head    "CoterieK" · u32 version · u64 epoch · u64 sequence · 16 bytes digest of the state ·
 *           u64 inodes · u64 bytes of the image · u32 CRC of what is before it
 *   blocks  u32 raw length (at most 4 MiB) · u32 stored length · the bytes: zstd if the lengths
 *           differ
 *   end     u32 0 · u32 0 · u64 raw bytes in all · 16 bytes chained hash of the raw blocks
 *
 * The raw blocks, one after the other, are the image (repl/image.h). In version 1 it has holes as
 * zeros; in version 2 it skips them. Integers are little-endian.
 *
 * Pure. Each function initializes `ret`, which the caller writes and then releases. */
#pragma once

#include "repl/image.h"

#define BACKUP_MAGIC     "CoterieK"
#define BACKUP_VERSION   2u
#define BACKUP_HEAD      64u
#define BACKUP_BLOCK_MAX (4u * 1024u * 1024u)

/* Starts as zeros. */
struct backup_blocks {
        uint64_t total;
        struct hash128 hash;
};

void backup_encode_head(const struct image_info *info, struct enc *ret);
/* -EMSGSIZE unless n is from 1 to BACKUP_BLOCK_MAX. */
errint_t backup_encode_block(struct backup_blocks *b, const void *p, size_t n, struct enc *ret);
void backup_encode_end(const struct backup_blocks *b, struct enc *ret);
