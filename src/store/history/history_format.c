/* history_format.c: see history_format.h, and the codec of store/history.h. */
#include "history_format.h"

#include <fnmatch.h>

#include "base/array.h"
#include "core/temp_names.h"

#define FORMAT_VERSION  2u /* the rows of version 1 are valid in it */
#define FORMAT_SEGMENTS 3u /* instead, while there are any */
#define CHECKS_VERSION  1u
#define CHECKS_TAIL     7u /* u16 count, u8 version, u32 CRC */
#define TAIL_LOST       4u /* of a record: kind 0 with a raw length */
#define TAIL_BORROWS    8u
#define CRC32C_POLY     0x82f63b78u /* reflected */
#define CORRECT_MAX     (64 * KIB)  /* other damage passes for one bit once in 2^32 / bits times */

bool history_path_within(const char *path, const char *top) {
        size_t n = strlen(top);
        return n == 1 || (strncmp(path, top, n) == 0 && (path[n] == '\0' || path[n] == '/'));
}

static bool matches_a_name(const char *pattern, const char *path) {
        for (const char *slash = path; slash && slash[1]; slash = strchr(slash + 1, '/'))
                if (fnmatch(pattern, slash + 1, FNM_PATHNAME | FNM_LEADING_DIR) == 0)
                        return true;
        return false;
}

bool history_excludes(const char *patterns, const char *path) {
        char pattern[LIMIT_NAME + 1];

        while (patterns[0] && temp_names_next(&patterns, pattern))
                if (pattern[0] == '/' ? fnmatch(pattern, path, FNM_PATHNAME | FNM_LEADING_DIR) == 0
                                      : matches_a_name(pattern, path))
                        return true;
        return false;
}

/* Into `size` bytes, padded with zeros. */
static void dec_padded(struct dec *d, char *out, size_t most, size_t size) {
        size_t n = 0;
        const uint8_t *p = dec_bytes(d, most, &n);

        memset(out, 0, size);
        if (p)
                memcpy(out, p, n);
}

void history_mark_encode(struct history_mark m, struct enc *e) {
        enc_varint(e, m.pos.epoch);
        enc_varint(e, m.pos.seq);
        enc_timestamp(e, m.time);
}

struct history_mark history_mark_decode(struct dec *d) {
        struct history_mark m = {.pos.epoch = dec_varint(d)};

        m.pos.seq = dec_varint(d);
        m.time = dec_time(d);
        return m;
}

/* Bits above VERSION_ALL: the field follows. */
enum {
        HAS_TEMP_STATES = VERSION_ALL + 1,
        HAS_USER = HAS_TEMP_STATES << 1,
        HAS_OTHER = HAS_TEMP_STATES << 2,
        HAS_STEP = HAS_TEMP_STATES << 3,
        HAS_FACTS = HAS_TEMP_STATES << 4
};

void history_version_encode(const struct history_version *v, struct enc *e) {
        unsigned has = (v->temp_states_len > 0 ? HAS_TEMP_STATES : 0u) |
                       (v->other_len > 0 ? HAS_OTHER : 0u) | (v->step_back > 0 ? HAS_STEP : 0u) |
                       (v->caller.uid != 0 || v->caller.gid != 0 ? HAS_USER : 0u) |
                       (author_facts_known(&v->caller.facts) ? HAS_FACTS : 0u);

        enc_varint(e, v->what | has);
        history_mark_encode(v->at, e);
        enc_varint(e, v->node);
        enc_varint(e, (uint32_t)v->caller.pid);
        enc_bytes(e, v->caller.program, strnlen(v->caller.program, LIMIT_PROGRAM));
        history_state_encode(&v->was, v->at.time.sec, e);
        if (has & HAS_USER) {
                enc_varint(e, v->caller.uid);
                enc_varint(e, v->caller.gid);
        }
        if (has & HAS_OTHER)
                enc_bytes(e, v->other, v->other_len);
        if (has & HAS_TEMP_STATES)
                enc_bytes(e, v->temp_states, v->temp_states_len);
        if (has & HAS_STEP)
                enc_varint(e, v->step_back);
        if (has & HAS_FACTS)
                author_facts_encode(&v->caller.facts, v->caller.pid, e);
}

