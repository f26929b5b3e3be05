/* lineage.c: see core/lineage.h. */
#include "core/lineage.h"

#include "core/op_traits.h"

#include <stdio.h>
#include <string.h>

#define LINEAGE_VERSION 1u
#define SECONDS_MAX     (INT64_C(1) << 33)

void change_id_encode(const struct change_id *id, struct enc *e) {
        enc_varint(e, id->epoch);
        enc_varint(e, id->seq);
        enc_u64(e, id->incarnation);
        enc_varint(e, id->number);
}

struct change_id change_id_decode(struct dec *d) {
        struct change_id id = {.epoch = dec_varint(d)};
        id.seq = dec_varint(d);
        id.incarnation = dec_u64(d);
        id.number = dec_varint(d);
        return id;
}

void lineage_done(struct lineage *l) {
        free(l->marks);
        touches_done(&l->touches);
        *l = (struct lineage){0};
}

uint64_t lineage_time_ns(struct timestamp t) {
        return t.sec < 0 ? 0 : (uint64_t)MIN_OF(t.sec, SECONDS_MAX) * 1000000000u + t.nsec;
}

uint64_t lineage_unstamped(const struct op *op) {
        bool unstamped = op->kind == OP_WRITE && (op->write.flags & WRITE_NO_MTIME);
        return unstamped ? UINT64_C(1) << (op->write.ino % 64) : 0;
}

struct change_id lineage_head(const struct lineage *l) {
        return l->n > 0 ? l->marks[l->n - 1].last : (struct change_id){0};
}

const struct lineage_mark *lineage_find(const struct lineage *l, const struct change_id *id) {
        for (size_t i = l->n; i > 0 && l->marks[i - 1].last.epoch >= id->epoch; i--) {
                const struct lineage_mark *m = &l->marks[i - 1];
                if (m->last.epoch == id->epoch && m->last.incarnation == id->incarnation)
                        return m;
        }
        return NULL;
}

enum lineage_answer lineage_lookup(const struct lineage *l, const struct change_id *id) {
        if (id->seq == 0)
                return LINEAGE_HAS;
        const struct lineage_mark *m = lineage_find(l, id);
        if (!m)
                return id->seq <= l->base_seq && id->epoch <= l->base_epoch ? LINEAGE_UNKNOWN
                                                                            : LINEAGE_LACKS;
        /* The same request at another position may have had another effect. */
        bool same = m->last.number == id->number && m->last.seq == id->seq;
        bool later = m->last.number > id->number && m->last.seq > id->seq;
        return same || later ? LINEAGE_HAS : LINEAGE_LACKS;
}

/* Makes the last slot free, by removing `old` or else by growing. */
static void free_last_slot(struct lineage *l, const struct lineage_mark *old) {
        if (!old && l->n < LINEAGE_MARKS_MAX) {
                l->marks = xrealloc(l->marks, ++l->n * sizeof(*l->marks));
                return;
        }
        if (!old) {
                l->base_epoch = l->marks[0].last.epoch;
                l->base_seq = l->marks[0].last.seq;
                l->base_history = (struct hash128){0};
        }
        size_t at = old ? (size_t)(old - l->marks) : 0;
        memmove(&l->marks[at], &l->marks[at + 1], (l->n - at - 1) * sizeof(*l->marks));
}

static uint64_t first_ino_of_epoch(const struct lineage *l, uint64_t epoch, const struct op *op,
                                   const struct change_set *changes, uint64_t next_ino) {
        if (l->n > 0 && lineage_head(l).epoch == epoch)
                return l->marks[l->n - 1].first_ino;
        for (size_t i = 0; i < changes->n && op_kind_has(op->kind, OP_ALLOCATES_INO); i++)
                next_ino -= changes->items[i].kind == CHANGE_INODE_NEW;
        return next_ino;
}

void lineage_record(struct lineage *l, uint64_t epoch, uint64_t seq, const struct op *op,
                    const struct change_set *changes, uint64_t next_ino) {
        if (changes->n == 0 || op->kind == OP_LOG)
                return;
        const struct op_origin *o = &op->origin;
        struct change_id id = {epoch, seq, o->incarnation, o->incarnation ? o->number : seq};
        const struct lineage_mark *old = lineage_find(l, &id);
        uint64_t time = lineage_time_ns(op->time);
        struct lineage_mark m = old ? *old : (struct lineage_mark){.earliest_ns = time};

        if (old && time <= m.latest_ns)
                m.clock_step_back_ns = MAX_OF(m.clock_step_back_ns, m.latest_ns + 1 - time);
        m.last = id;
        m.node = o->node;
        m.next_ino = next_ino;
        m.earliest_ns = MIN_OF(m.earliest_ns, time);
        m.latest_ns = MAX_OF(m.latest_ns, time);
        m.unstamped |= lineage_unstamped(op);
        m.first_ino = first_ino_of_epoch(l, epoch, op, changes, next_ino);
        touches_record(&l->touches, seq, op, changes, m.first_ino);
        free_last_slot(l, old);
        l->marks[l->n - 1] = m;
}

