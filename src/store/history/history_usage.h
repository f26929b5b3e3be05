/* history_usage.h (private to store): what takes the history's space, and how far maintenance has
 * come. Pure.
 *
 * Each transaction reads this record and writes it back, so pruning never has to add up the tables.
 * All of it can be derived from them. The stored record names the meta row that it belongs to. If
 * that row is another, because an older release has written it, or if the record is damaged,
 * maintenance counts the tables again. docs/internals/format.md has the layout.
 *
 * Invariants. They hold after a reset, after each change, and whatever bytes were decoded:
 * 1. The queues are sorted by user and kind, no key occurs twice, and no kind is QUEUE_NONE.
 * 2. `counted_to` is at least 1, so a survey can continue after the id before it.
 * 3. A sweep that counts is active. Otherwise nothing would finish the count.
 * 4. The sweep's `merge_level` is at most MERGE_LEVEL_MAX, and its cursor is a string.
 * 5. A slot of `busy` that has bytes has a path.
 *
 * That the sums equal a count of the tables is no invariant. They are partial while the tables are
 * counted again, and damage can take rows that they include. So subtractions stop at zero. */
#pragma once

#include "history_format.h"

#define USAGE_ALL_COUNTED ((uint64_t)INT64_MAX)
#define USAGE_BUSY_PATHS  16u
#define MERGE_LEVEL_MAX   6u

struct history_queue {
        struct queue_key key;
        uint64_t bytes;
        uint64_t extent_bytes; /* the part that is in the content file */
        uint64_t oldest;       /* none of its versions has a lower id */
        uint64_t newest;       /* of a queue of promoted versions: none has a higher id; else 0 */
};

struct busy_path {
        char *path;     /* NULL: a free slot */
        uint64_t bytes; /* about what its versions took when it was last seen */
};

/* A pass over all paths; see history_sweep.c. */
struct history_sweep {
        bool active;
        bool counts;           /* the bare rows after the cursor are not counted yet */
        unsigned merge_level;  /* see history_merge.c */
        uint64_t versions_max; /* that the paths up to the cursor comply with */
        uint64_t kept_bytes;   /* of the bare rows that it has passed and left */
        char cursor[LIMIT_PATH + 1];
};

struct history_usage {
        GArray *queues; /* struct history_queue, by user and kind; one that loses its last byte goes
                         */
        uint64_t counted_to; /* the queues have the versions with lower ids */
        /* A *bare* row is that of a path which has lost all its versions. */
        uint64_t bare_bytes;
        struct position bare_floor;              /* no bare row has a later floor */
        struct busy_path busy[USAGE_BUSY_PATHS]; /* the largest paths with several versions */
        struct history_sweep sweep;
};

/* Both accept zeros, and a record that is in use. */
void history_usage_reset(struct history_usage *u, bool tables_are_empty);
void history_usage_done(struct history_usage *u);
/* Checks the invariants (base/invariant.h). The functions below do so; call it after changing the
 * fields directly. */
void history_usage_check(const struct history_usage *u);

/* The queue of the version with that label and id. Small versions are promoted in the order of
 * their ids, so one number tells which of them are, and no label has to be written again. */
struct queue_key history_usage_queue_of(const struct history_usage *u, struct queue_key label,
                                        uint64_t id);

/* `one` describes a single version, and has its id in `oldest`. It takes at least one byte. */
void history_usage_add(struct history_usage *u, struct history_queue one);
void history_usage_subtract(struct history_usage *u, struct history_queue one);
void history_usage_promote(struct history_usage *u,
                           struct history_queue one); /* the oldest small */
/* NULL: it is empty. The results are valid until the next change. */
struct history_queue *history_usage_find(const struct history_usage *u, struct queue_key key);
/* The largest queue of the user who holds the most. */
enum usage_measure { USAGE_BY_LIMIT, USAGE_BY_DISK, USAGE_BY_CONTENT_FILE };
struct history_queue *history_usage_largest(const struct history_usage *u, enum usage_measure by);

void history_usage_note_busy(struct history_usage *u, const char *path, uint64_t bytes);

/* `meta_crc` is from history_meta_crc. */
void history_usage_encode(const struct history_usage *u, uint32_t meta_crc, struct enc *e);
/* -EBADMSG, or -ENOTSUP for a newer format. After those, `u` is reset as for unknown tables. */
errint_t history_usage_decode(const void *p, size_t n, struct history_usage *u,
                              uint32_t *ret_meta_crc);
