/* feed.c: see fs/feed.h.
 *
 * Offsets count words of 8 bytes and only grow; [tail, head) is held, [tail, published) is seen by readers. A record is a word with its
 * length in bytes and the encoded event behind it. Readers copy a record and look at tail again: the writer moves tail before it
 * overwrites. So that this order holds without fences, words are stored with release and loaded with acquire, which costs nothing on the
 * usual machines.
 *
 * Each event names the position of the one kept before it. A reader that has seen less than that has missed something.
 * The events of a transaction share both positions; a reader has seen it after its last part. */
#include "fs/feed.h"

#include <stdatomic.h>
#include <string.h>

#define BLOCK        512u  /* words between two places where a search may begin */
#define LINES_EVENTS 1024u /* looked at by one call of feed_lines */

struct feed {
        uint64_t size; /* words, a power of two */
        _Atomic uint64_t *words;
        _Atomic uint64_t *starts; /* per block of words: the first record that begins in it, or a stale value */
        struct metrics *metrics;
        void (*wake)(void *ctx);
        void *wake_ctx;
        /* Written by the writer alone. */
        _Atomic uint64_t tail, published;
        _Atomic uint64_t last;       /* the last record that is published */
        _Atomic uint64_t stable_seq; /* written after `published`: everything up to it is published */
        uint64_t head;
        struct position newest; /* of the record before head */
        bool begun;
        struct enc bytes;
        struct feed_event event;
        char paths[FEED_PATH_BYTES];
        /* And by who waits. */
        _Alignas(64) _Atomic bool armed;
};
static_assert(FEED_EVENT_MAX + 8 < FEED_BYTES_MIN / 2, "the smallest ring holds the largest event");

struct feed *feed_new(uint64_t bytes, struct metrics *metrics) {
        struct feed *f = aligned_alloc(_Alignof(struct feed), sizeof(*f));
        PRE(f != NULL && bytes >= FEED_BYTES_MIN && bytes <= FEED_BYTES_MAX);
        memset(f, 0, sizeof(*f));
        f->size = FEED_BYTES_MIN / 8;
        while (f->size * 16 <= bytes)
                f->size *= 2;
        f->words = xcalloc(f->size, sizeof(*f->words));
        f->starts = xcalloc(f->size / BLOCK, sizeof(*f->starts));
        f->metrics = metrics;
        enc_init(&f->bytes, FEED_EVENT_MAX);
        return f;
}

void feed_free(struct feed *f) {
        if (!f)
                return;
        enc_done(&f->bytes);
        free((void *)f->words);
        free((void *)f->starts);
        free(f);
}

static uint64_t word(const struct feed *f, uint64_t at) {
        return atomic_load_explicit(&f->words[at & (f->size - 1)], memory_order_acquire);
}

static uint64_t tail_of(const struct feed *f) {
        return atomic_load_explicit(&f->tail, memory_order_acquire);
}

static uint64_t words_of(uint64_t bytes) {
        return 1 + (bytes + 7) / 8;
}

/* --- records, as readers take them; the writer too, for which all checks hold */

/* False: overwritten meanwhile. */
static bool copy_record(const struct feed *f, uint64_t at, size_t most, uint64_t *to, size_t *ret_bytes) {
        uint64_t bytes = word(f, at);
        bool sane = bytes <= FEED_EVENT_MAX;
        size_t n = sane ? MIN_OF((size_t)bytes, most) : 0;
        for (size_t i = 0; i < (n + 7) / 8; i++)
                to[i] = word(f, at + 1 + i);
        if (tail_of(f) > at)
                return false;
        POST(sane);
        *ret_bytes = (size_t)bytes;
        return true;
}

/* Where it ends and what its position is. */
static bool peek(const struct feed *f, uint64_t at, uint64_t *ret_end, struct position *ret) {
        uint64_t begin[3]; /* kind, flags, two numbers of at most 10 bytes */
        size_t bytes;
        struct dec d;
        if (!copy_record(f, at, sizeof(begin), begin, &bytes))
                return false;
        dec_init(&d, begin, MIN_OF(bytes, sizeof(begin)));
        (void)dec_raw(&d, 2);
        ret->epoch = dec_varint(&d);
        ret->seq = dec_varint(&d);
        *ret_end = at + words_of(bytes);
        return true;
}

/* --- the writer */

static void make_room(struct feed *f, uint64_t n) {
        uint64_t tail = atomic_load_explicit(&f->tail, memory_order_relaxed);
        while (f->head + n - tail > f->size) {
                tail += words_of(word(f, tail));
                atomic_store_explicit(&f->tail, tail, memory_order_release);
        }
}