struct history_version history_version_decode(struct dec *d) {
        const uint64_t has = dec_at_most(d, 2 * HAS_FACTS - 1);
        struct history_version v = {.what = has & VERSION_ALL};

        v.at = history_mark_decode(d);
        v.node = dec_varint32(d);
        v.caller.pid = (int32_t)dec_varint32(d);
        dec_padded(d, v.caller.program, LIMIT_PROGRAM, LIMIT_PROGRAM);
        v.was = history_state_decode(d, v.at.time.sec);
        v.caller.uid = has & HAS_USER ? dec_varint32(d) : 0;
        v.caller.gid = has & HAS_USER ? dec_varint32(d) : 0;
        v.other = has & HAS_OTHER ? (const char *)dec_bytes(d, LIMIT_PATH, &v.other_len) : NULL;
        v.temp_states =
                has & HAS_TEMP_STATES ? dec_bytes(d, HISTORY_VALUE_MAX, &v.temp_states_len) : NULL;
        v.step_back = has & HAS_STEP ? dec_at_most(d, v.at.pos.seq) : 0;
        if (has & HAS_FACTS)
                v.caller.facts = author_facts_decode(d, v.caller.pid);
        return v;
}

void history_temp_states_add(const struct history_version *replace, uint64_t seq,
                             const struct path_state *was, struct enc *temp_states) {
        struct path_state state = *was;

        state.mtime = (struct timestamp){replace->at.time.sec, 0}; /* which takes no room */
        enc_varint(temp_states, replace->at.pos.seq - seq);
        history_state_encode(&state, replace->at.time.sec, temp_states);
}

struct path_state history_temp_states_next(const struct history_version *v, struct dec *d,
                                           struct position *ret_pos) {
        *ret_pos = (struct position){v->at.pos.epoch, v->at.pos.seq - dec_varint(d)};
        return history_state_decode(d, v->at.time.sec);
}

struct position history_temporary_before(const struct history_version *v) {
        struct position first = v->at.pos;
        struct dec d;

        dec_init(&d, v->temp_states, v->temp_states_len);
        if (v->temp_states_len > 0)
                (void)history_temp_states_next(v, &d, &first);
        return (struct position){first.epoch, first.seq - 1};
}

bool history_temporary_at(const struct history_version *v, struct position at,
                          struct path_state *ret) {
        struct dec d;

        if (v->temp_states_len == 0)
                return false;
        dec_init(&d, v->temp_states, v->temp_states_len);
        while (d.err == 0 && dec_left(&d) > 0) {
                struct position step;
                const struct path_state was = history_temp_states_next(v, &d, &step);
                if (d.err < 0 || position_cmp(step, at) <= 0)
                        continue;
                *ret = was;
                return was.mode != 0;
        }
        return false;
}

void history_span_encode(const struct history_span *s, struct enc *e) {
        history_mark_encode(s->begin, e);
        history_mark_encode(s->end, e);
        enc_varint(e, s->n_gaps);
        for (size_t i = 0; i < s->n_gaps; i++) {
                history_mark_encode(s->gaps[i].from, e);
                history_mark_encode(s->gaps[i].to, e);
                enc_text(e, s->gaps[i].patterns);
        }
}

void history_span_decode(struct dec *d, struct history_span *ret) {
        ret->begin = history_mark_decode(d);
        ret->end = history_mark_decode(d);
        ret->n_gaps = (size_t)dec_at_most(d, HISTORY_GAPS_MAX);
        for (size_t i = 0; i < ret->n_gaps; i++) {
                ret->gaps[i].from = history_mark_decode(d);
                ret->gaps[i].to = history_mark_decode(d);
                dec_padded(d, ret->gaps[i].patterns, SETTING_TEXT_MAX - 1, SETTING_TEXT_MAX);
        }
}

/* --- values with a CRC */

static uint32_t id_crc(uint64_t id) {
        uint8_t key[8];

        le_put(key, id, sizeof(key));
        return crc32c(0, key, sizeof(key));
}

void history_value_seal(struct enc *e, uint32_t key_crc) {
        if (e->err == 0)
                enc_patch_u32(e, 0, crc32c(key_crc, e->data + 4, e->len - 4));
}

