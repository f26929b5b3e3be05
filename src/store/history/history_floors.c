/* history_floors.c: see history_floors.h. */
#include "history_floors.h"
#include "history_format.h"

#define FLOORS_VERSION 1u

struct floor {
        struct hash128 stamp;
        struct history_mark since;
};

struct history_floors {
        size_t n;
        struct floor items[RULE_PATTERNS_MAX];
};

struct history_floors *history_floors_new(void) {
        return NEW(struct history_floors);
}

struct history_floors *history_floors_copy(const struct history_floors *f) {
        struct history_floors *copy = history_floors_new();

        *copy = *f;
        return copy;
}

void history_floors_free(struct history_floors *f) {
        free(f);
}

size_t history_floors_count(const struct history_floors *f) {
        return f->n;
}

bool history_floors_find(const struct history_floors *f, struct hash128 stamp,
                         struct history_mark *ret) {
        for (size_t i = 0; i < f->n; i++) {
                if (hash128_equal(f->items[i].stamp, stamp)) {
                        *ret = f->items[i].since;
                        return true;
                }
        }
        return false;
}

void history_floors_update(struct history_floors *f, const struct grant_stamps *stamps,
                           struct history_mark now) {
        cleanup_free struct history_floors *before = history_floors_copy(f);

        PRE(stamps->n <= ARRAY_LEN(f->items));
        f->n = stamps->n;
        for (size_t i = 0; i < f->n; i++) {
                f->items[i].stamp = stamps->items[i];
                if (!history_floors_find(before, stamps->items[i], &f->items[i].since))
                        f->items[i].since = now;
        }
}

void history_floors_encode(const struct history_floors *f, struct position end, struct enc *e) {
        enc_u32(e, 0);
        enc_u8(e, FLOORS_VERSION);
        enc_varint(e, end.epoch);
        enc_varint(e, end.seq);
        for (size_t i = 0; i < f->n; i++) {
                enc_hash128(e, f->items[i].stamp);
                history_mark_encode(f->items[i].since, e);
        }
        history_value_seal(e, 0);
}

errint_t history_floors_decode(const void *p, size_t n, struct position end,
                               struct history_floors **ret) {
        cleanup_free struct history_floors *f = history_floors_new();
        struct dec d = history_value_unseal(p, n, 0);
        const unsigned version = dec_u8(&d);
        struct position covered;

        covered.epoch = dec_varint(&d);
        covered.seq = dec_varint(&d);
        for (; d.err == 0 && dec_left(&d) > 0 && f->n < ARRAY_LEN(f->items); f->n++) {
                f->items[f->n].stamp = dec_hash128(&d);
                f->items[f->n].since = history_mark_decode(&d);
        }
        if (d.err != 0 || dec_left(&d) > 0 || version != FLOORS_VERSION)
                return -EBADMSG;
        if (position_cmp(covered, end) != 0)
                return -ESTALE;
        *ret = steal_pointer(&f);
        return 0;
}
