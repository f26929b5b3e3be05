/* home.h (private to store): the SQLite home: one connection, exclusive, through a VFS over disk.h. Tables for inodes, entries, small
 * contents, edits, the extent map, settings, the cluster log, sessions and one row of meta; the schema stands in home_schema.c and docs/internals/format.md. Opened
 * with pragmas that are read back. Every row carries a CRC-32C over all that it says, its key included; meta keeps the tree's digest.
 *
 * Threads: one at a time (store_sqlite.c holds a lock around all of it). */
#pragma once

#include "content/content.h"

#define HOME_APPLICATION_ID 0x436f5465 /* "CoTe" */
/* A new number must differ from all earlier ones in two bits, or older versions take it for damage (store_salvage.c). */
#define HOME_SCHEMA_OF(feature_level) ((feature_level) < 4u ? (feature_level) + 1u : (1u << (feature_level)) / 2u)
#define HOME_SCHEMA HOME_SCHEMA_OF(FEATURE_LEVEL_FIRST) /* what older databases are migrated to */
#define HOME_SCHEMA_MAX HOME_SCHEMA_OF(FEATURE_LEVEL_NEWEST)
#define HOME_PAGE_SIZE 2048u /* docs/internals/decisions/0001-home-journal-and-page-size.md */

/* A content as the home keeps it: a base piece that replaces everything, then edits in order. */
struct piece {
        uint64_t seq; /* of the operation that brought it: order of edits */
        bool base;
        /* Of an edit: what of the payload goes where (home_edit_encode); a base may have one too: it is laid over nothing then. */
        const void *edit;
        size_t edit_len;
        enum content_form form;
        uint64_t raw_len;
        const void *inline_data; /* stored form; NULL when in the content file */
        size_t stored_len;
        uint32_t crc; /* of the stored form */
        const struct oplog_extent *extents;
        size_t n_extents;
};
/* How an edit is written down: `keep`, `size` and the extents as for blob_edit, offsets resolved (no appends). */
errint_t home_edit_encode(uint64_t keep, uint64_t size, const struct extent *extents, size_t n, struct enc *e);
/* *ret_extents is malloc'ed. -EBADMSG: not such an edit, or beyond a limit; sums and overlaps are checked by blob_edit. -ENOMEM. */
errint_t home_edit_decode(const void *p, size_t len, uint64_t *ret_keep, uint64_t *ret_size, struct extent **ret_extents, size_t *ret_n);

struct home_meta {
        struct position pos;
        struct hash128 history, digest; /* digest: tree_digest at pos */
        uint64_t next_ino, promised, adopted;
        uint8_t cluster_id[CLUSTER_ID_SIZE];
        uint8_t database_id[16]; /* random; the log and content file of this database carry it */
        char boot_id[40];
        bool clean;    /* log empty, stopped properly: the log is not needed */
        unsigned half; /* where replay begins */
        uint64_t salt[2];
        uint64_t log_size;
        uint64_t content_size;
        struct pairing pairing; /* in an optional column, with its own checksum */
};

struct home;
/* Creates schema and first meta row when the file is new or empty: fresh meta is what *ret_meta said before the call then. Errors have
 * one line in ret_reason. A database that is damaged (home_damage) opens all the same, frozen: it reads, and what is written stays in
 * memory. With config->may_wait, a sound one is frozen as well, until home_reopen, and a new one is refused with -ENOSPC. */
errint_t home_open(const struct store_config *config, struct home **ret, struct home_meta *ret_meta, bool *ret_fresh, char *ret_reason, size_t reason_size);
void home_close(struct home *h);
const char *home_damage(const struct home *h); /* NULL: none known so far */

/* --- loading: tree, settings and sessions into *state (tree and sessions are new; position and history are meta's). Damage is no
 * error: each fault is told once, and the state is what could be saved, which a writer must not go on from. */
