/* oplog_replay.c: reading records back: a whole half at start, one record later. Nothing read is trusted before its CRC fits. */
#include "oplog_private.h"

#include <stdio.h>
#include <string.h>

#define WINDOW (2 * MIB)

static_assert(WINDOW >= 2 * OPLOG_RECORD_MAX, "a window holds a record wherever it begins");

/* A half seen through a window. */
struct view {
        struct oplog *l;
        unsigned half;
        uint8_t *data;
        uint64_t at; /* offset in the half of data[0] */
        size_t len, cap;
        uint64_t readable; /* in the half, up to here; `error` is what reading on gives */
        errint_t error;
        bool fixed; /* all there is: nothing is loaded */
        uint64_t behind_batch; /* the page at this offset may have been skipped */
};

static errint_t load(struct view *v, uint64_t at, size_t n) {
        size_t got = 0;
        errint_t r = disk_pread(v->l->reader, v->data + (at - v->at), n, oplog_half_at(v->l, v->half) + at, &got);
        if (r == 0)
                v->len = at - v->at + got;
        return r;
}

/* The window from `at` on. Where the medium fails in it, what comes before that place: a half ends in what earlier lives have left, which
 * nobody has to read. */
static errint_t load_window(struct view *v, uint64_t at) {
        uint64_t end = at + MIN_OF(v->cap, v->readable - at);
        v->at = at;
        v->len = 0;
        if (load(v, at, end - at) == 0)
                return 0;
        for (uint64_t next; v->error == 0 && at < end && at == v->at + v->len; at = next) {
                next = MIN_OF(end, (at / OPLOG_PAGE + 1) * OPLOG_PAGE);
                v->error = load(v, at, next - at);
                if (v->error < 0)
                        v->readable = at;
        }
        return v->len > 0 ? 0 : v->error;
}

/* The bytes from `at` on, as many as a record may have, or as are left. */
static errint_t view_get(struct view *v, uint64_t at, const uint8_t **ret, size_t *ret_n) {
        if (v->error < 0 && at >= v->readable)
                return v->error;
        uint64_t left = (v->fixed ? v->at + v->len : v->readable) - at, want = MIN_OF(left, OPLOG_RECORD_MAX);
        if (!v->fixed && (at < v->at || at + want > v->at + v->len)) {
                errint_t r = load_window(v, at);
                if (r < 0)
                        return r;
        }
        *ret = v->data + (at - v->at);
        *ret_n = MIN_OF(want, v->at + v->len - at); /* less only when somebody cut the file */
        return 0;
}

/* Does what stands at p say that it goes on behind p[n]? */
static bool goes_on(const uint8_t *p, size_t n) {
        struct dec d;
        dec_init(&d, p, n);
        uint64_t body = dec_varint(&d);
        (void)dec_u32(&d);
        return d.err < 0 || (body > dec_left(&d) && body <= OPLOG_RECORD_MAX);
}

struct found {
        struct oplog_record record;
        uint64_t at;
        struct oplog_walk before;
        bool damaged; /* nothing fits, but something looks as if it had */
        uint64_t damaged_at;
};

/* The next record behind `end`, restarts included. -ENODATA: none. */
static errint_t next_record(struct view *v, uint64_t end, struct oplog_walk *w, struct oplog_extent *extents, struct found *ret) {
        uint64_t limit = v->fixed ? v->at + v->len : v->l->half_size;
        ret->damaged = false;
        ret->before = *w;
        for (uint64_t at = end; at < limit; at = oplog_next_place(end, at)) {
                const uint8_t *p;
                size_t n, len;
                bool ours;
                if (v->fixed && at < v->at)
                        continue;
                errint_t r = view_get(v, at, &p, &n);
                if (r < 0)
                        return r;
                r = oplog_decode(p, n, w, extents, &ret->record, &len, &ours);
                if (r == 0) {
                        ret->at = at;
                        return 0;
                }
                if (r == -ENOTSUP)
                        return r;
                if (r == -EBADMSG && v->error < 0 && at + n == v->readable && goes_on(p, n))
                        return v->error; /* it may be the next record */
                /* Right behind a record come zeros up to the end of its sector at least, unless another record was there. */
                ours = ours || (r == -EBADMSG && at == end && at % OPLOG_SECTOR != 0 && at != v->behind_batch);
                if (ours && !ret->damaged) {
                        ret->damaged = true;
                        ret->damaged_at = at;
                }
        }
        return -ENODATA;
}