static void append(struct feed *f, struct feed_event *ev, struct position prev) {
        ev->prev = prev;
        enc_reset(&f->bytes);
        f->bytes.err = 0;
        feed_event_encode(ev, &f->bytes);
        POST(f->bytes.err == 0);
        uint64_t at = f->head, n = words_of(f->bytes.len), block = at / BLOCK;
        make_room(f, n);
        _Atomic uint64_t *start = &f->starts[block & (f->size / BLOCK - 1)];
        uint64_t was = atomic_load_explicit(start, memory_order_relaxed);
        if (was < block * BLOCK || was > at) /* of an earlier round, or taken back */
                atomic_store_explicit(start, at, memory_order_release);
        atomic_store_explicit(&f->words[at & (f->size - 1)], f->bytes.len, memory_order_release);
        for (size_t done = 0; done < f->bytes.len; done += 8) {
                uint64_t w = 0;
                memcpy(&w, f->bytes.data + done, MIN_OF(f->bytes.len - done, (size_t)8));
                at++;
                atomic_store_explicit(&f->words[at & (f->size - 1)], w, memory_order_release);
        }
        f->head += n;
        f->newest = ev->pos;
}

static void append_mark(struct feed *f, struct position pos, struct position prev) {
        struct feed_event mark = {.kind = FEED_MARK, .pos = pos};
        append(f, &mark, prev);
}

void feed_begin(struct feed *f, struct position pos) {
        PRE(!f->begun);
        f->begun = true;
        append_mark(f, pos, pos);
        atomic_store(&f->published, f->head);
        atomic_store(&f->stable_seq, pos.seq);
}

void feed_applied(struct feed *f, struct position pos, const struct op *op, const struct op_result *result,
                  const struct change_set *changes, const struct tree *t) {
        PRE(f->begun);
        const struct position prev = f->newest;
        for (size_t i = 0; i < change_set_parts(changes); i++) {
                const struct change_set part = change_set_part(changes, i);
                if (!feed_event_of(op, result, &part, t, pos, f->paths, &f->event))
                        continue;
                f->event.parts = (uint32_t)changes->n_steps;
                f->event.part = changes->n_steps > 0 ? (uint32_t)i + 1 : 0;
                append(f, &f->event, prev);
                metric_add(f->metrics, METRIC_FEED_EVENTS, 1);
        }
        if (pos.epoch != f->newest.epoch) /* what is stable is told by its sequence: the epoch is that of the record before */
                append_mark(f, pos, f->newest);
}

void feed_replaced(struct feed *f, struct position pos) {
        uint64_t keep = MAX_OF(atomic_load(&f->published), atomic_load(&f->tail));
        PRE(f->begun);
        for (uint64_t i = 0; i < f->size / BLOCK; i++) /* they would point into the middle of new records */
                if (atomic_load_explicit(&f->starts[i], memory_order_relaxed) >= keep)
                        atomic_store_explicit(&f->starts[i], 0, memory_order_release);
        f->head = keep;
        atomic_store(&f->published, keep); /* all of it was overwritten, or nothing changes */
        append_mark(f, pos, pos);
}

bool feed_stable(struct feed *f, uint64_t seq) {
        uint64_t before = atomic_load_explicit(&f->published, memory_order_relaxed);
        uint64_t at = MAX_OF(before, atomic_load_explicit(&f->tail, memory_order_relaxed)), end = 0, last = 0;
        struct position pos;
        bool any = false;
        for (; at < f->head && peek(f, at, &end, &pos) && pos.seq <= seq; at = end) {
                last = at;
                any = true;
        }
        if (any) {
                atomic_store_explicit(&f->last, last, memory_order_release);
                atomic_store(&f->published, at);
        }
        atomic_store_explicit(&f->stable_seq, seq, memory_order_release);
        return any && atomic_load(&f->armed) && atomic_exchange(&f->armed, false);
}

void feed_wake(struct feed *f) {
        if (f->wake)
                f->wake(f->wake_ctx);
}

void feed_on_wake(struct feed *f, void (*fn)(void *ctx), void *ctx) {
        f->wake = fn;
        f->wake_ctx = ctx;
}

uint64_t feed_end(const struct feed *f) {
        return atomic_load(&f->published);
}

void feed_arm(struct feed *f) {
        atomic_store(&f->armed, true);
}

/* --- readers */

bool feed_unread(const struct feed *f, const struct feed_cursor *c) {
        return c->at < feed_end(f);
}

void feed_now(struct feed *f, struct feed_cursor *ret) {
        struct feed_cursor c = {.settled = true};
        uint64_t stable, end;
        do {
                stable = atomic_load_explicit(&f->stable_seq, memory_order_acquire);
                c.at = atomic_load_explicit(&f->last, memory_order_acquire);
        } while (!peek(f, c.at, &end, &c.seen) && feed_end(f) > tail_of(f));
        if (tail_of(f) > c.at) { /* more than the ring holds is not stable yet: the next that is will be told as a gap */
                c.at = tail_of(f);
                c.seen = (struct position){0, stable};
        }
        c.seen.seq = MAX_OF(c.seen.seq, stable);
        *ret = c;
}

