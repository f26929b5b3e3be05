/* history_usage.c: see history_usage.h. */
#include "history_usage.h"

#include "base/invariant.h"

#define USAGE_VERSION 1u
#define BLOCK_RATIO   4u /* about how much smaller records become in their compressed block */

void history_usage_done(struct history_usage *u) {
        g_clear_pointer(&u->queues, g_array_unref);
        for (size_t i = 0; i < USAGE_BUSY_PATHS; i++)
                free(u->busy[i].path);
        *u = (struct history_usage){0};
}

void history_usage_reset(struct history_usage *u, bool tables_are_empty) {
        history_usage_done(u);
        u->queues = g_array_new(FALSE, FALSE, sizeof(struct history_queue));
        if (tables_are_empty) {
                u->counted_to = USAGE_ALL_COUNTED;
        } else {
                u->counted_to = 1;
                u->sweep.active = u->sweep.counts = true;
        }
        history_usage_check(u);
}

/* --- queues */

static struct history_queue *queue_at(const struct history_usage *u, guint i) {
        return &g_array_index(u->queues, struct history_queue, i);
}

static bool is_before(struct queue_key a, struct queue_key b) {
        return a.uid < b.uid || (a.uid == b.uid && a.kind < b.kind);
}

void history_usage_check(const struct history_usage *u) {
        if (!invariants_are_checked)
                return;
        for (guint i = 0; i < u->queues->len; i++) {
                const struct queue_key key = queue_at(u, i)->key;
                INVARIANT(key.kind != QUEUE_NONE && key.kind <= QUEUE_PROMOTED);
                INVARIANT(i == 0 || is_before(queue_at(u, i - 1)->key, key));
        }
        INVARIANT(u->counted_to >= 1);
        INVARIANT(u->sweep.active || !u->sweep.counts);
        INVARIANT(u->sweep.merge_level <= MERGE_LEVEL_MAX);
        INVARIANT(strnlen(u->sweep.cursor, sizeof(u->sweep.cursor)) <= LIMIT_PATH);
        for (size_t i = 0; i < USAGE_BUSY_PATHS; i++)
                INVARIANT(u->busy[i].bytes == 0 || u->busy[i].path);
}

/* Where the queue is, or would be inserted. */
static guint index_of(const struct history_usage *u, struct queue_key key) {
        guint low = 0, high = u->queues->len;

        while (low < high) {
                const guint middle = low + (high - low) / 2;
                if (is_before(queue_at(u, middle)->key, key))
                        low = middle + 1;
                else
                        high = middle;
        }
        return low;
}

struct history_queue *history_usage_find(const struct history_usage *u, struct queue_key key) {
        const guint i = index_of(u, key);

        if (i == u->queues->len || !queue_key_equal(queue_at(u, i)->key, key))
                return NULL;
        return queue_at(u, i);
}

struct queue_key history_usage_queue_of(const struct history_usage *u, struct queue_key label,
                                        uint64_t id) {
        if (label.kind != QUEUE_SMALL)
                return label;
        const struct history_queue *promoted =
                history_usage_find(u, (struct queue_key){label.uid, QUEUE_PROMOTED});
        if (promoted && id <= promoted->newest)
                return promoted->key;
        return label;
}

void history_usage_add(struct history_usage *u, struct history_queue one) {
        INVARIANT(one.bytes > 0 && one.extent_bytes <= one.bytes);
        one.key = history_usage_queue_of(u, one.key, one.oldest);
        struct history_queue *q = history_usage_find(u, one.key);

        if (one.oldest >= u->counted_to || one.key.kind == QUEUE_NONE)
                return;
        if (!q) {
                g_array_insert_val(u->queues, index_of(u, one.key), one);
        } else {
                q->bytes += one.bytes;
                q->extent_bytes += one.extent_bytes;
                q->oldest = MIN_OF(q->oldest, one.oldest);
                q->newest = MAX_OF(q->newest, one.newest);
        }
        history_usage_check(u);
}

void history_usage_subtract(struct history_usage *u, struct history_queue one) {
        INVARIANT(one.bytes > 0 && one.extent_bytes <= one.bytes);
        one.key = history_usage_queue_of(u, one.key, one.oldest);
        struct history_queue *q = history_usage_find(u, one.key);

        if (one.oldest >= u->counted_to || !q)
                return;
        q->bytes -= MIN_OF(q->bytes, one.bytes);
        q->extent_bytes -= MIN_OF(q->extent_bytes, one.extent_bytes);
        if (q->bytes == 0)
                g_array_remove_index(u->queues, index_of(u, one.key));
        history_usage_check(u);
}

void history_usage_promote(struct history_usage *u, struct history_queue one) {
        INVARIANT(one.key.kind == QUEUE_SMALL);
        history_usage_subtract(u, one);
        one.key.kind = QUEUE_PROMOTED;
        one.newest = one.oldest;
        history_usage_add(u, one);
}

static uint64_t size_of(const struct history_queue *q, enum usage_measure by) {
        const uint64_t in_blocks = q->bytes - MIN_OF(q->bytes, q->extent_bytes);

        if (by == USAGE_BY_LIMIT)
                return q->bytes;
        return q->extent_bytes + (by == USAGE_BY_DISK ? in_blocks / BLOCK_RATIO : 0);
}

