/* tail_frames.c: see tail_frames.h. */
#include "tail_frames.h"

#include "tail_v1.h"

#include <nettle/chacha.h>

#define TAIL_VERSION 2u
#define MARK_SIZE    8u
#define NUMBER_SIZE  2u
#define CHECKED_SIZE (TAIL_CELL - (2 * MARK_SIZE) - 4)
#define DATA_SIZE    (CHECKED_SIZE - NUMBER_SIZE)
#define LENGTHS_SIZE 8u

static_assert(TAIL_CELL <= 512 - 4, "at most one sector ends in a cell, besides SQLite's pointer");
static_assert(HOME_TAIL_MAX / TAIL_CELL <= UINT16_MAX, "a frame's number has 16 bits");

static uint32_t u32_at(const uint8_t *p) {
        struct dec d;

        dec_init(&d, p, 4);
        return dec_u32(&d);
}

/* --- cells */

static uint32_t tag_of(const uint8_t key[TAIL_KEY_SIZE]) {
        return crc32c(0, key, TAIL_KEY_SIZE) | 1;
}

static uint32_t tag_crc(uint32_t tag) {
        uint8_t bytes[4];

        le_put(bytes, tag, sizeof(bytes));
        return crc32c(0, bytes, sizeof(bytes));
}

static void cell_encode(uint32_t tag, unsigned number, const uint8_t *data, struct enc *e) {
        uint8_t checked[CHECKED_SIZE];

        le_put(checked, number, NUMBER_SIZE);
        memcpy(checked + NUMBER_SIZE, data, DATA_SIZE);
        enc_u32(e, tag);
        enc_u32(e, tag_crc(tag));
        enc_raw(e, checked, sizeof(checked));
        enc_u32(e, crc32c(tag_crc(tag), checked, sizeof(checked)));
        enc_u32(e, tag);
        enc_u32(e, tag_crc(tag));
}

void tail_blank_encode(struct enc *e) {
        cell_encode(0, 0, (const uint8_t[DATA_SIZE]){0}, e);
}

static bool is_mark(const uint8_t *p) {
        return u32_at(p + 4) == tag_crc(u32_at(p));
}

static const uint8_t *last_mark(const uint8_t *cell) {
        return cell + TAIL_CELL - MARK_SIZE;
}

bool tail_cell_is_marked(const uint8_t *cell) {
        return is_mark(cell) && is_mark(last_mark(cell));
}

static bool has_other_tag(const uint8_t *cell, uint32_t tag) {
        return (is_mark(cell) && u32_at(cell) != tag) ||
               (is_mark(last_mark(cell)) && u32_at(last_mark(cell)) != tag);
}

/* The number of the frame that the cell is a sound part of, or 0. */
static unsigned number_in(const uint8_t *cell, uint32_t tag) {
        const uint8_t *checked = cell + MARK_SIZE;

        if (u32_at(checked + CHECKED_SIZE) != crc32c(tag_crc(tag), checked, CHECKED_SIZE))
                return 0;
        return u32_at(checked) & UINT16_MAX;
}

/* --- the head */

void tail_head_encode(const struct tail_base *base, enum tail_status status, const uint8_t *key,
                      struct enc *e) {
        static const uint8_t no_key[TAIL_KEY_SIZE];
        const struct tail_frame frame = {.number = status,
                                         .body = status == TAIL_HAS_FRAMES ? key : no_key,
                                         .len = TAIL_KEY_SIZE};

        tail_header_encode(base, TAIL_VERSION, &frame, e);
}

bool tail_head_says(const uint8_t *head, const struct tail_base *base, enum tail_status status) {
        struct tail_header h;

        if (!tail_header_decode(head, base, &h) || tail_header_is_later(&h, base))
                return false;
        return h.version == TAIL_VERSION && h.frame.number == status &&
               (status == TAIL_EMPTY || h.history == base->history);
}

bool tail_frames_leave_first_row(const struct home_tail *tail, const struct tail_base *base) {
        const uint8_t *last = tail->data + (HOME_TAIL_ROW / TAIL_CELL * TAIL_CELL);

        return tail_head_says(tail->data, base, TAIL_HAS_FRAMES) &&
               u32_at(last) == tag_of(tail->data + TAIL_HEADER_SIZE);
}

/* --- frames */

static void begin_cipher(struct chacha_ctx *cipher, const uint8_t key[TAIL_KEY_SIZE],
                         unsigned number) {
        uint8_t padded[CHACHA_KEY_SIZE] = {0};
        uint8_t nonce[CHACHA_NONCE_SIZE];

        memcpy(padded, key, TAIL_KEY_SIZE);
        le_put(nonce, number, sizeof(nonce));
        chacha_set_key(cipher, padded);
        chacha_set_nonce(cipher, nonce);
}

/* In place. Decrypting is the same. */
static void encrypt_frame(const uint8_t key[TAIL_KEY_SIZE], unsigned number, uint8_t *p, size_t n) {
        struct chacha_ctx cipher;

        begin_cipher(&cipher, key, number);
        chacha_crypt(&cipher, n, p, p);
}

static size_t cells_for(size_t body_len) {
        return (LENGTHS_SIZE + body_len + DATA_SIZE - 1) / DATA_SIZE;
}