struct dec history_value_unseal(const void *p, size_t n, uint32_t key_crc) {
        struct dec d;

        dec_init(&d, p, n);
        uint32_t crc = dec_u32(&d);
        if (d.err == 0 && crc != crc32c(key_crc, d.p, dec_left(&d)))
                dec_fail(&d);
        return d;
}

/* The CRC is linear: a flipped bit changes it by a value that depends only on the bit's distance
 * from the end, and no two distances have the same one. */
bool history_value_correct(void *key, size_t key_len, uint8_t *value, size_t len) {
        struct dec d;

        if (len < 4 || len > CORRECT_MAX)
                return false;
        dec_init(&d, value, len);
        const uint32_t actual = crc32c(crc32c(0, key, key_len), value + 4, len - 4);
        const uint32_t syndrome = dec_u32(&d) ^ actual;
        if (syndrome == 0)
                return false;
        if ((syndrome & (syndrome - 1)) == 0) {
                le_put(value, actual, 4);
                return true;
        }
        uint32_t effect = 1;
        for (size_t bit = 8 * (key_len + len - 4); bit-- > 0;) {
                effect = effect >> 1 ^ (effect & 1 ? CRC32C_POLY : 0);
                if (effect != syndrome)
                        continue;
                const size_t at = bit / 8;
                uint8_t *byte = at < key_len ? (uint8_t *)key + at : value + 4 + (at - key_len);
                *byte ^= (uint8_t)(1u << bit % 8);
                return true;
        }
        return false;
}

void history_meta_encode(const struct history_meta *m, struct enc *e) {
        enc_u32(e, 0);
        enc_u8(e, m->has_segments ? FORMAT_SEGMENTS : FORMAT_VERSION);
        enc_varint(e, m->serial);
        enc_varint(e, m->next_id);
        enc_varint(e, m->count);
        enc_varint(e, m->bytes);
        enc_varint(e, m->versions_max);
        history_span_encode(&m->span, e);
        if (position_cmp(m->lost.pos, m->span.begin.pos) > 0)
                history_mark_encode(m->lost, e);
        history_value_seal(e, 0);
}

errint_t history_meta_decode(const void *p, size_t n, struct history_meta *ret) {
        struct dec d = history_value_unseal(p, n, 0);

        const uint8_t version = dec_u8(&d);
        if (version < 1 || version > FORMAT_SEGMENTS)
                return d.err < 0 ? d.err : -ENOTSUP;
        ret->has_segments = version == FORMAT_SEGMENTS;
        ret->serial = dec_varint(&d);
        ret->next_id = dec_at_most(&d, INT64_MAX);
        ret->count = dec_varint(&d);
        ret->bytes = dec_varint(&d);
        ret->versions_max = dec_varint(&d);
        history_span_decode(&d, &ret->span);
        ret->lost = dec_left(&d) > 0 ? history_mark_decode(&d) : (struct history_mark){0};
        return dec_finish(&d);
}

uint32_t history_meta_crc(const struct history_meta *m) {
        CLEANUP(enc_done) struct enc e;
        struct dec d;

        enc_init(&e, HISTORY_VALUE_MAX);
        history_meta_encode(m, &e);
        dec_init(&d, e.data, e.len);
        return dec_u32(&d);
}

void history_timeline_encode(struct position end, const struct timeline *t, struct enc *e) {
        enc_u32(e, 0);
        enc_varint(e, end.epoch);
        enc_varint(e, end.seq);
        timeline_encode(t, e);
        history_value_seal(e, 0);
}

errint_t history_timeline_decode(const void *p, size_t n, struct position *ret_end,
                                 struct timeline **ret) {
        struct dec d = history_value_unseal(p, n, 0);

        ret_end->epoch = dec_varint(&d);
        ret_end->seq = dec_varint(&d);
        return timeline_decode(&d, ret);
}

/* A bit for each version, up to the last byte that is not zero. */
static void encode_continues(const struct history_entry *x, struct enc *e) {
        size_t n = x->n;

        while (n > 0 && !x->refs[n - 1].continues)
                n--;
        for (size_t i = 0; i < n; i += 8) {
                unsigned bits = 0;
                for (size_t k = i; k < MIN_OF(i + 8, n); k++)
                        bits |= (unsigned)x->refs[k].continues << k % 8;
                enc_u8(e, (uint8_t)bits);
        }
}

