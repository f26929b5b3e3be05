/* history_format.h (private to store): the values in the history's tables. Pure.
 * docs/internals/format.md has the layouts. Each value begins with a CRC of the rest and of its
 * key. */
#pragma once

#include "history_labels.h"
#include "oplog/oplog.h"
#include "store/history.h"
#include "store/timeline.h"

#include <glib.h>

#define HISTORY_VALUE_MAX (16 * MIB)
#define HISTORY_STEPS_MAX 8192u /* of all saves of a path */
#define SAVE_STEPS_MAX    64u   /* a longer save keeps its first step and so many of its last */

struct history_meta {
        uint64_t serial; /* of the last batch that the tables hold */
        uint64_t next_id, count, bytes;
        uint64_t versions_max; /* that all paths comply with */
        struct history_span span;
        struct history_mark lost; /* see history_view_lost */
        bool has_segments;        /* see history_segments.h */
};

enum content_kind {
        CONTENT_NONE = 0,
        CONTENT_PLAIN = 1,  /* the bytes themselves */
        CONTENT_SPARSE = 2, /* a patch of nothing, for a content with holes */
        CONTENT_PATCH = 3,  /* a patch of the inode's next content */
};
/* Where an old content is: in extents, or else in its version's block. */
struct history_place {
        enum content_kind kind;
        enum content_form form;
        uint64_t raw_len, stored_len;
        uint32_t crc;                 /* of what the extents hold */
        struct oplog_extent *extents; /* malloc'ed */
        size_t n_extents;
        bool lost;    /* with kind 0: there was a content, but it was found damaged */
        bool borrows; /* with kind 0: see history_contents.h */
};
/* Whether its version has a row in history_contents. */
static inline bool history_place_is_indexed(const struct history_place *place) {
        return place->kind != CONTENT_NONE || place->lost || place->borrows;
}

struct history_ref {
        uint64_t id, bytes;
        bool continues; /* the save of the previous one */
};
/* The row of a path. */
struct history_entry {
        struct history_mark floor;
        bool deleted;  /* by its last version */
        bool was_bare; /* not encoded: the stored row has no versions */
        size_t n;
        struct history_ref refs[2 * HISTORY_STEPS_MAX]; /* oldest first; half is for new ones */
};

/* The first fills in the CRC, for which `e` begins with four bytes. The second checks and skips it.
 */
void history_value_seal(struct enc *e, uint32_t key_crc);
struct dec history_value_unseal(const void *p, size_t n, uint32_t key_crc);
/* If one flipped bit in the key or the value explains a wrong CRC, flips it back: true. */
bool history_value_correct(void *key, size_t key_len, uint8_t *value, size_t len);

/* Encoders fill an empty `e`. Decoders return -EBADMSG, or -ENOTSUP for a newer format. */
void history_meta_encode(const struct history_meta *m, struct enc *e);
errint_t history_meta_decode(const void *p, size_t n, struct history_meta *ret);
uint32_t history_meta_crc(const struct history_meta *m); /* that its row has */
/* `end` is the position up to which the timeline covers the history. */
void history_timeline_encode(struct position end, const struct timeline *t, struct enc *e);
errint_t history_timeline_decode(const void *p, size_t n, struct position *ret_end,
                                 struct timeline **ret);
void history_entry_encode(const char *path, const struct history_entry *x, struct enc *e);
errint_t history_entry_decode(const char *path, const void *p, size_t n, struct history_entry *ret);
/* The record of an encoded version. `place` has kind 0 if it has no content. Of a content in
 * extents, the record has only the kind. */
void history_record_encode(struct dec version, const struct history_place *place, struct enc *e);
errint_t history_record_decode(const void *p, size_t n, const uint8_t *inlined, size_t inlined_len,
                               struct history_version *ret, struct history_place *ret_place);

/* The record of a content in extents. */
void history_place_encode(const struct history_place *place, struct enc *e);
errint_t history_place_decode(const void *p, size_t n, struct history_place *ret);

/* Records with ascending ids. All zeros is an empty block. Its key is its last id. */
struct history_block {
        struct history_item {
                uint64_t id;
                size_t record_at, record_len, inlined_at, inlined_len;
                struct queue_key queue; /* with path_at: its label */
                size_t path_at;
                bool damaged; /* its inline content; only after history_block_salvage */
        } *items;
        size_t n, cap;
        struct enc records, contents, paths;
};
void history_block_done(struct history_block *b);
static inline uint64_t history_block_key(const struct history_block *b) {
        return b->items[b->n - 1].id;
}
void history_block_add(struct history_block *b, uint64_t id, const void *record, size_t record_len,
                       const void *inlined, size_t inlined_len);
void history_block_encode(const struct history_block *b, struct enc *e); /* it is not empty */
errint_t history_block_decode(uint64_t key, const void *p, size_t n, struct history_block *ret);
/* Of a block with a wrong CRC. -EBADMSG: it has no checks, or they or its records are damaged.
 * Its labels are left out. */
errint_t history_block_salvage(uint64_t key, const void *p, size_t n, struct history_block *ret);
/* history_record_decode for an item. The results point into the block. */
errint_t history_item_decode(const struct history_block *b, const struct history_item *x,
                             struct history_version *ret, struct history_place *ret_place);

/* Appends what the temporary file was before operation `seq`, which is of the replace's epoch. */
void history_temp_states_add(const struct history_version *replace, uint64_t seq,
                             const struct path_state *was, struct enc *temp_states);

/* The next of those, from a decoder of v->temp_states. */
struct path_state history_temp_states_next(const struct history_version *v, struct dec *d,
                                           struct position *ret_pos);

/* What turns `next` (NULL: nothing) back into `old`. False, with nothing encoded: cutting it off
 * is enough. */
bool history_patch_encode(const struct blob *old, const struct blob *next, struct enc *e);
errint_t history_patch_apply(const void *p, size_t n, struct blob *next, struct blob **ret);
