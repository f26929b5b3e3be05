/* conflict.c: requests of this node that the cluster's history lacks, and the inode numbers that lost operations had taken. */
#include "machine.h"

#include "core/op_traits.h"

/* One request that was given up. Kept unless the history has it. */
bool conflict_one(struct repl *r, const struct state *now, struct opbuf *b, struct position pos) {
        struct op op;
        void *scratch = NULL;
        if (op_decode(b->bytes + b->head_at, b->head_len, b->bytes + b->payload_at, b->payload_len, &op, &scratch) < 0)
                return false;
        repl_free_later(r, scratch);
        if (op_is_lock(op.kind)) /* whoever held it is told otherwise, and nobody wants it back */
                return false;
        bool known = op.origin.incarnation != 0 &&
                     sessions_find(now->sessions, op.origin.node, op.origin.incarnation, op.origin.number, NULL) != SESSION_NEW;
        if (known)
                return false;
        struct repl_effect *e = repl_effect(r, EFFECT_CONFLICT);
        e->conflict.head = b->bytes + b->head_at;
        e->conflict.head_len = b->head_len;
        e->conflict.payload = op.payload;
        e->conflict.pos = pos;
        repl_hold(r, opbuf_ref(b));
        return true;
}

static bool result_in(const struct state *s, const struct op_origin *o, struct op_result *ret) {
        return o->incarnation != 0 && sessions_find(s->sessions, o->node, o->incarnation, o->number, ret) == SESSION_KNOWN;
}

/* May it have given out a number? *ret_same: and if so, the other history has given the same one to the same file. */
static bool takes_number(struct repl *r, const struct state *now, const struct opbuf *b, bool *ret_same) {
        struct op op;
        struct op_result ours, theirs;
        void *scratch = NULL;
        *ret_same = false;
        if (op_decode(b->bytes + b->head_at, b->head_len, b->bytes + b->payload_at, b->payload_len, &op, &scratch) < 0)
                return true;
        free(scratch); /* neither kind nor origin is in it */
        *ret_same = result_in(r->state, &op.origin, &ours) && result_in(now, &op.origin, &theirs) && ours.error == theirs.error &&
                    ours.ino == theirs.ino && (op.kind != OP_TXN || ours.offset == theirs.offset);
        return op_kind_has(op.kind, OP_ALLOCATES_INO);
}

uint64_t conflict_first_ino(struct repl *r, const struct state *now) {
        uint64_t first = r->base_next_ino;
        bool same;
        for (size_t i = 0; i < r->recent_n; i++) {
                const struct recent *x = &r->recent[(r->recent_at + i) & (r->recent_cap - 1)];
                if (x->next_ino != first && (!x->op || !takes_number(r, now, x->op, &same) || !same))
                        break;
                first = x->next_ino;
        }
        return first;
}
