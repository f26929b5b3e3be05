/* history_labels.h (private to store): the path and the queue of each stored version. Pure.
 *
 * The row of a path lists its versions. A label leads the other way, so that pruning can start from
 * the oldest version without searching all paths. Labels lie in the block of their versions, at a
 * place that releases before 0.8.0 skip. Those drop the labels of a block that they write, and
 * history_survey.h adds them again. docs/internals/format.md has the layout. */
#pragma once

#include "base/codec.h"

/* Each user has one queue of each kind; see history_space.c. The numbers are stored. */
enum queue_kind {
        QUEUE_NONE = 0, /* the version has no label */
        QUEUE_SMALL = 1,
        QUEUE_MEDIUM = 2,
        QUEUE_LARGE = 3,
        QUEUE_PROMOTED = 4, /* its versions keep the label "small"; see history_usage_queue_of */
};

struct queue_key {
        uint32_t uid;
        enum queue_kind kind;
};

static inline bool queue_key_equal(struct queue_key a, struct queue_key b) {
        return a.uid == b.uid && a.kind == b.kind;
}

struct history_label {
        struct queue_key queue;
        /* A held content (history_contents.h) has its former path, or an empty one. */
        const char *path;
};

struct history_version;
/* By the author, and by the stored size of the old content and extended attributes. */
struct queue_key queue_key_of(const struct history_version *v, uint64_t content_bytes);

struct history_block;
struct history_item;
/* The path points into the block. */
struct history_label history_item_label(const struct history_block *b,
                                        const struct history_item *x);
void history_item_set_label(struct history_block *b, struct history_item *x,
                            struct history_label label);

/* Appends nothing if no item has a label. */
void history_labels_encode(const struct history_block *b, struct enc *e);
/* Labels of a newer format are skipped. */
errint_t history_labels_decode(const void *p, size_t n, struct history_block *b);