void tail_frame_encode(const uint8_t key[TAIL_KEY_SIZE], const struct tail_frame *frame,
                       struct enc *e) {
        const size_t cells = cells_for(frame->len);
        cleanup_free uint8_t *data = xcalloc(cells, DATA_SIZE);

        le_put(data, frame->len, 4);
        le_put(data + 4, frame->raw_len, 4);
        memcpy(data + LENGTHS_SIZE, frame->body, frame->len);
        encrypt_frame(key, frame->number, data, cells * DATA_SIZE);
        for (size_t i = 0; i < cells; i++)
                cell_encode(tag_of(key), frame->number, data + (i * DATA_SIZE), e);
}

struct tail_walk {
        const uint8_t *tail, *key;
        uint32_t tag;
        size_t at, end; /* in cells */
        unsigned number;
        struct enc data; /* of that frame, as far as it has been read */
};

/* -ENODATA: the cell was not written. */
static errint_t take_cell(struct tail_walk *w) {
        if (w->at == w->end)
                return -ENODATA;
        const uint8_t *cell = w->tail + (w->at * TAIL_CELL);
        if (number_in(cell, w->tag) != w->number)
                return has_other_tag(cell, w->tag) ? -ENODATA : -EBADMSG;
        enc_raw(&w->data, cell + MARK_SIZE + NUMBER_SIZE, DATA_SIZE);
        w->at++;
        return w->data.err;
}

static errint_t take_frame(struct tail_walk *w, struct tail_frame *ret) {
        uint8_t lengths[LENGTHS_SIZE];

        enc_reset(&w->data);
        errint_t r = take_cell(w);
        if (r < 0)
                return r;
        memcpy(lengths, w->data.data, sizeof(lengths));
        encrypt_frame(w->key, w->number, lengths, sizeof(lengths));
        const size_t len = u32_at(lengths), raw_len = u32_at(lengths + 4);
        if (len > HOME_TAIL_MAX || cells_for(len) - 1 > w->end - w->at || raw_len > TAIL_RAW_MAX)
                return -EBADMSG;
        for (size_t i = 1; r == 0 && i < cells_for(len); i++)
                r = take_cell(w);
        if (r < 0)
                return r;
        encrypt_frame(w->key, w->number, w->data.data, w->data.len);
        *ret = (struct tail_frame){w->number, w->data.data + LENGTHS_SIZE, len, raw_len};
        return 0;
}

/* The first cell that does not end in the row in which this one begins. */
static size_t end_of_row(size_t cell) {
        const size_t row = cell * TAIL_CELL / HOME_TAIL_ROW;

        return (row + 1) * HOME_TAIL_ROW / TAIL_CELL;
}

void tail_find_spent(const struct home_tail *tail, bool *spent) {
        struct {
                uint32_t tag;
                unsigned number;
                size_t at;
        } last = {};

        for (size_t at = tail->size / TAIL_CELL; at-- > 1;) {
                const uint8_t *cell = tail->data + (at * TAIL_CELL);
                const uint32_t tag = u32_at(cell);
                const unsigned number = number_in(cell, tag);
                if (number == 0 || at >= end_of_row(at))
                        continue;
                if (tag == last.tag && last.at < end_of_row(at))
                        spent[at] = number < last.number;
                else
                        last = (typeof(last)){tag, number, at};
        }
}

/* It looks only to the end of the row, since a slow dump reads the next one at a later time. */
static bool later_frame_follows(const struct tail_walk *w) {
        const size_t end = MIN_OF(w->end, end_of_row(w->at));

        for (size_t at = w->at; at < end; at++) {
                const uint8_t *cell = w->tail + (at * TAIL_CELL);
                if (u32_at(cell) == w->tag && number_in(cell, w->tag) > w->number)
                        return true;
        }
        return false;
}

static errint_t walk_frames(const struct home_tail *tail, const uint8_t *key, tail_frame_fn fn,
                            void *ctx) {
        struct tail_walk w = {.tail = tail->data,
                              .key = key,
                              .tag = tag_of(key),
                              .at = 1,
                              .end = tail->size / TAIL_CELL,
                              .number = 1};
        struct tail_frame frame;
        errint_t r;

        enc_init(&w.data, HOME_TAIL_MAX);
        while ((r = take_frame(&w, &frame)) == 0 && (r = fn(ctx, &frame)) == 0)
                w.number++;
        enc_done(&w.data);
        if (r != -ENODATA)
                return r;
        return later_frame_follows(&w) ? -EBADMSG : 0;
}

static bool has_any_mark(const struct home_tail *tail) {
        for (size_t at = TAIL_CELL; at + TAIL_CELL <= tail->size; at += TAIL_CELL)
                if (tail_cell_is_marked(tail->data + at))
                        return true;
        return false;
}

errint_t tail_each_frame(const struct home_tail *tail, const struct tail_base *base,
                         tail_frame_fn fn, void *ctx) {
        struct tail_header h;
        const bool has_head = tail_header_decode(tail->data, base, &h);

        if (!has_head && has_any_mark(tail))
                return -EBADMSG;
        if (!has_head || h.version == 1)
                return tail_v1_each_frame(tail->data, base, fn, ctx);
        if (tail_header_is_later(&h, base) && h.history != base->history)
                return -EBADMSG;
        if (h.frame.number == TAIL_EMPTY || h.history != base->history)
                return 0;
        if (h.version != TAIL_VERSION)
                return -ENOTSUP;
        if (h.frame.number == TAIL_STALE)
                return -ESTALE;
        if (h.frame.len != TAIL_KEY_SIZE || !tail_header_has_body(&h, TAIL_CELL))
                return -EBADMSG;
        return walk_frames(tail, h.frame.body, fn, ctx);
}
