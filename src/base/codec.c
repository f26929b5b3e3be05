/* codec.c: little-endian bytes in and out. Values are copied and turned, never cast, so the host's byte order and alignment do not matter.
 */
#include "base/codec.h"
#include "base/failpoint.h"
#include <string.h>

#define ENC_FIRST 64u /* capacity of the first allocation */

void enc_init(struct enc *e, size_t max) {
        *e = (struct enc){.max = max};
}

void enc_done(struct enc *e) {
        free(e->data);
        *e = (struct enc){.max = e->max};
}

void enc_reset(struct enc *e) {
        e->len = 0;
        e->err = 0;
}

static errint_t enc_grow(struct enc *e, size_t need) {
        size_t cap = e->cap < ENC_FIRST ? ENC_FIRST : e->cap;

        while (cap < need)
                cap = cap > e->max / 2 ? e->max : cap * 2;
        cap = MIN_OF(cap, e->max);
        if (failpoint("alloc"))
                return -ENOMEM;
        uint8_t *data = realloc(e->data, cap);
        if (!data)
                return -ENOMEM;
        e->data = data;
        e->cap = cap;
        return 0;
}

uint8_t *enc_space(struct enc *e, size_t n) {
        static uint8_t nothing;

        if (e->err)
                return NULL;
        if (n > e->max - e->len) {
                e->err = -EMSGSIZE;
                return NULL;
        }
        if (n == 0)
                return e->data ? e->data + e->len : &nothing;
        if (n > e->cap - e->len) {
                e->err = enc_grow(e, e->len + n);
                if (e->err)
                        return NULL;
        }
        uint8_t *at = e->data + e->len;
        e->len += n;
        return at;
}

static void enc_le(struct enc *e, uint64_t v, size_t n) {
        uint8_t *at = enc_space(e, n);
        if (at)
                le_put(at, v, n);
}

void enc_u8(struct enc *e, uint8_t v) {
        enc_le(e, v, 1);
}
void enc_u16(struct enc *e, uint16_t v) {
        enc_le(e, v, 2);
}
void enc_u32(struct enc *e, uint32_t v) {
        enc_le(e, v, 4);
}
void enc_u64(struct enc *e, uint64_t v) {
        enc_le(e, v, 8);
}

void enc_varint(struct enc *e, uint64_t v) {
        uint8_t spare[VARINT_MAX];
        const bool fits = !e->err && MIN_OF(e->cap, e->max) >= e->len + VARINT_MAX;
        uint8_t *buf = fits ? e->data + e->len : spare;
        size_t n = varint_put(buf, v);

        if (fits)
                e->len += n;
        else
                enc_raw(e, buf, n);
}

void enc_svarint(struct enc *e, int64_t v) {
        enc_varint(e, ((uint64_t)v << 1) ^ (v < 0 ? UINT64_MAX : 0));
}

void enc_hash128(struct enc *e, struct hash128 h) {
        enc_u64(e, h.lo);
        enc_u64(e, h.hi);
}

void enc_raw(struct enc *e, const void *p, size_t n) {
        uint8_t *at = enc_space(e, n);
        if (at && n > 0)
                memcpy(at, p, n);
}

void enc_bytes(struct enc *e, const void *p, size_t n) {
        enc_varint(e, n);
        enc_raw(e, p, n);
}

void enc_text(struct enc *e, const char *text) {
        enc_bytes(e, text ? text : "", text ? strlen(text) : 0);
}

void enc_patch_u32(struct enc *e, size_t at, uint32_t v) {
        if (e->err)
                return;
        PRE(at <= e->len && e->len - at >= 4);
        le_put(e->data + at, v, 4);
}

void dec_init(struct dec *d, const void *p, size_t n) {
        static const uint8_t nothing[1];

        PRE(p || n == 0);
        /* No arithmetic on NULL, and an empty read of an empty input is not mistaken for an error. */
        d->p = p ? p : nothing;
        d->end = d->p + n;
        d->err = 0;
}

size_t dec_left(const struct dec *d) {
        return (size_t)(d->end - d->p);
}

void dec_fail(struct dec *d) {
        d->err = -EBADMSG;
        d->p = d->end; /* so that loops over what is left end */
}

const uint8_t *dec_raw(struct dec *d, size_t n) {
        if (d->err)
                return NULL;
        if (n > dec_left(d)) {
                dec_fail(d);
                return NULL;
        }
        const uint8_t *at = d->p;
        d->p += n;
        return at;
}

static inline uint64_t dec_le(struct dec *d, size_t n) {
        const uint8_t *at = dec_raw(d, n);
        uint64_t v = 0;

        if (at)
                memcpy(&v, at, n);
        return le64toh(v);
}

uint8_t dec_u8(struct dec *d) {
        return (uint8_t)dec_le(d, 1);
}
uint16_t dec_u16(struct dec *d) {
        return (uint16_t)dec_le(d, 2);
}
uint32_t dec_u32(struct dec *d) {
        return (uint32_t)dec_le(d, 4);
}
uint64_t dec_u64(struct dec *d) {
        return dec_le(d, 8);
}

struct hash128 dec_hash128(struct dec *d) {
        struct hash128 h = {.lo = dec_u64(d)};
        h.hi = dec_u64(d);
        return h;
}

uint64_t dec_varint(struct dec *d) {
        const size_t most = d->err ? 0 : MIN_OF(dec_left(d), (size_t)VARINT_MAX);
        uint64_t v = 0;

        for (unsigned i = 0; i < most; i++) {
                uint8_t byte = d->p[i];
                bool last = byte < 0x80;
                /* One value has one form: no trailing zero group, and the tenth byte holds bit 63 alone. */
                if ((last && byte == 0 && i > 0) || (i == VARINT_MAX - 1 && byte > 1))
                        break;
                v |= (uint64_t)(byte & 0x7f) << (7 * i);
                if (last) {
                        d->p += i + 1;
                        return v;
                }
        }
        dec_fail(d);
        return 0;
}

uint64_t dec_at_most(struct dec *d, uint64_t most) {
        uint64_t v = dec_varint(d);
        if (v > most)
                dec_fail(d);
        return v > most ? 0 : v;
}

uint32_t dec_varint32(struct dec *d) {
        return (uint32_t)dec_at_most(d, UINT32_MAX);
}

int64_t dec_svarint(struct dec *d) {
        uint64_t v = dec_varint(d);
        return (int64_t)((v >> 1) ^ (v & 1 ? UINT64_MAX : 0));
}

const uint8_t *dec_bytes(struct dec *d, size_t max, size_t *ret) {
        uint64_t n = dec_at_most(d, max);
        const uint8_t *at = d->err ? NULL : dec_raw(d, (size_t)n);
        *ret = at ? (size_t)n : 0;
        return at;
}

char *dec_text(struct dec *d, size_t max) {
        size_t n = 0;
        const uint8_t *p = dec_bytes(d, max, &n);

        if (n > 0 && memchr(p, '\0', n))
                dec_fail(d);
        return d->err || n == 0 ? xstrdup("") : memcpy(xcalloc(n + 1, 1), p, n);
}

errint_t dec_finish(struct dec *d) {
        if (!d->err && d->p != d->end)
                dec_fail(d);
        return d->err;
}

void enc_decimal(struct enc *e, uint64_t n) {
        char digits[20];
        size_t at = sizeof(digits);

        do
                digits[--at] = (char)('0' + n % 10);
        while ((n /= 10) > 0);
        enc_raw(e, digits + at, sizeof(digits) - at);
}