void history_entry_encode(const char *path, const struct history_entry *x, struct enc *e) {
        enc_u32(e, 0);
        enc_varint(e, x->n << 2 | (x->floor.pos.seq > 0 ? 2u : 0u) | x->deleted);
        if (x->floor.pos.seq > 0)
                history_mark_encode(x->floor, e);
        for (size_t i = 0; i < x->n; i++) {
                enc_varint(e, x->refs[i].id - (i > 0 ? x->refs[i - 1].id : 0));
                enc_varint(e, x->refs[i].bytes);
        }
        encode_continues(x, e);
        history_value_seal(e, crc32c(0, path, strlen(path)));
}

errint_t history_entry_decode(const char *path, const void *p, size_t n,
                              struct history_entry *ret) {
        struct dec d = history_value_unseal(p, n, crc32c(0, path, strlen(path)));
        uint64_t id = 0;

        const uint64_t head = dec_at_most(&d, HISTORY_STEPS_MAX << 2 | 3);
        ret->n = (size_t)(head >> 2);
        ret->deleted = head & 1;
        ret->was_bare = ret->n == 0;
        ret->floor = head & 2 ? history_mark_decode(&d) : (struct history_mark){0};
        for (size_t i = 0; i < ret->n; i++) {
                id += dec_at_most(&d, INT64_MAX - id);
                ret->refs[i] = (struct history_ref){.id = id, .bytes = dec_varint32(&d)};
        }
        for (size_t i = 0, bits = 0; i < ret->n; i++) {
                bits = i % 8 != 0 ? bits >> 1 : dec_left(&d) > 0 ? dec_u8(&d) : 0;
                ret->refs[i].continues = bits & 1;
        }
        return dec_finish(&d);
}

/* --- records and blocks */

/* The record of such a content leaves out its size and digest. */
static bool is_verbatim(const struct history_place *place) {
        return place->kind == CONTENT_PLAIN && place->form == FORM_RAW && place->n_extents == 0;
}

void history_record_encode(struct dec version, const struct history_place *place, struct enc *e) {
        bool packed = place->form == FORM_ZSTD && place->n_extents == 0;

        if (is_verbatim(place)) {
                struct history_version v = history_version_decode(&version);
                v.was.size = v.was.check = 0;
                history_version_encode(&v, e);
        } else {
                enc_raw(e, version.p, dec_left(&version));
        }
        enc_varint(e, place->lost      ? TAIL_LOST
                      : place->borrows ? TAIL_BORROWS
                                       : (packed ? place->raw_len : 0) << 2 | place->kind);
}

errint_t history_record_decode(const void *p, size_t n, const uint8_t *inlined, size_t inlined_len,
                               struct history_version *ret, struct history_place *ret_place) {
        CLEANUP(blob_unrefp) struct blob *content = NULL;
        struct dec d;

        dec_init(&d, p, n);
        *ret = history_version_decode(&d);
        const uint64_t tail = dec_at_most(&d, 8 * LIMIT_FILE_SIZE_MAX), raw_len = tail >> 2;
        *ret_place = (struct history_place){.kind = (enum content_kind)(tail & 3),
                                            .form = raw_len > 0 ? FORM_ZSTD : FORM_RAW,
                                            .raw_len = raw_len > 0 ? raw_len : inlined_len,
                                            .stored_len = inlined_len,
                                            .lost = tail == TAIL_LOST,
                                            .borrows = tail == TAIL_BORROWS};
        if (dec_finish(&d) < 0 || !inlined || !is_verbatim(ret_place))
                return dec_finish(&d);
        errint_t r = blob_from_bytes(inlined, inlined_len, &content);
        ret->was.size = inlined_len;
        ret->was.check = version_check(content);
        return r;
}

void history_place_encode(const struct history_place *place, struct enc *e) {
        enc_u8(e, (uint8_t)place->kind);
        enc_u8(e, (uint8_t)place->form);
        enc_varint(e, place->raw_len);
        enc_varint(e, place->stored_len);
        enc_u32(e, place->crc);
        enc_varint(e, place->n_extents);
        for (size_t i = 0; i < place->n_extents; i++) {
                enc_varint(e, place->extents[i].offset);
                enc_varint(e, place->extents[i].length);
        }
}

