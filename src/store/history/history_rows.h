/* history_rows.h (private to store): versions by id. They are stored in compressed blocks, as
 * neighbors have most of their bytes in common. The caller holds home_lock. */
#pragma once

#include "history_author.h"
#include "history_cache.h"
#include "history_db.h"

/* The costs by which maintenance bounds its steps. */
#define EFFORT_ROW     UINT64_C(1)  /* reading a row */
#define EFFORT_LABEL   UINT64_C(8)  /* adding a label to a version */
#define EFFORT_REMOVAL UINT64_C(32) /* removing a version or a row */
#define EFFORT_BLOCK   UINT64_C(64) /* reading or writing a block */
#define EFFORT_STEP    (8192 * EFFORT_REMOVAL)

struct named_id {
        uint64_t id;
        const char *path;
};
/* Orders ids, and structs that begin with one. */
gint history_by_id(gconstpointer a, gconstpointer b);

/* One version. It owns what it points to; all zeros is an empty one. */
struct history_row {
        uint64_t id;
        struct history_version version;
        struct history_place place; /* kind 0: the version has no content of its own */
        const uint8_t *inlined;     /* the content, if it is not in extents */
        struct history_label label;
        size_t record_len;
        void *memory;
};
void history_row_done(struct history_row *row);
struct history_ref history_row_ref(const struct history_row *row);
struct history_queue history_row_usage(const struct history_row *row); /* for history_usage_add */

/* What thinning needs to know of every version of a path. */
struct history_outline {
        uint64_t id;
        int64_t ns;
        uint16_t what;
        bool existed, has_size;
        struct thin_author author;
};

/* Keeps the blocks that were read last, and changes that are not written yet. Begin with all zeros
 * but the first three fields. */
struct history_rows {
        struct home *home;
        struct history_usage *usage;  /* follows the changes; NULL for reading */
        struct history_cache *shared; /* for reading: the history's, one per table; else NULL */
        uint64_t effort;              /* so far */
        struct history_pending_table {
                struct history_cache cache;       /* unless they are shared */
                const struct history_block *read; /* the last one, in that cache */
                struct history_block added;
                GArray *deleted; /* ids */
        } tables[HISTORY_PLACES + 1];
        GArray *released;         /* ids; see history_rows_delete */
        GArray *rewritten;        /* ids; see history_rows_replace */
        GHashTable *replacements; /* by those ids */
        GArray *unindexed;        /* added versions that the index of contents still lacks */
        GArray *noted;            /* positions; see history_rows_note_position */
        struct history_outline *outlines; /* a cache by id, until the next flush */
        struct enc scratch;
};
void history_rows_done(struct history_rows *r);

/* -ENOENT: there is no such version. Changes are seen after history_rows_flush. */
errint_t history_rows_get(struct history_rows *r, uint64_t id, struct history_row *ret);
errint_t history_rows_next(struct history_rows *r, uint64_t after, struct history_row *ret);
/* Cheaper. The path is valid until the next call. */
errint_t history_rows_next_label(struct history_rows *r, uint64_t after, uint64_t *ret_id,
                                 struct history_label *ret);
errint_t history_rows_outline(struct history_rows *r, uint64_t id, struct history_outline *ret);
/* The newest version that the moment includes, by bisection below end_id. ret_id is 0 and `ret` is
 * untouched if there is none. */
errint_t history_rows_find_time(struct history_rows *r, uint64_t end_id,
                                const struct history_moment *m, uint64_t *ret_id,
                                struct history_mark *ret);

/* The same for a position. Its cost grows with the logarithm of the versions after that. */
errint_t history_rows_find_position(struct history_rows *r, uint64_t end_id, struct position pos,
                                    uint64_t *ret_id);

/* Zeros select everything. */
struct history_selection {
        const char *directory;  /* only its entries */
        history_entry_fn wants; /* only these paths; it gets the same context */
        uint64_t most;          /* with more rows and versions, the result is -E2BIG */
};
/* Calls `fn` for the selected versions, oldest first. */
typedef void (*history_row_fn)(void *ctx, const char *path, const struct history_row *row);
errint_t history_rows_each(struct history_rows *r, const struct history_selection *which,
                           history_row_fn fn, void *ctx);

struct history_new_row {
        uint64_t id, ino;
        struct dec version; /* encoded */
        struct history_label label;
        struct history_place place;
        const uint8_t *inlined;
};
/* Ids ascend. *ret_bytes is what the version takes, before the compression of its block. */
errint_t history_rows_add(struct history_rows *r, const struct history_new_row *row,
                          uint64_t *ret_bytes);
/* The version has left its entry. contents_flush removes it, unless its content is needed. */
void history_rows_delete(struct history_rows *r, uint64_t id);
/* That position may have no version any more; messages_prune will find out. */
void history_rows_note_position(struct history_rows *r, struct position pos);
/* These remove a version, or only its content, and append the extents to `freed`. */
errint_t history_rows_remove(struct history_rows *r, const struct history_row *row, GArray *freed);
errint_t history_rows_strip(struct history_rows *r, const struct history_row *row, GArray *freed);
/* Gives a row the version and place of `next`, once between flushes, and sets next->record_len. If
 * that place has extents, they are the row's own. */
errint_t history_rows_replace(struct history_rows *r, const struct history_row *row,
                              struct history_row *next, GArray *freed);
/* Stores row->label, likewise. The usage must not have counted the version yet. */
errint_t history_rows_set_label(struct history_rows *r, const struct history_row *row);
errint_t history_rows_flush(struct history_rows *r);
