/* crash_table.h: what the next daemon must know to serve a mount after this one has crashed.
 *
 * The table is a memory file that the daemon maps and the guardian keeps open. Modules add a record
 * before the kernel learns of something, and remove it after the kernel has let go. The daemon can
 * die between any two instructions, so a record becomes visible by a single store. After a crash
 * the table may thus list too much, but never too little.
 *
 *   "CoterieC" · u32 version · u32 incomplete · records, up to one of size 0 or the end
 *   record: u8 kind · u8 words · u16 text length · u32 size · u64 words · text · padding to 8
 *
 * docs/internals/format.md has the words of each kind. A reader skips kinds that it does not know,
 * and reads missing words as 0.
 *
 * Any thread; the lock is a leaf. The writing functions accept NULL for the table and the record,
 * and do nothing then. */
#pragma once

#include "base/base.h"

#define CRASH_TABLE_VERSION 1u
#define CRASH_WORDS_MAX     8u

enum crash_kind {
        CRASH_FREE = 0,
        CRASH_DAEMON = 1,       /* the tree and the options that are tied to the mount */
        CRASH_MOUNT = 2,        /* the connection */
        CRASH_INODE = 3,        /* the kernel knows it */
        CRASH_NAME = 4,         /* the kernel may have cached it */
        CRASH_PENDING_NAME = 5, /* an unanswered request changes it */
        CRASH_WORKER = 6,       /* the header of the last request that a worker has read */
        CRASH_REQUEST = 7,      /* an unanswered request that no worker may have any more */
        CRASH_POLL = 8,         /* somebody waits in poll(2) */
        CRASH_HERALD = 9,       /* a process whose calls must not be carried out */
        CRASH_HANDLE = 10,      /* an open file or directory */
        CRASH_GONE_RANGE = 11,  /* inode numbers that may have been used twice */
        CRASH_GONE_INODE = 12,  /* the kernel knows another inode by this number */
        CRASH_QUEUED = 13,      /* in the guardian's own table: a request for the next daemon */
        CRASH_WATERMARK = 14,   /* how far a standalone daemon has written its log */
        CRASH_INCOMPLETE = 15,  /* a file that is written from its start, or has lost a write */
        CRASH_BOOT = 16,        /* in a table in the run directory: the boot that it is of */
        CRASH_OPTION = 17,      /* changed with `coterie set` */
        CRASH_UNREPORTED = 18,  /* a barrier has to report a change that was answered and lost */
};

struct crash_item {
        uint64_t words[CRASH_WORDS_MAX];
        const void *text;
        size_t len;
};

/* --- writing */

struct crash_table;
struct crash_record;

errint_t crash_table_new(struct crash_table **ret);
errint_t crash_table_create(const char *path, struct crash_table **ret); /* in a new file */
void crash_table_free(struct crash_table *t);                            /* with all its records */
int crash_table_fd(const struct crash_table *t);

/* Stores the first n_words of the item. Returns NULL if the table cannot grow; it is then marked as
 * incomplete, and no daemon takes the mount over. */
struct crash_record *crash_add(struct crash_table *t, enum crash_kind kind, size_t n_words,
                               const struct crash_item *item);
void crash_remove(struct crash_table *t, struct crash_record *r);
/* Earlier stores of this thread are visible first. The record's owner serializes the calls. */
void crash_set(struct crash_record *r, size_t word, uint64_t value);
void *crash_text(struct crash_record *r); /* aligned to 8; r is not NULL */

/* --- reading */

struct crash_view {
        const uint8_t *bytes;
        size_t size;
        bool mapped;
        bool incomplete;
};

/* Points into the bytes. -EPROTONOSUPPORT: another version; -EBADMSG. */
errint_t crash_view_parse(const void *p, size_t n, struct crash_view *ret);
errint_t crash_view_open(int fd, struct crash_view *ret);
void crash_view_done(struct crash_view *v);
/* The next record of this kind. *cursor starts at 0. */
bool crash_next(const struct crash_view *v, enum crash_kind kind, size_t *cursor,
                struct crash_item *ret);