errint_t history_place_decode(const void *p, size_t n, struct history_place *ret) {
        struct dec d;

        dec_init(&d, p, n);
        struct history_place place = {.kind = (enum content_kind)dec_at_most(&d, CONTENT_PATCH)};
        uint64_t total = 0;

        place.form = (enum content_form)dec_at_most(&d, FORM_ZSTD);
        place.raw_len = dec_at_most(&d, 2 * LIMIT_FILE_SIZE_MAX);
        place.stored_len = dec_at_most(&d, place.raw_len);
        place.crc = dec_u32(&d);
        place.n_extents = (size_t)dec_at_most(&d, OPLOG_EXTENTS_MAX);
        cleanup_free struct oplog_extent *extents = xcalloc(place.n_extents + 1, sizeof(*extents));
        for (size_t i = 0; i < place.n_extents; i++) {
                extents[i].offset = dec_at_most(&d, INT64_MAX);
                extents[i].length = dec_varint32(&d);
                total += extents[i].length;
        }
        if (dec_finish(&d) < 0 || place.kind == CONTENT_NONE || place.stored_len == 0 ||
            total != place.stored_len ||
            (place.form == FORM_RAW && place.stored_len != place.raw_len))
                return -EBADMSG;
        place.extents = steal_pointer(&extents);
        *ret = place;
        return 0;
}

void history_block_done(struct history_block *b) {
        free(b->items);
        enc_done(&b->records);
        enc_done(&b->contents);
        enc_done(&b->paths);
        *b = (struct history_block){0};
}

static void push_item(struct history_block *b, struct history_item item) {
        ARRAY_GROW(b->items, b->n, b->cap, 64);
        b->items[b->n++] = item;
}

void history_block_add(struct history_block *b, uint64_t id, const void *record, size_t record_len,
                       const void *inlined, size_t inlined_len) {
        if (b->n == 0) {
                enc_init(&b->records, HISTORY_VALUE_MAX);
                enc_init(&b->contents, HISTORY_VALUE_MAX);
        }
        enc_varint(&b->records, id - (b->n > 0 ? b->items[b->n - 1].id : 0));
        enc_varint(&b->records, inlined_len);
        enc_varint(&b->records, record_len);
        push_item(b, (struct history_item){.id = id,
                                           .record_at = b->records.len,
                                           .record_len = record_len,
                                           .inlined_at = b->contents.len,
                                           .inlined_len = inlined_len});
        enc_raw(&b->records, record, record_len);
        if (inlined_len > 0)
                enc_raw(&b->contents, inlined, inlined_len);
}

static void enc_compressed(struct enc *e, const struct enc *raw) {
        cleanup_free uint8_t *packed = NULL;
        size_t len = raw->len;

        e->err = e->err < 0 ? e->err : raw->err;
        if (len > 0)
                (void)compress_zstd(raw->data, raw->len, &packed, &len); /* else it stays raw */
        enc_varint(e, raw->len);
        enc_bytes(e, packed ? packed : raw->data, len);
}

/* False: the stream is damaged; `ret` has what could be decoded, and zeros. */
static bool dec_compressed(struct dec *d, struct enc *ret) {
        size_t raw_len = (size_t)dec_at_most(d, HISTORY_VALUE_MAX), len = 0;
        const uint8_t *stored = dec_bytes(d, raw_len, &len);

        enc_init(ret, HISTORY_VALUE_MAX);
        uint8_t *raw = d->err < 0 || raw_len == 0 ? NULL : enc_space(ret, raw_len);
        if (!raw)
                return d->err == 0 && raw_len == 0;
        if (len == raw_len)
                return memcpy(raw, stored, len);
        memset(raw, 0, raw_len);
        return decompress_zstd(stored, len, raw, raw_len) == 0;
}

static uint32_t inlined_crc(const struct history_block *b, const struct history_item *x) {
        return crc32c(0, b->contents.data + x->inlined_at, x->inlined_len);
}

static uint32_t checks_crc(uint64_t key, const struct enc *records, const void *checks, size_t n) {
        return crc32c(crc32c(id_crc(key), records->data, records->len), checks, n);
}