/* Marks have a fixed size, so that a checkpoint rewrites only the pages of those that changed. */
static void mark_encode(const struct lineage_mark *m, struct enc *e) {
        const uint64_t values[] = {
                m->last.epoch,  m->last.seq,  m->last.incarnation,   m->last.number, m->next_ino,
                m->earliest_ns, m->latest_ns, m->clock_step_back_ns, m->unstamped,   m->first_ino};
        for (size_t i = 0; i < ARRAY_LEN(values); i++)
                enc_u64(e, values[i]);
        enc_u32(e, m->node);
}

static void mark_decode(struct dec *d, struct lineage_mark *m) {
        uint64_t *const values[] = {&m->last.epoch,  &m->last.seq,           &m->last.incarnation,
                                    &m->last.number, &m->next_ino,           &m->earliest_ns,
                                    &m->latest_ns,   &m->clock_step_back_ns, &m->unstamped,
                                    &m->first_ino};
        for (size_t i = 0; i < ARRAY_LEN(values); i++)
                *values[i] = dec_u64(d);
        m->node = dec_u32(d);
}

static void mark_decode_brief(struct dec *d, struct lineage_mark *m) {
        m->last = change_id_decode(d);
}

static void marks_decode(struct dec *d, size_t max,
                         void (*decode)(struct dec *d, struct lineage_mark *m), struct lineage *l) {
        l->base_epoch = dec_varint(d);
        l->base_seq = dec_varint(d);
        uint64_t n = dec_varint(d);
        struct change_id before = {.epoch = l->base_epoch, .seq = l->base_seq};

        if (n > max)
                dec_fail(d);
        if (d->err || n == 0)
                return;
        l->marks = xcalloc(n, sizeof(*l->marks));
        for (; l->n < n && !d->err; l->n++) {
                struct lineage_mark *m = &l->marks[l->n];
                decode(d, m);
                if (m->last.seq <= before.seq || m->last.epoch < before.epoch)
                        dec_fail(d);
                before = m->last;
        }
}

void lineage_encode(const struct lineage *l, struct hash128 history, struct enc *e) {
        enc_u8(e, LINEAGE_VERSION);
        enc_varint(e, l->base_epoch);
        enc_varint(e, l->base_seq);
        enc_varint(e, l->n);
        for (size_t i = 0; i < l->n; i++)
                mark_encode(&l->marks[i], e);
        touches_encode(&l->touches, e);
        enc_hash128(e, l->base_history);
        enc_hash128(e, history);
}

errint_t lineage_decode(const void *p, size_t n, struct hash128 history, struct lineage *ret) {
        CLEANUP(lineage_done) struct lineage l = {0};
        struct dec d;

        dec_init(&d, p, n);
        if (dec_u8(&d) != LINEAGE_VERSION)
                return -EBADMSG;
        marks_decode(&d, LINEAGE_MARKS_MAX, mark_decode, &l);
        touches_decode(&d, &l.touches);
        l.base_history = dec_hash128(&d);
        struct hash128 described = dec_hash128(&d);
        if (dec_finish(&d) < 0)
                return -EBADMSG;
        if (!hash128_equal(described, history))
                return -ESTALE;
        *ret = l;
        l = (struct lineage){0};
        return 0;
}

void lineage_encode_brief(const struct lineage *l, struct enc *e) {
        size_t first = l->n - MIN_OF(l->n, (size_t)LINEAGE_BRIEF_MARKS);

        enc_varint(e, first > 0 ? l->marks[first - 1].last.epoch : l->base_epoch);
        enc_varint(e, first > 0 ? l->marks[first - 1].last.seq : l->base_seq);
        enc_varint(e, l->n - first);
        for (size_t i = first; i < l->n; i++)
                change_id_encode(&l->marks[i].last, e);
}

errint_t lineage_decode_brief(struct dec *d, struct lineage *ret) {
        struct lineage l = {0};

        marks_decode(d, LINEAGE_BRIEF_MARKS, mark_decode_brief, &l);
        if (d->err)
                lineage_done(&l);
        else
                *ret = l;
        return d->err;
}