/* As next_record; where the log ends, the view moves to the lazy file if that has the next record. */
static errint_t next_to_replay(struct view *v, uint64_t end, struct oplog_walk *w, struct oplog_extent *extents, struct found *ret) {
        struct oplog *l = v->l;
        struct found f;
        errint_t r = next_record(v, end, w, extents, ret);
        if (r == -ENODATA && v->fixed) { /* a part of a record may follow, which nobody was told of */
                l->inflight.end = end;
                ret->damaged = false;
        }
        if (r != -ENODATA || !l->left.data || l->left.half != v->half)
                return r;
        struct view lazy = {.l = l, .half = v->half, .data = l->left.data, .at = l->left.base, .len = l->left.end - l->left.base, .fixed = true};
        r = next_record(&lazy, end, w, extents, &f);
        if (r < 0)
                return r;
        PRE(!l->inflight.data);
        l->inflight = l->left;
        l->left.data = NULL;
        memmove(lazy.data, lazy.data + (f.at - lazy.at), l->inflight.end - f.at); /* what precedes it is unverified */
        lazy.at = l->inflight.base = f.at;
        lazy.len = l->inflight.end - f.at;
        *v = lazy;
        *w = f.before;
        return next_record(v, end, w, extents, ret);
}

/* Who gets the records of a replay. */
struct receiver {
        oplog_replay_fn fn;
        void *ctx;
        uint64_t end; /* of the last record */
};

static errint_t pass_record(struct view *v, struct found *f, struct receiver *to) {
        oplog_mark_record(v->l, v->half, f->at, &f->before);
        to->end = f->at + f->record.log_len;
        f->record.log_offset = oplog_half_at(v->l, v->half) + f->at;
        return (int)f->record.kind == OPLOG_RESTART ? 0 : to->fn(to->ctx, &f->record);
}

/* The batch has a good checksum, so anything but records without gaps was put there on purpose. */
static errint_t pass_batch(struct view *v, const struct found *batch, struct oplog_walk *w, struct oplog_extent *extents,
                           struct receiver *to) {
        cleanup_free uint8_t *records = NULL;
        const uint64_t raw_len = batch->record.raw_len;
        errint_t r = v->fixed || raw_len > v->l->half_size - batch->at ? -EBADMSG : oplog_batch_unpack(&batch->record, &records);
        if (r < 0)
                return r == -EBADMSG ? -ENOTSUP : r;
        oplog_batches_add(v->l->batches, v->half, (struct oplog_batch){(uint32_t)batch->at, (uint32_t)raw_len, batch->record.log_len}, w);
        struct view inner = {.l = v->l, .half = v->half, .data = records, .at = batch->at, .len = raw_len, .fixed = true};
        v->behind_batch = batch->at + raw_len;
        for (uint64_t at = batch->at; r == 0 && at < v->behind_batch; at = to->end) {
                struct found f;
                if (next_record(&inner, at, w, extents, &f) < 0 || f.at != at || (int)f.record.kind == OPLOG_BATCH)
                        return -ENOTSUP;
                r = pass_record(v, &f, to);
        }
        return r;
}

errint_t oplog_replay(struct oplog *l, unsigned half, uint64_t salt, oplog_replay_fn fn, void *ctx, uint64_t *ret_end, uint32_t *ret_chain,
                      char *ret_torn, size_t torn_size) {
        PRE(half < 2 && torn_size > 0);
        cleanup_free uint8_t *data = xmalloc(WINDOW);
        cleanup_free struct oplog_extent *extents = xmalloc(OPLOG_EXTENTS_MAX * sizeof *extents);
        struct view v = {.l = l, .half = half, .data = data, .cap = WINDOW, .readable = l->half_size};
        struct oplog_walk w;
        struct found f;
        struct receiver to = {.fn = fn, .ctx = ctx};
        errint_t r;
        oplog_walk_init(&w, salt);
        oplog_marks_reset(l, half);
        while ((r = next_to_replay(&v, to.end, &w, extents, &f)) == 0) {
                r = (int)f.record.kind == OPLOG_BATCH ? pass_batch(&v, &f, &w, extents, &to) : pass_record(&v, &f, &to);
                if (r < 0)
                        return r;
        }
        if (r != -ENODATA)
                return r;
        l->replayed[half] = w; /* oplog_start may go on from here */
        *ret_end = to.end;
        *ret_chain = w.chain;
        ret_torn[0] = '\0';
        if (f.damaged)
                (void)snprintf(ret_torn, torn_size, "the record after sequence %llu is damaged or torn (half %u, offset %llu)",
                               (unsigned long long)w.last.seq, half, (unsigned long long)f.damaged_at); /* cut, if ever */
        return 0;
}

