/* rise.c: see rise.h. */
#include "rise.h"

#include "direct.h"

static uint64_t rise_number(const struct repl *r) {
        return MAX_OF(r->config.continuation.next_number, UINT64_C(1));
}

void rise_start(struct repl *r) {
        PRE(r->next_number == rise_number(r));
        r->next_number++;
}

/* If a request is under way, a rise has gone before it. */
static bool is_due(const struct repl *r) {
        return state_feature_level(r->state) < FEATURE_LEVEL_OLDEST &&
               r->next_apply == r->next_send && !repl_variant(VARIANT_NO_RISE);
}

/* The machine has no clock, so the rise has the time of the request. */
static struct timestamp time_of(const struct opbuf *b) {
        cleanup_free void *scratch = NULL;
        struct op op;
        errint_t error = op_decode(b->bytes + b->head_at, b->head_len, b->bytes + b->payload_at,
                                   b->payload_len, &op, &scratch);

        return error == 0 ? op.time : (struct timestamp){0};
}

static void encode_head(const struct repl *r, struct enc *e) {
        char text[FEATURE_LEVEL_TEXT];
        struct op op = feature_level_operation(FEATURE_LEVEL_OLDEST, text);

        op.time = time_of(r->next_send->op);
        op.origin = (struct op_origin){.node = r->config.node,
                                       .incarnation = r->config.incarnation,
                                       .number = rise_number(r),
                                       .lowest_waiting = rise_number(r)};
        errint_t error = op_encode_head(&op, e);
        POST(error == 0);
}

void rise_send_if_due(struct repl *r) {
        if (!is_due(r))
                return;
        CLEANUP(enc_done) struct enc head;
        enc_init(&head, OP_HEAD_MAX);
        encode_head(r, &head);
        CLEANUP(opbuf_unrefp) struct opbuf *op = opbuf_new(head.data, head.len, NULL, 0);

        CLEANUP(enc_done) struct enc body;
        enc_init(&body, WIRE_BODY_MAX);
        wire_traffic_encode(&(struct wire_traffic){.epoch = r->choice.epoch}, &body);
        enc_raw(&body, op->bytes, op->len);
        POST(!body.err);
        send_message(r, WIRE_TRAFFIC, body.data, body.len, NULL, 0);
        direct_follow(r, r->own_number);
}

bool rise_is_own(const struct repl *r, const struct wire_op *op) {
        cleanup_free void *scratch = NULL;
        struct op decoded;

        return op_decode(op->head, op->head_len, NULL, 0, &decoded, &scratch) == 0 &&
               decoded.origin.incarnation == r->config.incarnation &&
               decoded.origin.number == rise_number(r);
}
