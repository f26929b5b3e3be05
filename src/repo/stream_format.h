/* stream_format.h: the headers of blocks and records. Private to repo. Pure.
 *
 *   block:  magic 8, version u32, stream u64, number u64, used u32, first u32, crc32c u32
 *   record: kind u8, id 32, length u32, crc32c u32
 *
 * `used` bytes of records follow a block's header. `first` is where the first record that begins
 * among them does, or equals `used`: a reader resumes there after damage. */
#pragma once

#include "repo/index.h"
#include "repo/stream.h"

#define BLOCK_MAGIC    "CoterStr"
#define STREAM_VERSION 1u
#define BLOCK_HEADER   40u
#define BLOCK_PAYLOAD  (STREAM_BLOCK - BLOCK_HEADER)
#define RECORD_HEADER  (1u + SHA256_SIZE + 4u + 4u)
#define RECORD_MAX     INDEX_MAX
