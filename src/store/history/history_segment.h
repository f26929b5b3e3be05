/* history_segment.h (private to history_segments.c): one segment, and what is known of it. */
#pragma once

#include "history_segments.h"

#define SEGMENT_NUMBER_MAX ((UINT32_C(1) << 4 * SEGMENT_DIGITS) - 1)
#define SEGMENT_KEY_SIZE   (SEGMENT_DIGITS + LIMIT_PATH + 1)

struct segment_row {
        const char *path; /* within `key` */
        const uint8_t *value;
        size_t len;
        size_t size;
        char key[] COUNTED_BY(size); /* and then the value */
};

struct segment {
        uint64_t *filter;    /* NULL: not read yet, or dropped for being too large */
        size_t filter_words; /* a power of two */
        size_t rows;         /* known once it has had a filter */
        uint32_t number;
        char *lowest, *highest; /* no path lies outside these; deletions do not move them */
        /* All its rows after `read_from`, up to the last of these: */
        GPtrArray *buffer; /* struct segment_row; NULL: none */
        char *read_from;
        bool buffer_has_last;
        /* For the merge: the next path, or unless `is_exact` one that is not above it. */
        char *bound;
        bool is_exact;
};

/* What a path sets in a filter. */
struct segment_probe {
        size_t words[2];
        uint64_t masks[2];
};
struct segment_probe segment_probe_of(const char *path);
static inline bool segment_may_have(const struct segment *s, const struct segment_probe *p) {
        const size_t last = s->filter_words - 1;

        return (s->filter[p->words[0] & last] & p->masks[0]) == p->masks[0] &&
               (s->filter[p->words[1] & last] & p->masks[1]) == p->masks[1];
}

struct segment *segment_new(uint32_t number, const char *first_path); /* it is not stored yet */
/* The stored one with the lowest number of at least that. -ENOENT: there is none. */
errint_t segment_load(struct home *h, uint32_t number, struct segment **ret);
void segment_free(void *segment);
/* Unless it has one. It gets room for `capacity` rows, or for the present ones if they are more. */
errint_t segment_load_filter(struct home *h, struct segment *s, size_t capacity);

/* With `ret` NULL, only whether it has the row. -ENOENT: it has not. */
errint_t segment_get(struct home *h, const struct segment *s, const char *path,
                     struct history_entry *ret);
/* These need the filter. */
errint_t segment_put(struct home *h, struct segment *s, const char *path,
                     const struct history_entry *x, bool is_new);
errint_t segment_delete(struct home *h, struct segment *s, const char *path);

/* Its first row above `after`, valid until the next call for this segment. -ENOENT: it has none. */
errint_t segment_next(struct home *h, struct segment *s, const char *after,
                      const struct segment_row **ret);
void segment_end_pass(struct segment *s); /* frees what that has read ahead, and the bound */
