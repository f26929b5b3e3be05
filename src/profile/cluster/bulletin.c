/* bulletin.c: see bulletin.h. */
#include "bulletin.h"

#include "site.h"

#define VERSION 1u

enum { RECORD_VALUE = 1, RECORD_ENTRY = 2 };

static void enc_terminated(struct enc *e, const char *text) {
        enc_bytes(e, text, strlen(text) + 1);
}

void bulletin_begin(struct enc *e, const char *node) {
        enc_u8(e, VERSION);
        enc_terminated(e, node);
}

void bulletin_put_value(struct enc *e, const struct status_value *v) {
        enc_u8(e, RECORD_VALUE);
        enc_terminated(e, v->key);
        enc_varint(e, v->age_ms);
        enc_bytes(e, v->data, v->len);
}

void bulletin_put_entry(struct enc *e, const struct log_entry *x) {
        enc_u8(e, RECORD_ENTRY);
        enc_varint(e, x->uid);
        enc_varint(e, x->time);
        enc_u8(e, x->priority);
        enc_varint(e, x->pid);
        enc_terminated(e, x->node);
        enc_terminated(e, x->user);
        enc_terminated(e, x->tag);
        enc_terminated(e, x->text);
}

static const char *dec_terminated(struct dec *d, size_t max) {
        size_t size = 0;
        const char *text = (const char *)dec_bytes(d, max, &size);

        if (!d->err && size > 0 && strnlen(text, size) == size - 1)
                return text;
        dec_fail(d);
        return "";
}

static void read_value(struct dec *d, const char *node, const struct bulletin_reader *reader) {
        struct status_value v = {.key = dec_terminated(d, NAME_SIZE)};

        v.age_ms = dec_varint32(d);
        v.data = dec_bytes(d, STATUS_VALUE_MAX, &v.len);
        if (!d->err)
                reader->value(reader->ctx, node, &v);
}

static void read_entry(struct dec *d, const struct bulletin_reader *reader) {
        struct log_entry x = {.uid = dec_varint32(d)};

        x.time = dec_varint32(d);
        x.priority = dec_u8(d);
        x.pid = dec_varint32(d);
        x.node = dec_terminated(d, NAME_SIZE);
        x.user = dec_terminated(d, NAME_SIZE);
        x.tag = dec_terminated(d, NAME_SIZE);
        x.text = dec_terminated(d, LOG_TEXT_MAX);
        if (!d->err)
                reader->entry(reader->ctx, &x);
}

errint_t bulletin_read(const void *p, size_t n, const struct bulletin_reader *reader) {
        struct dec d;

        dec_init(&d, p, n);
        if (dec_u8(&d) != VERSION)
                dec_fail(&d);
        const char *node = dec_terminated(&d, NAME_SIZE);
        while (!d.err && dec_left(&d) > 0) {
                uint8_t kind = dec_u8(&d);
                if (kind == RECORD_VALUE)
                        read_value(&d, node, reader);
                else if (kind == RECORD_ENTRY)
                        read_entry(&d, reader);
                else
                        dec_fail(&d);
        }
        return dec_finish(&d);
}
