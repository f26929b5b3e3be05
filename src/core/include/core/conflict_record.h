/* conflict_record.h: version 2 conflict records, each the final state of one path.
 *
 * A file holds all records of one save. Only its status bytes change afterwards.
 *
 *   header   "CoterieX" · u32 version (2) · u32 records · u64 offset of the index · u32 CRC
 *   status   one byte per record
 *   contents per record, for each run of data: varint offset · bytes data
 *   index    per record: bytes entry · u32 CRC of the entry
 *
 * docs/internals/format.md lists the fields of an entry. Pure, any thread. */
#pragma once

#include "core/discarded.h"

#define CONFLICT_HEADER_SIZE 28u
#define CONFLICT_CONTENT_MAX (LIMIT_FILE_SIZE_MAX + MIB) /* encoded */

/* Any two values differ in at least two bits. */
enum conflict_status {
        CONFLICT_OPEN = 'o',       /* waits for an administrator */
        CONFLICT_PRECAUTION = 'c', /* see discarded_item */
        CONFLICT_REPLACED = 'r',   /* what `conflicts apply` overwrote or removed */
        CONFLICT_SUPERSEDED = 'e', /* a later record has a newer state of the path */
        CONFLICT_DROPPED = 'x',
};

struct conflict_header {
        uint32_t records;
        uint64_t index_offset;
};

struct conflict_record {
        struct discarded_item item; /* attr.size is the size of the content */
        struct discarded_base base; /* the same for all records of a file, and part of its name */
        enum conflict_status status;
        struct timestamp saved; /* orders the records of one path */
        uint32_t tag;           /* the last part of the id */
        char *sources;   /* version 1 files that it stands for, separated by spaces, or NULL */
        bool incomplete; /* the state could not be determined: it cannot be applied */
        uint64_t content_offset, content_len;
        uint32_t content_crc;
};

void conflict_header_encode(const struct conflict_header *h, struct enc *e);
/* -EBADMSG; -ENOTSUP for another version. */
errint_t conflict_header_decode(const void *p, size_t n, struct conflict_header *ret);

/* The status byte of an open record also holds its certainty. An unknown byte means an open
 * estimate, so that damage neither hides a record nor has it applied. */
uint8_t conflict_status_encode(const struct conflict_record *r);
void conflict_status_decode(uint8_t byte, struct conflict_record *r); /* after its index entry */
const char *conflict_status_text(enum conflict_status status);

/* An index entry has neither the status nor the content. */
errint_t conflict_record_encode(const struct conflict_record *r, struct enc *e);
/* Free the result with conflict_record_done. After -EBADMSG, d is at the next entry unless it
 * has failed too. */
errint_t conflict_record_decode(struct dec *d, struct conflict_record *ret);
void conflict_record_done(struct conflict_record *r);

/* "@EPOCH.SEQUENCE@NANOSECONDS" for a file's name, or "" without a base. */
#define CONFLICT_BASE_TEXT 72u
const char *conflict_base_text(const struct discarded_base *base, char buf[CONFLICT_BASE_TEXT]);
struct discarded_base conflict_base_of_name(const char *name); /* zeros if it has none */

errint_t conflict_content_encode(const struct blob *content, struct enc *e);
errint_t conflict_content_decode(const void *p, size_t n, uint64_t size, struct blob **ret);

struct discarded_item conflict_item_copy(const struct discarded_item *x); /* shares the content */
/* Frees what the item owns and zeroes it. */
void conflict_item_done(struct discarded_item *item);
/* Compares type, mode, owner, xattrs and content; not paths, times or links. */
bool conflict_item_same(const struct discarded_item *a, const struct discarded_item *b);
