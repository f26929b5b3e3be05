/* herald_backlog.c: see herald_backlog.h. */
#include "herald_backlog.h"

#include "herald_queue.h"

static void encode_name(const struct herald_name *name, struct enc *e) {
        enc_varint(e, name->dir);
        enc_bytes(e, name->text, name->len);
}

void herald_entry_encode(const struct herald_entry *x, struct enc *e) {
        enc_u8(e, (uint8_t)x->kind);
        enc_varint(e, x->bits);
        enc_u8(e, x->is_dir);
        enc_varint(e, x->ino);
        enc_varint(e, x->replaced);
        enc_varint(e, x->seq);
        enc_u32(e, x->writer);
        encode_name(&x->from, e);
        encode_name(&x->to, e);
}

static void decode_name(struct herald_name *name, struct dec *d) {
        size_t len = 0;

        name->dir = dec_varint(d);
        const uint8_t *text = dec_bytes(d, LIMIT_NAME, &len);
        if (d->err || len == 0)
                return;
        name->len = (uint16_t)len;
        memcpy(name->text, text, len);
}

struct herald_entry *herald_entry_decode(struct dec *d) {
        cleanup_free struct herald_entry *x = NEW(struct herald_entry);
        unsigned kind = dec_u8(d);

        x->bits = (unsigned)dec_varint(d);
        x->is_dir = dec_u8(d) != 0;
        x->ino = dec_varint(d);
        x->replaced = dec_varint(d);
        x->seq = dec_varint(d);
        x->writer = dec_u32(d);
        decode_name(&x->from, d);
        decode_name(&x->to, d);
        if (d->err || kind > HERALD_TOUCH) {
                dec_fail(d);
                return NULL;
        }
        x->kind = (enum herald_kind)kind;
        return steal_pointer(&x);
}

bool herald_backlog_push(struct herald_backlog *b, const struct herald_entry *x) {
        if (b->n == 0) {
                herald_backlog_clear(b);
                enc_init(&b->bytes, HERALD_BACKLOG_BYTES);
        }
        herald_entry_encode(x, &b->bytes);
        if (b->bytes.err) /* stays until the entries before this one have been taken */
                return false;
        b->end = b->bytes.len;
        b->n++;
        b->queued_ms = MAX_OF(b->queued_ms, x->queued_ms);
        return true;
}

struct herald_entry *herald_backlog_pop(struct herald_backlog *b) {
        struct dec d;

        if (b->n == 0)
                return NULL;
        dec_init(&d, b->bytes.data + b->begin, b->end - b->begin);
        struct herald_entry *x = herald_entry_decode(&d);
        POST(x != NULL);
        x->queued_ms = b->queued_ms;
        b->begin = b->end - dec_left(&d);
        if (--b->n == 0)
                herald_backlog_clear(b);
        return x;
}

void herald_backlog_encode(const struct herald_backlog *b, struct enc *e) {
        if (b->n > 0)
                enc_raw(e, b->bytes.data + b->begin, b->end - b->begin);
}

void herald_backlog_clear(struct herald_backlog *b) {
        enc_done(&b->bytes);
        *b = (struct herald_backlog){0};
}
