/* fuzz_txn.c: transactions as the control socket takes them, one after the other: u16 length of
 * the table, u16 length of contents and table, those bytes.
 *
 * Checked: what is accepted passes through an operation's head unchanged; it changes everything or
 * nothing; its steps cover its change set; the tree keeps its invariants. */
#include "core/discarded.h"
#include "core/txn_message.h"

#include <glib.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* A frame may promise much: allocating it is not what is looked for. */
static bool is_small(const struct op *op) {
        struct txn_reader r;
        struct txn_entry e;
        uint64_t bytes = 0;

        for (txn_reader_init(&r, op); txn_next(&r, &e);)
                bytes += e.stored.raw_len;
        return bytes <= MIB;
}

static void apply(struct tree *t, const struct op *op, uint64_t seq) {
        CLEANUP(change_set_done) struct change_set changes = {0};
        CLEANUP(discarded_freep) struct discarded *wanted = NEW(struct discarded);
        CLEANUP(enc_done) struct enc head;
        const struct hash128 before = tree_digest(t);
        struct op_result result;
        void *scratch = NULL;
        struct op back;
        size_t items = 0;

        enc_init(&head, OP_HEAD_MAX);
        POST(op_encode_head(op, &head) == 0);
        POST(op_decode(head.data, head.len, op->payload.data, op->payload.len, &back, &scratch) ==
             0);
        POST(!scratch && back.txn.table_len == op->txn.table_len &&
             memcmp(back.txn.table, op->txn.table, op->txn.table_len) == 0);
        g_autofree char *message = txn_message(&back);
        POST(!message || (message[0] && strlen(message) <= TXN_MESSAGE_MAX));
        errint_t listed = txn_list_wanted(t, &back, wanted);
        POST(tree_apply(t, &back, seq, &changes, &result) == 0);
        POST(result.error < 0 ? changes.n == 0 : listed == 0 && changes.n_steps == result.offset);
        POST((changes.n == 0) == hash128_equal(before, tree_digest(t)));
        for (size_t i = 0; i < changes.n_steps; i++) {
                POST(changes.steps[i].first == items && changes.steps[i].n > 0);
                items += changes.steps[i].n;
        }
        POST(items == changes.n);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        CLEANUP(tree_freep) struct tree *t = tree_new();
        char fault[200];
        struct dec d;

        dec_init(&d, data, size);
        for (uint64_t seq = 1; d.err == 0 && dec_left(&d) > 0; seq++) {
                size_t table_len = dec_u16(&d), n = dec_u16(&d);
                const uint8_t *p = dec_raw(&d, n);
                struct op op = {.time.sec = (int64_t)seq};
                if (d.err == 0 && txn_from_bytes(p, n, table_len, &op) == 0 && is_small(&op))
                        apply(t, &op, seq);
        }
        POST(tree_check(t, fault, sizeof(fault)) == 0);
        return 0;
}
