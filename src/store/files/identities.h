/* identities.h (private to store): which files were the database and the log when the log's header
 * was last written (see disk_identity). It follows the pairing there. Pure.
 *
 *   u8 version (1), u64 database, u64 log, u32 CRC-32C */
#pragma once

#include "base/base.h"

#define IDENTITIES_SIZE 21u

/* Zeros: unknown, which is stored as zeros. */
struct identities {
        uint64_t database, log;
};
void identities_encode(const struct identities *files, uint8_t out[IDENTITIES_SIZE]);
/* Zeros for anything but a sound record. */
struct identities identities_decode(const uint8_t in[IDENTITIES_SIZE]);
