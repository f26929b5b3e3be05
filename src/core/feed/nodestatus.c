/* nodestatus.c: see core/nodestatus.h. */
#include "core/nodestatus.h"

#include <string.h>

#define VERSION 1u

bool nodestatus_key_is_valid(const char *key, size_t len) {
        if (len == 0 || len > NODESTATUS_KEY_MAX || key[0] == '.')
                return false;
        for (size_t i = 0; i < len; i++) {
                char c = key[i];
                if (!(c >= 'a' && c <= 'z') && !(c >= 'A' && c <= 'Z') && !(c >= '0' && c <= '9') && c != '.' && c != '_' && c != '-')
                        return false;
        }
        return true;
}

uint32_t nodestatus_hash(const char *key, size_t len) {
        return (uint32_t)hash128_of(key, len).lo & ((UINT32_C(1) << NODESTATUS_HASH_BITS) - 1);
}

static int key_cmp(const char *a, size_t a_len, const char *b, size_t b_len) {
        int c = memcmp(a, b, MIN_OF(a_len, b_len));
        return c != 0 ? c : a_len < b_len ? -1 : a_len > b_len;
}

static struct dec begin(const void *p, size_t n, uint64_t *ret_generation, uint64_t *ret_count) {
        struct dec d;
        dec_init(&d, p, n);
        *ret_generation = *ret_count = 0;
        if (n == 0)
                return d;
        if (dec_u8(&d) != VERSION)
                dec_fail(&d);
        *ret_generation = dec_varint(&d);
        *ret_count = dec_varint(&d);
        return d;
}

struct dec nodestatus_begin(const void *p, size_t n) {
        uint64_t generation, count;
        return begin(p, n, &generation, &count);
}

bool nodestatus_next(struct dec *d, struct nodestatus_item *ret) {
        struct nodestatus_item x = {0};
        if (d->err || dec_left(d) == 0)
                return false;
        x.key = (const char *)dec_bytes(d, NODESTATUS_KEY_MAX, &x.key_len);
        x.time = dec_timestamp(d);
        x.value = dec_bytes(d, NODESTATUS_VALUE_MAX, &x.len);
        if (d->err)
                return false;
        *ret = x;
        return true;
}

errint_t nodestatus_check(const void *p, size_t n, uint64_t *ret_generation) {
        uint64_t generation, count, seen = 0;
        struct nodestatus_item x, before = {0};
        uint32_t hashes[NODESTATUS_KEYS];
        if (n > NODESTATUS_MAX)
                return -EBADMSG;
        struct dec d = begin(p, n, &generation, &count);
        while (nodestatus_next(&d, &x)) {
                if (seen == NODESTATUS_KEYS || !nodestatus_key_is_valid(x.key, x.key_len) || x.time.nsec > 999999999u ||
                    (seen > 0 && key_cmp(before.key, before.key_len, x.key, x.key_len) >= 0))
                        return -EBADMSG;
                hashes[seen] = nodestatus_hash(x.key, x.key_len);
                for (uint64_t i = 0; i < seen; i++)
                        if (hashes[i] == hashes[seen])
                                return -EBADMSG;
                before = x;
                seen++;
        }
        if (dec_finish(&d) < 0 || seen != count)
                return -EBADMSG;
        *ret_generation = generation;
        return 0;
}

bool nodestatus_find(const void *p, size_t n, const char *key, struct nodestatus_item *ret) {
        struct dec d = nodestatus_begin(p, n);
        size_t len = strlen(key);
        while (nodestatus_next(&d, ret))
                if (key_cmp(ret->key, ret->key_len, key, len) == 0)
                        return true;
        return false;
}

bool nodestatus_find_hash(const void *p, size_t n, uint32_t hash, struct nodestatus_item *ret) {
        struct dec d = nodestatus_begin(p, n);
        while (nodestatus_next(&d, ret))
                if (nodestatus_hash(ret->key, ret->key_len) == hash)
                        return true;
        return false;
}

static void put(struct enc *e, const struct nodestatus_item *x) {
        enc_bytes(e, x->key, x->key_len);
        enc_timestamp(e, x->time);
        enc_bytes(e, x->value, x->len);
}

errint_t nodestatus_set(const void *p, size_t n, const char *key, const void *value, size_t len, struct timestamp time, struct enc *out) {
        struct nodestatus_item x, mine = {.key = key, .value = value, .key_len = strlen(key), .len = len, .time = time};
        uint64_t generation, count;
        bool had = nodestatus_find(p, n, key, &x), placed = value == NULL;
        if (!nodestatus_key_is_valid(key, mine.key_len))
                return -EINVAL;
        if (!value && !had)
                return -ENOENT;
        if (len > NODESTATUS_VALUE_MAX)
                return -EFBIG;
        if (!had && nodestatus_find_hash(p, n, nodestatus_hash(key, mine.key_len), &x))
                return -EEXIST;
        struct dec d = begin(p, n, &generation, &count);
        count = value ? count + !had : count - 1;
        if (count > NODESTATUS_KEYS)
                return -ENOSPC;
        enc_u8(out, VERSION);
        enc_varint(out, generation + 1);
        enc_varint(out, count);
        while (nodestatus_next(&d, &x)) {
                int c = key_cmp(x.key, x.key_len, key, mine.key_len);
                if (c >= 0 && !placed) {
                        put(out, &mine);
                        placed = true;
                }
                if (c != 0)
                        put(out, &x);
        }
        if (!placed)
                put(out, &mine);
        return out->err || out->len > NODESTATUS_MAX ? -ENOSPC : 0;
}
