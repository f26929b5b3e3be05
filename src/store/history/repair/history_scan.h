/* history_scan.h (private to store): reads all of the history's tables, however damaged they are,
 * and keeps what is sound. history_verify reports the result; history_rewrite.c stores it.
 *
 * Rows are read in the order in which they lie, from both ends of a table, so neither a damaged key
 * nor one damaged page hides the others. A single flipped bit in a row is corrected by the row's
 * CRC. Beyond that, damage costs:
 *
 *   in the meta row            the whole history, as nothing else says what it covers
 *   in the row of a path       the versions of that path
 *   in the records of a block  the versions in that block, which are compressed together
 *   in an inline content       that content; in a block without checks, the whole block
 *   in a block of extents      the contents that it names
 *   in a message               that message
 *   in history_contents        nothing: it is an index
 *   in history_usage           nothing: it is counted again
 *   in history_timeline        how old the versions are, and what is known about clocks
 *
 * Nothing may write to the database during a call: hold home_lock, or use a connection of your own
 * on files that do not change. No transaction may be open. */
#pragma once

#include "history/history_db.h"

/* There can be millions. Before GLib 2.76, a GTree node or a GArray for each would never be
 * returned to the system, nor would the memory between them. */
struct scanned_path {
        struct history_mark floor;
        bool deleted;
        struct history_ref *refs; /* by id */
        size_t n_refs;
};

struct scanned_version {
        uint64_t id, ino;
        struct history_mark at; /* of a lost one: that of the next sound one */
        const char *path;       /* NULL: no sound row names it */
        bool lost;              /* a path names it, but its record is damaged */
        bool indexed, in_extents, content_lost;
};

struct scanned_block {
        uint64_t key;
        size_t len;
        uint8_t value[] COUNTED_BY(len);
};

struct scanned_place {
        uint64_t id;
        struct history_place place;
};

struct history_scan {
        struct history_meta meta;
        bool has_meta;
        GHashTable *paths;  /* path -> struct scanned_path */
        GPtrArray *blocks;  /* struct scanned_block, by key */
        GArray *versions;   /* struct scanned_version, by id */
        GHashTable *places; /* id -> struct scanned_place */
        GTree *messages;    /* as history_messages_new makes it */
        uint64_t faults;    /* 0: the tables are sound */
};

struct history_scan_ops {
        void (*fault)(void *ctx, const char *line); /* may be NULL */
        void *ctx;
};

/* Damage is no error. -ENOENT: there are no tables. -ENOTSUP: they have a newer format. */
errint_t history_scan(struct home *home, const struct history_scan_ops *ops,
                      struct history_scan **ret);
/* In the order of their names, until `visit` returns TRUE. */
void history_scan_each_path(const struct history_scan *s, GTraverseFunc visit, void *ctx);
void history_scan_free(struct history_scan *s);
DEFINE_FREEP(history_scan_free, struct history_scan)
struct scanned_version *history_scan_find(const struct history_scan *s, uint64_t id); /* or NULL */

struct history_faults {
        uint64_t rows;     /* in the tables; store_repair_history_locked ends these */
        uint64_t contents; /* in the content file; they stay until they are pruned or forgotten */
};
/* Checks the rows, the index and every old content, and calls ops->fault once per fault. Writes
 * nothing. `pos` is the database's position; tables that end elsewhere are void and have no faults.
 * `content` may be NULL if that file is missing. What an earlier repair has recorded as lost is no
 * fault. Only naming the faults takes a scan's memory; without ops->fault, `rows` is at most 1. */
errint_t history_verify(struct home *home, struct content *content, struct position pos,
                        const struct history_scan_ops *ops, struct history_faults *ret);
/* -EBADMSG: the content in these extents is damaged or cannot be read. */
errint_t history_verify_place(struct content *content, const struct history_place *place);