struct history_queue *history_usage_largest(const struct history_usage *u, enum usage_measure by) {
        struct history_queue *found = NULL;
        uint64_t most = 0;

        for (guint i = 0; i < u->queues->len;) {
                struct history_queue *largest = queue_at(u, i);
                uint64_t total = 0;
                for (; i < u->queues->len && queue_at(u, i)->key.uid == largest->key.uid; i++) {
                        total += size_of(queue_at(u, i), by);
                        if (size_of(queue_at(u, i), by) >= size_of(largest, by))
                                largest = queue_at(u, i);
                }
                if (total > most) {
                        most = total;
                        found = largest;
                }
        }
        return found;
}

void history_usage_note_busy(struct history_usage *u, const char *path, uint64_t bytes) {
        struct busy_path *smallest = u->busy;

        for (struct busy_path *b = u->busy; b < u->busy + USAGE_BUSY_PATHS; b++) {
                if (b->path && strcmp(b->path, path) == 0) {
                        b->bytes = bytes;
                        history_usage_check(u);
                        return;
                }
                if (b->bytes < smallest->bytes)
                        smallest = b;
        }
        if (bytes <= smallest->bytes)
                return;
        free(smallest->path);
        *smallest = (struct busy_path){xstrdup(path), bytes};
        history_usage_check(u);
}

/* --- the codec */

void history_usage_encode(const struct history_usage *u, uint32_t meta_crc, struct enc *e) {
        history_usage_check(u);
        enc_u32(e, 0);
        enc_u8(e, USAGE_VERSION);
        enc_u32(e, meta_crc);
        enc_varint(e, u->counted_to);
        enc_varint(e, u->bare_bytes);
        enc_varint(e, u->bare_floor.epoch);
        enc_varint(e, u->bare_floor.seq);
        enc_varint(e, u->sweep.active);
        enc_varint(e, u->sweep.counts);
        enc_varint(e, u->sweep.merge_level);
        enc_varint(e, u->sweep.versions_max);
        enc_varint(e, u->sweep.kept_bytes);
        enc_text(e, u->sweep.cursor);
        enc_varint(e, u->queues->len);
        for (guint i = 0; i < u->queues->len; i++) {
                const struct history_queue *q = queue_at(u, i);
                enc_varint(e, q->key.uid);
                enc_varint(e, q->key.kind);
                enc_varint(e, q->bytes);
                enc_varint(e, q->extent_bytes);
                enc_varint(e, q->oldest);
                enc_varint(e, q->newest);
        }
        for (const struct busy_path *b = u->busy; b < u->busy + USAGE_BUSY_PATHS; b++) {
                if (b->bytes == 0)
                        continue;
                enc_text(e, b->path);
                enc_varint(e, b->bytes);
        }
        history_value_seal(e, 0);
}

static void decode_sweep(struct dec *d, struct history_sweep *s) {
        s->active = dec_at_most(d, 1);
        s->counts = dec_at_most(d, s->active);
        s->merge_level = (unsigned)dec_at_most(d, MERGE_LEVEL_MAX);
        s->versions_max = dec_at_most(d, HISTORY_VERSIONS_MAX);
        s->kept_bytes = dec_varint(d);
        cleanup_free char *cursor = dec_text(d, LIMIT_PATH);
        (void)g_strlcpy(s->cursor, cursor, sizeof(s->cursor));
}

static void decode_queues(struct dec *d, GArray *queues) {
        struct queue_key previous = {0};

        for (uint64_t left = dec_varint(d); d->err == 0 && left > 0; left--) {
                struct history_queue q = {.key.uid = dec_varint32(d)};
                q.key.kind = (enum queue_kind)dec_at_most(d, QUEUE_PROMOTED);
                q.bytes = dec_at_most(d, INT64_MAX);
                q.extent_bytes = dec_at_most(d, INT64_MAX);
                q.oldest = dec_at_most(d, INT64_MAX);
                q.newest = dec_at_most(d, INT64_MAX);
                if (!is_before(previous, q.key) || q.key.kind == QUEUE_NONE || q.oldest == 0)
                        dec_fail(d);
                g_array_append_val(queues, q);
                previous = q.key;
        }
}

errint_t history_usage_decode(const void *p, size_t n, struct history_usage *u,
                              uint32_t *ret_meta_crc) {
        struct dec d = history_value_unseal(p, n, 0);

        history_usage_reset(u, false);
        if (dec_u8(&d) != USAGE_VERSION && d.err == 0)
                return -ENOTSUP;
        const uint32_t meta_crc = dec_u32(&d);
        u->counted_to = dec_at_most(&d, USAGE_ALL_COUNTED);
        u->bare_bytes = dec_varint(&d);
        u->bare_floor.epoch = dec_varint(&d);
        u->bare_floor.seq = dec_varint(&d);
        decode_sweep(&d, &u->sweep);
        decode_queues(&d, u->queues);
        for (size_t i = 0; i < USAGE_BUSY_PATHS && d.err == 0 && dec_left(&d) > 0; i++) {
                u->busy[i].path = dec_text(&d, LIMIT_PATH);
                u->busy[i].bytes = dec_varint(&d);
        }
        if (dec_finish(&d) < 0 || u->counted_to == 0) {
                history_usage_reset(u, false);
                return -EBADMSG;
        }
        history_usage_check(u);
        *ret_meta_crc = meta_crc;
        return 0;
}