/* --- one record ---------------------------------------------------------------------------------------------------------------------- */

static void overlay(const struct oplog_span *s, unsigned half, uint64_t at, uint64_t end, uint8_t *to, uint64_t *covered) {
        if (!s->data || s->half != half || s->end <= at || s->base >= end)
                return;
        uint64_t from = MAX_OF(at, s->base), upto = MIN_OF(end, s->end);
        memcpy(to + (from - at), s->data + (from - s->base), upto - from);
        *covered = MIN_OF(*covered, from);
}

void oplog_add_replayed(struct oplog *l, unsigned half, uint64_t at, uint64_t end, uint8_t *to) {
        uint64_t covered = end;
        overlay(&l->inflight, half, at, end, to, &covered);
        if (covered < end && l->inflight.end < end)
                memset(to + (l->inflight.end - at), 0, end - l->inflight.end);
}

/* Bytes [at, end) of a half: from memory what is not in the file yet, the rest from the file. */
static errint_t fetch(struct oplog *l, unsigned half, uint64_t at, uint64_t end, uint8_t *to) {
        uint64_t covered = end; /* the spans reach without a gap up to what was appended last */
        size_t got = 0;
        (void)pthread_mutex_lock(&l->lock);
        overlay(&l->inflight, half, at, end, to, &covered);
        overlay(&l->parked, half, at, end, to, &covered);
        overlay(&l->pending, half, at, end, to, &covered);
        (void)pthread_mutex_unlock(&l->lock);
        if (covered == at)
                return 0;
        errint_t r = disk_pread(l->reader, to, covered - at, oplog_half_at(l, half) + at, &got);
        if (r < 0) {
                oplog_count(l, METRIC_STORE_ERRORS, 1);
                return r;
        }
        return got == covered - at ? oplog_batches_expand(l, half, at, covered, to) : -EBADMSG;
}

errint_t oplog_read(struct oplog *l, uint64_t log_offset, uint32_t log_len, struct oplog_record *ret, void **ret_buffer) {
        if (log_offset < OPLOG_PAGE || log_offset - OPLOG_PAGE >= 2 * l->half_size || log_len > OPLOG_RECORD_MAX)
                return -EINVAL;
        unsigned half = log_offset - OPLOG_PAGE >= l->half_size;
        uint64_t at = log_offset - oplog_half_at(l, half), end = at + log_len;
        if (end > l->half_size)
                return -EINVAL;
        (void)pthread_mutex_lock(&l->lock);
        struct oplog_mark mark = l->marks[half] ? l->marks[half][at / OPLOG_PAGE] : (struct oplog_mark){0};
        (void)pthread_mutex_unlock(&l->lock);
        uint64_t first = at / OPLOG_PAGE * OPLOG_PAGE + mark.first - 1;
        if (mark.first == 0 || first > at)
                return -ENOENT;
        /* Extents first, for their alignment; each takes two bytes at least. */
        size_t extents_size = MIN_OF(OPLOG_EXTENTS_MAX, (end - first) / 2) * sizeof(struct oplog_extent);
        cleanup_free uint8_t *buffer = xcalloc(1, extents_size + (end - first));
        struct view v = {.l = l, .half = half, .data = buffer + extents_size, .at = first, .len = end - first, .fixed = true};
        errint_t r = fetch(l, half, first, end, v.data);
        if (r < 0)
                return r;
        cleanup_free struct oplog_extent *extents = xmalloc(OPLOG_EXTENTS_MAX * sizeof *extents);
        struct found f;
        for (uint64_t place = first; (r = next_record(&v, place, &mark.before, extents, &f)) == 0 && f.at < at;)
                place = f.at + f.record.log_len;
        if (r < 0 || f.at != at || f.record.log_len != log_len || (int)f.record.kind == OPLOG_RESTART)
                return r < 0 && r != -ENODATA ? r : -EBADMSG;
        if (f.record.n_extents) {
                memcpy(buffer, extents, f.record.n_extents * sizeof *extents);
                f.record.extents = (struct oplog_extent *)(void *)buffer;
        }
        f.record.log_offset = log_offset;
        *ret = f.record;
        *ret_buffer = steal_pointer(&buffer);
        return 0;
}