/* The last record at or before `since` where a search may begin. */
static uint64_t search(const struct feed *f, struct position since, uint64_t tail, uint64_t end) {
        uint64_t found = tail, blocks = f->size / BLOCK;
        for (uint64_t b = tail / BLOCK; b <= end / BLOCK; b++) {
                uint64_t at = atomic_load_explicit(&f->starts[b & (blocks - 1)], memory_order_acquire), next;
                struct position pos;
                if (at / BLOCK != b || at < tail || at >= end)
                        continue;
                if (!peek(f, at, &next, &pos) || position_cmp(pos, since) > 0)
                        break;
                found = at;
        }
        return found;
}

void feed_since(struct feed *f, struct position since, struct feed_cursor *ret) {
        struct feed_cursor now;
        feed_now(f, &now);
        *ret = (struct feed_cursor){.seen = since, .settled = position_cmp(since, now.seen) <= 0};
        ret->at = search(f, since, tail_of(f), feed_end(f));
}

static void tell_gap(struct feed *f, struct feed_cursor *c, struct position to, struct feed_event *ret) {
        *ret = (struct feed_event){.kind = FEED_GAP, .prev = c->seen, .pos = to};
        c->seen = to;
        c->part = 0;
        metric_add(f->metrics, METRIC_FEED_GAPS, 1);
}

/* A record that was read: false, there is nothing to show. */
static bool take(struct feed *f, struct feed_cursor *c, uint64_t end, struct feed_event *ev) {
        if (position_cmp(c->seen, ev->prev) < 0) {
                tell_gap(f, c, ev->prev, ev);
                return true;
        }
        /* A position that this history does not have: epochs and sequences both only grow. */
        if (position_cmp(c->seen, ev->pos) < 0 && c->seen.seq >= ev->pos.seq) {
                tell_gap(f, c, (struct position){ev->pos.epoch, ev->pos.seq - 1}, ev);
                return true;
        }
        c->at = end;
        if (position_cmp(ev->pos, c->seen) <= 0)
                return false;
        if (ev->parts > 0 && ev->part != c->part + 1) {
                tell_gap(f, c, ev->pos, ev);
                return true;
        }
        c->part = ev->part < ev->parts ? ev->part : 0;
        if (c->part == 0)
                c->seen = ev->pos;
        c->settled = true;
        return ev->kind != FEED_MARK;
}

bool feed_next(struct feed *f, struct feed_cursor *c, struct feed_room *room, struct feed_event *ret) {
        for (;;) {
                uint64_t stable = atomic_load_explicit(&f->stable_seq, memory_order_acquire);
                size_t bytes;
                if (!feed_unread(f, c)) {
                        if (c->settled && c->part == 0 && c->seen.seq < stable) /* operations that are no events */
                                c->seen.seq = stable;
                        return false;
                }
                uint64_t tail = tail_of(f);
                if (c->at < tail) {
                        c->at = tail;
                        continue; /* it may not be published yet */
                }
                if (!copy_record(f, c->at, sizeof(room->words), room->words, &bytes))
                        continue;
                errint_t error = feed_event_decode(room->words, bytes, ret);
                POST(error == 0);
                if (take(f, c, c->at + words_of(bytes), ret))
                        return true;
        }
}

bool feed_lines(struct feed *f, struct feed_cursor *c, const struct feed_text *filters, size_t n, struct enc *e, size_t enough) {
        struct feed_room room;
        struct feed_event ev;
        for (unsigned i = 0; i < LINES_EVENTS; i++) {
                if (e->len >= enough)
                        return true;
                if (!feed_next(f, c, &room, &ev))
                        return false;
                if (feed_event_matches(&ev, filters, n))
                        feed_event_json(&ev, e);
        }
        return true;
}

/* --- restarts */

void feed_save(const struct feed *f, struct enc *e) {
        struct feed_room room;
        size_t bytes = 0;
        enc_varint(e, atomic_load(&f->stable_seq));
        for (uint64_t at = tail_of(f); at < f->head && copy_record(f, at, sizeof(room.words), room.words, &bytes); at += words_of(bytes))
                enc_bytes(e, room.words, bytes);
}

errint_t feed_load(struct feed *f, struct dec *d) {
        uint64_t stable = dec_varint(d);
        do {
                struct feed_event ev;
                size_t len = 0;
                const uint8_t *record = dec_bytes(d, FEED_EVENT_MAX, &len);
                if (d->err || feed_event_decode(record, len, &ev) < 0)
                        return -EBADMSG;
                if (!f->begun)
                        feed_begin(f, ev.prev);
                append(f, &ev, ev.prev);
        } while (dec_left(d) > 0);
        (void)feed_stable(f, stable); /* nobody waits yet */
        return 0;
}

void feed_cursor_save(const struct feed_cursor *c, struct enc *e) {
        enc_varint(e, c->seen.epoch);
        enc_varint(e, c->seen.seq);
}

void feed_cursor_load(struct feed *f, struct dec *d, struct feed_cursor *ret) {
        struct position seen = {.epoch = dec_varint(d)};
        seen.seq = dec_varint(d);
        feed_since(f, seen, ret);
}