struct content_sharing { /* may exchange a content that was read for an equal one, to save memory */
        void (*fn)(void *ctx, uint64_t ino, struct blob **content);
        void *ctx;
};
struct home_load_ops {
        void (*fault)(void *ctx, const char *line); /* may be NULL */
        void (*piece)(void *ctx, uint64_t ino, const struct piece *p); /* each one with extents, and each edit; may be NULL */
        void (*spared)(void *ctx, uint64_t ino); /* a piece was damaged in the content file, and its spare was used; NULL: it is a fault */
        void *ctx;
        const struct store_progress *progress; /* may be NULL */
        struct content_sharing share;          /* fn may be NULL */
};
struct home_loaded {
        uint64_t faults, inodes, entries, content_bytes;
        uint64_t *bad; /* malloc'ed, ascending: inodes whose content could not be read; they have blob_damaged */
        size_t n_bad;
};
errint_t home_load(struct home *h, const struct home_meta *meta, struct content *content, const struct home_load_ops *ops, uint64_t hash_seed, struct state *state, struct home_loaded *ret);
errint_t home_has_extents(struct home *h, bool *ret);
/* SQLite's own check. progress: may be NULL. */
errint_t home_integrity(struct home *h, void (*fault)(void *ctx, const char *line), void *ctx, const struct store_progress *progress, uint64_t *ret_faults);
/* The same for the free pages and for each table that is not the history's. */
errint_t home_integrity_of_tree(struct home *h, void (*fault)(void *ctx, const char *line), void *ctx);

/* --- one checkpoint = one transaction: begin, puts and deletes, commit. commit returns only when the home is flushed. Any error: the
 * transaction is rolled back and the home is as before, or, after a failed commit, as before or as after: home_reopen tells.
 * All puts and deletes may be repeated, also over a home that has them already. */
errint_t home_begin(struct home *h);
/* Before home_begin: in that transaction, SQLite may write changed pages early instead of keeping all of them in memory. */
void home_allow_spill(struct home *h);
/* After home_begin: if another program is reading the database when this transaction would first change the file, it may fail with -EBUSY
 * (files/readers.h). */
void home_yield_to_readers(struct home *h);
bool home_is_being_read(struct home *h);
uint64_t home_identity(struct home *h); /* see disk_identity */
uint64_t home_content_check(const struct blob *content); /* what the inode's row says of its content: 0 for none */
errint_t home_put_inode(struct home *h, const struct tree_inode_state *inode, uint64_t content_check);
errint_t home_put_xattrs(struct home *h, uint64_t ino, const uint8_t *xattrs, size_t len); /* len 0: none */
errint_t home_delete_inode(struct home *h, uint64_t ino); /* with its xattrs and content */
errint_t home_put_entry(struct home *h, uint64_t parent, const char *name, size_t len, uint64_t ino, uint64_t cookie);
errint_t home_delete_entry(struct home *h, uint64_t parent, const char *name, size_t len);
errint_t home_put_piece(struct home *h, uint64_t ino, const struct piece *p); /* base: drops all pieces before it */
errint_t home_delete_content(struct home *h, uint64_t ino);                   /* the file is empty now */
/* change: setting_change_encode; len 0: nobody is known to have set it. NULL text: default, and nobody. */
errint_t home_put_setting(struct home *h, const char *name, const char *text, const void *change, size_t change_len);
/* The log as clusterlog_encode gives; its entries up to `have` are in the home already, if they were not removed since. */
errint_t home_put_log(struct home *h, const void *p, size_t n, uint64_t have);
errint_t home_put_sessions(struct home *h, const void *p, size_t n);
errint_t home_put_lineage(struct home *h, const void *p, size_t n);
/* Sets the schema version, which keeps out programs that do not know the level. */
errint_t home_put_level(struct home *h, unsigned feature_level, bool may_lower);
errint_t home_clear(struct home *h); /* everything but meta, for store replace */
errint_t home_commit(struct home *h, const struct home_meta *meta);
void home_rollback(struct home *h);
/* After a failed transaction: a new connection, which rolls back what the old one left. ret_meta: what the home says now. */
errint_t home_reopen(struct home *h, struct home_meta *ret_meta);

/* --- space */
uint64_t home_take_growth(struct home *h);  /* by which a transaction that failed had to grow the file; 0: it did not get so far */
uint64_t home_used_bytes(struct home *h);   /* in pages that are in use, with those of an open transaction; 0 if unknown */
uint64_t home_unused_bytes(struct home *h); /* in free pages; 0 if unknown. This and the next need a connection without a failure */
/* Returns the journal's space to the filesystem, and free pages if there are many and there is room to do so. It does nothing unless that
 * raises the free space to `wanted_free`. After an error, call home_reopen. */
errint_t home_shrink(struct home *h, uint64_t wanted_free);
errint_t home_vacuum(struct home *h); /* copies the tables to new pages, if the disk has room. After an error, call home_reopen */

char *home_path_with(const char *path, const char *suffix); /* of a file beside the database; the caller frees it */