/* A single version has the block's own CRC. */
static void append_checks(const struct history_block *b, struct enc *contents) {
        const size_t checks_at = contents->len;
        uint16_t count = 0;

        for (size_t i = 0; b->n > 1 && i < b->n; i++)
                if (b->items[i].inlined_len > 0) {
                        enc_u32(contents, inlined_crc(b, &b->items[i]));
                        count++;
                }
        if (count == 0)
                return;
        enc_u16(contents, count);
        enc_u8(contents, CHECKS_VERSION);
        if (contents->err == 0)
                enc_u32(contents,
                        checks_crc(history_block_key(b), &b->records, contents->data + checks_at,
                                   contents->len - checks_at));
}

void history_block_encode(const struct history_block *b, struct enc *e) {
        const struct history_item *last = &b->items[b->n - 1];
        CLEANUP(enc_done) struct enc contents;

        enc_init(&contents, HISTORY_VALUE_MAX);
        contents.err = b->contents.err < 0 ? b->contents.err : b->records.err;
        if (contents.err == 0 && last->inlined_at + last->inlined_len > 0)
                enc_raw(&contents, b->contents.data, last->inlined_at + last->inlined_len);
        history_labels_encode(b, &contents);
        if (contents.err == 0)
                append_checks(b, &contents);
        enc_u32(e, 0);
        enc_compressed(e, &b->records);
        enc_compressed(e, &contents);
        history_value_seal(e, id_crc(history_block_key(b)));
}

/* Lists the items of b->records, whose inline contents have at most so many bytes. */
static errint_t find_items(struct history_block *b, uint64_t key, size_t contents_len) {
        struct history_item x = {0};
        struct dec d;

        if (b->records.len == 0)
                return -EBADMSG;
        dec_init(&d, b->records.data, b->records.len);
        while (d.err == 0 && dec_left(&d) > 0) {
                x.id += dec_at_most(&d, key - x.id);
                x.inlined_at += x.inlined_len;
                x.inlined_len = (size_t)dec_at_most(&d, contents_len - x.inlined_at);
                const uint8_t *record = dec_bytes(&d, HISTORY_VALUE_MAX, &x.record_len);
                x.record_at = record ? (size_t)(record - b->records.data) : 0;
                push_item(b, x);
        }
        return d.err < 0 || x.id != key ? -EBADMSG : 0;
}

/* The CRCs of the inline contents. They follow the contents, where version 0.2.0 ignores them. */
static bool find_checks(uint64_t key, const struct history_block *b, struct dec *ret) {
        struct dec d;

        if (b->contents.len < CHECKS_TAIL)
                return false;
        const uint8_t *tail = b->contents.data + b->contents.len - CHECKS_TAIL;
        dec_init(&d, tail, CHECKS_TAIL);
        const size_t len = 4 * (size_t)dec_u16(&d);
        if (dec_u8(&d) != CHECKS_VERSION || len > b->contents.len - CHECKS_TAIL)
                return false;
        dec_init(ret, tail - len, len);
        return dec_u32(&d) == checks_crc(key, &b->records, tail - len, len + CHECKS_TAIL - 4);
}

/* They lie between the inline contents and the checks. */
static errint_t find_labels(uint64_t key, struct history_block *b) {
        const struct history_item *last = &b->items[b->n - 1];
        const size_t begin = last->inlined_at + last->inlined_len;
        size_t end = b->contents.len;
        struct dec checks;

        if (begin > 0 && b->n > 1 && find_checks(key, b, &checks))
                end -= dec_left(&checks) + CHECKS_TAIL;
        if (end <= begin)
                return 0;
        return history_labels_decode(b->contents.data + begin, end - begin, b);
}

errint_t history_block_decode(uint64_t key, const void *p, size_t n, struct history_block *ret) {
        CLEANUP(history_block_done) struct history_block b = {0};
        struct dec d = history_value_unseal(p, n, id_crc(key));

        if (!dec_compressed(&d, &b.records) || !dec_compressed(&d, &b.contents) ||
            dec_finish(&d) < 0 || find_items(&b, key, b.contents.len) < 0 ||
            find_labels(key, &b) < 0)
                return -EBADMSG;
        *ret = b;
        memset(&b, 0, sizeof(b)); /* moved */
        return 0;
}

