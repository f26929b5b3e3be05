/* fuzz_wire.c: the decoders of messages against any bytes. Input: a choice, then a body; or, with choice 0, a whole message.
 *
 * Checked: nothing is read outside; what was decoded encodes to the same bytes, where the form is fixed. */
#include "core/clusterlog.h"
#include "core/nodestatus.h"
#include "catchup/transfer.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void same(const struct enc *e, const uint8_t *p, size_t n) {
        POST(!e->err && e->len == n && (n == 0 || memcmp(e->data, p, n) == 0));
}

static void state(const uint8_t *p, size_t n, struct enc *e) {
        struct wire_state s;
        if (wire_state_decode(p, n, &s) < 0)
                return;
        wire_state_encode(&s, e);
        same(e, p, e->len);
}

static void traffic(const uint8_t *p, size_t n, struct enc *e) {
        struct wire_traffic t;
        struct wire_op op;
        struct dec d;
        dec_init(&d, p, n);
        if (wire_traffic_decode(&d, &t) < 0)
                return;
        wire_traffic_encode(&t, e);
        while (wire_op_decode(&d, &op)) {
                POST(op.head_len <= OP_HEAD_MAX && op.payload_len <= OP_PAYLOAD_MAX);
                CLEANUP(opbuf_unrefp) struct opbuf *b = opbuf_new(op.head, op.head_len, op.payload, op.payload_len);
                enc_raw(e, b->bytes, b->len);
        }
        if (!d.err)
                same(e, p, n);
}

static void ask(const uint8_t *p, size_t n, struct enc *e) {
        struct transfer_head h;
        struct wish w;
        struct dec d;
        dec_init(&d, p, n);
        transfer_head_decode(&d, &h);
        transfer_head_encode(&h, e);
        while (wish_decode(&d, &w))
                wish_encode(&w, e);
        if (!d.err)
                same(e, p, n);
}

static void give(const uint8_t *p, size_t n, struct enc *e) {
        struct transfer_head h;
        struct piece piece;
        struct dec d;
        dec_init(&d, p, n);
        transfer_head_decode(&d, &h);
        transfer_head_encode(&h, e);
        while (piece_decode(&d, &piece)) {
                POST(piece.offset + piece.len <= piece.total && piece.total <= TRANSFER_OBJECT_MAX);
                piece_encode(&piece, e);
        }
        if (!d.err)
                same(e, p, n);
}

/* A set that is taken can be walked, and changed into another that is one. */
static void status(const uint8_t *p, size_t n) {
        CLEANUP(enc_done) struct enc next = {0};
        struct nodestatus_item x;
        uint64_t generation;
        char key[NODESTATUS_KEY_MAX + 1];
        if (nodestatus_check(p, n, &generation) < 0)
                return;
        struct dec d = nodestatus_begin(p, n);
        while (nodestatus_next(&d, &x)) {
                memcpy(key, x.key, x.key_len);
                key[x.key_len] = '\0';
                enc_init(&next, 2 * NODESTATUS_MAX);
                POST(nodestatus_set(p, n, key, NULL, 0, x.time, &next) == 0);
                POST(nodestatus_check(next.data, next.len, &generation) == 0);
                enc_done(&next);
        }
        enc_init(&next, 2 * NODESTATUS_MAX);
        if (nodestatus_set(p, n, "another", "x", 1, (struct timestamp){0}, &next) == 0)
                POST(nodestatus_check(next.data, next.len, &generation) == 0);
}

static void close_notice(const uint8_t *p, size_t n) {
        struct close_notice notice;
        uint8_t again[CLOSE_NOTICE_SIZE];
        if (close_notice_decode(p, n, &notice) < 0)
                return;
        close_notice_encode(&notice, again);
        POST(n == sizeof(again) && memcmp(again, p, n) == 0);
}

static void messages(const uint8_t *p, size_t n, struct enc *e) {
        CLEANUP(clusterlog_freep) struct clusterlog *l = NULL;
        struct setting_change who;
        (void)setting_change_decode(p, n, &who);
        if (clusterlog_decode(p, n, &l) < 0)
                return;
        POST(clusterlog_is_sound(l));
        (void)clusterlog_encode(l, e);
        same(e, p, n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(enc_done) struct enc e = {0};
        struct wire_header h;
        struct wire_joined j;
        struct wire_part part;
        struct transfer_begin b;
        struct record rec;
        const uint8_t *body;
        size_t len;
        if (size == 0)
                return 0;
        const uint8_t *p = data + 1;
        size_t n = size - 1;
        enc_init(&e, 4 * MIB);
        switch (data[0] % 11) {
        case 0:
                (void)wire_decode(p, n, &h, &body, &len); /* any answer is right that reads nothing outside */
                break;
        case 1:
                state(p, n, &e);
                break;
        case 2:
                if (wire_joined_decode(p, n, &j) == 0) {
                        wire_joined_encode(&j, &e);
                        same(&e, p, n);
                }
                break;
        case 3:
                traffic(p, n, &e);
                break;
        case 4:
                if (wire_part_decode(p, n, &part) == 0) {
                        POST(part.offset + part.len <= part.total);
                        wire_part_encode(&part, &e);
                        same(&e, p, WIRE_PART_HEAD);
                }
                break;
        case 5:
                ask(p, n, &e);
                break;
        case 6:
                give(p, n, &e);
                break;
        case 7:
                (void)transfer_begin_decode(p, n, &b);
                break;
        case 8:
                (void)record_decode(p, n, &rec);
                break;
        case 9:
                status(p, n);
                close_notice(p, n);
                break;
        default:
                messages(p, n, &e);
                break;
        }
        return 0;
}
