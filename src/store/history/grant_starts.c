/* grant_starts.c: see grant_starts.h. */
#include "grant_starts.h"
#include "history_format.h"

#define GRANT_STARTS_VERSION 1u

struct grant_start {
        struct hash128 stamp;
        struct history_mark since;
};

struct grant_starts {
        size_t n;
        struct grant_start items[RULE_PATTERNS_MAX];
};

struct grant_starts *grant_starts_new(void) {
        return NEW(struct grant_starts);
}

struct grant_starts *grant_starts_copy(const struct grant_starts *f) {
        struct grant_starts *copy = grant_starts_new();

        *copy = *f;
        return copy;
}

void grant_starts_free(struct grant_starts *f) {
        free(f);
}

size_t grant_starts_count(const struct grant_starts *f) {
        return f->n;
}

bool grant_starts_find(const struct grant_starts *f, struct hash128 stamp,
                       struct history_mark *ret) {
        for (size_t i = 0; i < f->n; i++) {
                if (hash128_equal(f->items[i].stamp, stamp)) {
                        *ret = f->items[i].since;
                        return true;
                }
        }
        return false;
}

void grant_starts_update(struct grant_starts *f, const struct grant_stamps *stamps,
                         struct history_mark now) {
        cleanup_free struct grant_starts *before = grant_starts_copy(f);

        PRE(stamps->n <= ARRAY_LEN(f->items));
        f->n = stamps->n;
        for (size_t i = 0; i < f->n; i++) {
                f->items[i].stamp = stamps->items[i];
                if (!grant_starts_find(before, stamps->items[i], &f->items[i].since))
                        f->items[i].since = now;
        }
}

void grant_starts_encode(const struct grant_starts *f, struct position end, struct enc *e) {
        enc_u32(e, 0);
        enc_u8(e, GRANT_STARTS_VERSION);
        enc_varint(e, end.epoch);
        enc_varint(e, end.seq);
        for (size_t i = 0; i < f->n; i++) {
                enc_hash128(e, f->items[i].stamp);
                history_mark_encode(f->items[i].since, e);
        }
        history_value_seal(e, 0);
}

errint_t grant_starts_decode(const void *p, size_t n, struct position end,
                             struct grant_starts **ret) {
        cleanup_free struct grant_starts *f = grant_starts_new();
        struct dec d = history_value_unseal(p, n, 0);
        const unsigned version = dec_u8(&d);
        struct position covered;

        covered.epoch = dec_varint(&d);
        covered.seq = dec_varint(&d);
        for (; d.err == 0 && dec_left(&d) > 0 && f->n < ARRAY_LEN(f->items); f->n++) {
                f->items[f->n].stamp = dec_hash128(&d);
                f->items[f->n].since = history_mark_decode(&d);
        }
        if (d.err != 0 || dec_left(&d) > 0 || version != GRANT_STARTS_VERSION)
                return -EBADMSG;
        if (position_cmp(covered, end) != 0)
                return -ESTALE;
        *ret = steal_pointer(&f);
        return 0;
}