errint_t history_block_salvage(uint64_t key, const void *p, size_t n, struct history_block *ret) {
        CLEANUP(history_block_done) struct history_block b = {0};
        struct dec d, checks;

        dec_init(&d, p, n);
        (void)dec_u32(&d); /* known to be wrong */
        if (!dec_compressed(&d, &b.records))
                return -EBADMSG;
        (void)dec_compressed(&d, &b.contents); /* the checks tell what is left */
        if (!find_checks(key, &b, &checks) || find_items(&b, key, b.contents.len) < 0)
                return -EBADMSG;
        for (struct history_item *x = b.items; x < b.items + b.n; x++)
                x->damaged = x->inlined_len > 0 && dec_u32(&checks) != inlined_crc(&b, x);
        *ret = b;
        memset(&b, 0, sizeof(b)); /* moved */
        return 0;
}

errint_t history_item_decode(const struct history_block *b, const struct history_item *x,
                             struct history_version *ret, struct history_place *ret_place) {
        return history_record_decode(b->records.data + x->record_at, x->record_len,
                                     x->inlined_len > 0 ? b->contents.data + x->inlined_at : NULL,
                                     x->inlined_len, ret, ret_place);
}

/* --- patches: varint bytes of the next content that stay, varint size, then ranges to the end,
 * each a varint gap and bytes. A chunk has at most one. */

static const uint8_t zeros[BLOB_CHUNK];

/* One chunk, padded with zeros to `len`; without a copy where the blob has it in one piece. */
static const uint8_t *chunk_at(const struct blob *b, uint64_t offset, size_t len, uint8_t *buffer) {
        const uint8_t *p = zeros;
        size_t n = blob_span(b, offset, &p);

        if (n == 0 || n >= len)
                return p;
        n = blob_read(b, offset, buffer, len);
        memset(buffer + n, 0, len - n);
        return buffer;
}

bool history_patch_encode(const struct blob *old, const struct blob *next, struct enc *e) {
        uint8_t old_buffer[BLOB_CHUNK], next_buffer[BLOB_CHUNK];
        uint64_t size = blob_size(old), end = 0;

        enc_varint(e, MIN_OF(size, blob_size(next)));
        enc_varint(e, size);
        for (uint64_t offset = 0; offset < size; offset += BLOB_CHUNK) {
                size_t from = 0, to = (size_t)MIN_OF(BLOB_CHUNK, size - offset);
                const uint8_t *a = chunk_at(old, offset, to, old_buffer);
                const uint8_t *b = chunk_at(next, offset, to, next_buffer);
                if (a == b || memcmp(a, b, to) == 0)
                        continue;
                while (a[from] == b[from])
                        from++;
                while (a[to - 1] == b[to - 1])
                        to--;
                enc_varint(e, offset + from - end);
                enc_bytes(e, a + from, to - from);
                end = offset + to;
        }
        if (end > 0 || size > blob_size(next))
                return true;
        enc_reset(e);
        return false;
}

errint_t history_patch_apply(const void *p, size_t n, struct blob *next, struct blob **ret) {
        g_autoptr(GArray) extents = g_array_new(FALSE, FALSE, sizeof(struct extent));
        cleanup_free uint8_t *data = try_malloc(n + 1);
        size_t len = 0;
        struct dec d;

        if (!data)
                return -ENOMEM;
        dec_init(&d, p, n);
        uint64_t keep = dec_varint(&d), size = dec_at_most(&d, LIMIT_FILE_SIZE_MAX), end = 0;
        while (d.err == 0 && dec_left(&d) > 0) {
                struct extent x = {.offset = end + dec_at_most(&d, size - end)};
                size_t length = 0;
                const uint8_t *bytes = dec_bytes(&d, (size_t)(size - x.offset), &length);
                if (!bytes || length == 0)
                        return -EBADMSG;
                memcpy(data + len, bytes, length);
                len += length;
                x.length = length;
                end = x.offset + length;
                g_array_append_val(extents, x);
        }
        if (d.err < 0 || keep > size)
                return -EBADMSG;
        return blob_edit(next, MIN_OF(keep, blob_size(next)), (void *)extents->data, extents->len,
                         data, len, size, ret);
}
