/* history_db.h (private to store): the history's tables in the database. The caller holds
 * home_lock, and has begun a transaction for whatever writes. */
#pragma once

#include "grant_starts.h"
#include "history_usage.h"
#include "home/home.h"

errint_t history_db_create(struct home *h);
errint_t history_db_copy(struct home *from, struct home *to); /* all tables, row by row */
errint_t history_db_drop(struct home *h); /* needs almost no room in the journal */
/* Instead, if pages are damaged: only the schema forgets the tables. SQLite would refuse to drop
 * them, or free the pages of the tree that a damaged pointer leads to. */
errint_t history_db_abandon(struct home *h);
errint_t history_db_erase(struct home *h); /* until the transaction ends, zero what it frees */

bool history_db_exists(struct home *h);
/* SQLite's check of the pages of a table, or with NULL of the whole database. */
errint_t history_db_check(struct home *h, const char *table);

/* A row as it is. Key and value are never NULL. */
struct history_raw_row {
        const void *key, *value;
        size_t key_len, len;
        uint64_t number, second_number; /* the same columns as integers */
        bool well_typed;
};
/* The rows in the order in which they lie, up to the first page that cannot be read. */
errint_t history_db_each(struct home *h, const char *table, bool backwards,
                         void (*fn)(void *ctx, const struct history_raw_row *row), void *ctx);

errint_t history_db_get_meta(struct home *h, struct history_meta *ret); /* -ENOENT: no tables */
errint_t history_db_put_meta(struct home *h, const struct history_meta *m);

/* The usage's table is optional. If it has no sound row for this meta row, `usage` is reset. */
bool history_db_has_usage(struct home *h);
errint_t history_db_get_usage(struct home *h, const struct history_meta *m,
                              struct history_usage *usage);
errint_t history_db_put_usage(struct home *h, const struct history_meta *m,
                              const struct history_usage *usage);

/* The timeline's table is optional. A flipped bit in its row is corrected. */
bool history_db_has_timeline(struct home *h);
errint_t history_db_get_timeline(struct home *h, struct position *ret_end, struct timeline **ret);
errint_t history_db_put_timeline(struct home *h, struct position end, const struct timeline *t);

/* The table history_floors is optional. Errors as grant_starts_decode; -ENOENT. */
errint_t history_db_get_grant_starts(struct home *h, struct position end,
                                     struct grant_starts **ret);
errint_t history_db_put_grant_starts(struct home *h, struct position end,
                                     const struct grant_starts *starts);

/* The rows of paths, wherever they lie (history_segments.h). -ENOENT: there is no such row. */
errint_t history_db_get_entry(struct home *h, const char *path, struct history_entry *ret);
/* The first path above `after`. ret_path may be `after`. */
errint_t history_db_next_entry(struct home *h, const char *after, char ret_path[LIMIT_PATH + 1],
                               struct history_entry *ret);
/* The same among the rows that are in no segment. */
errint_t history_db_next_unsegmented(struct home *h, const char *after,
                                     char ret_path[LIMIT_PATH + 1], struct history_entry *ret);
/* Calls `fn`, which must not write, for the rows above `cursor` while it returns true, and advances
 * the cursor. -ENOENT: it has seen the last row. */
typedef bool (*history_entry_fn)(void *ctx, const char *path, const struct history_entry *x);
errint_t history_db_each_entry(struct home *h, char cursor[LIMIT_PATH + 1],
                               struct history_entry *scratch, history_entry_fn fn, void *ctx);
/* After a path was not found. A search that a damaged key has misled ends beside that key, so this
 * checks the rows on both sides. */
errint_t history_db_check_absent(struct home *h, const char *path, struct history_entry *scratch);
/* `into_segment` is for a new row, and needs segments_expect before it. */
errint_t history_db_put_entry(struct home *h, const char *path, const struct history_entry *x,
                              bool into_segment);
errint_t history_db_delete_entry(struct home *h, const char *path);

/* The tables of blocks: the versions, and the places of their contents in extents. */
enum history_table { HISTORY_VERSIONS, HISTORY_PLACES };
/* The block with the lowest key of at least `id`. */
errint_t history_db_next_block(struct home *h, enum history_table table, uint64_t id,
                               struct history_block *ret);
errint_t history_db_put_block(struct home *h, enum history_table table,
                              const struct history_block *block);
errint_t history_db_delete_block(struct home *h, enum history_table table, uint64_t key);
/* Appends all extents that the places name, as struct oplog_extent. */
errint_t history_db_extents(struct home *h, GArray *extents);

/* The next version above `id`, or the last below it, in the index of that inode. */
errint_t history_db_previous_content(struct home *h, uint64_t ino, uint64_t id, uint64_t *ret_id);
errint_t history_db_next_content(struct home *h, uint64_t ino, uint64_t id, uint64_t *ret_id);
errint_t history_db_put_content(struct home *h, uint64_t ino, uint64_t id);
errint_t history_db_delete_content(struct home *h, uint64_t ino, uint64_t id);
