/* touches.c: see core/touches.h. */
#include "core/touches.h"

#include "core/op_traits.h"

#define DROP_AT_ONCE (TOUCHES_MAX / 16)

void touches_done(struct touches *t) {
        free(t->items);
        *t = (struct touches){0};
}

uint64_t touch_key_name(uint64_t parent, const char *name, size_t len) {
        return hash128_chain((struct hash128){.lo = parent}, name, len).lo | UINT64_C(1) << 63;
}

uint64_t touch_key_inode(uint64_t ino) {
        return ino;
}

/* 1 + the index of a touch after seq, or 0. */
static size_t find(const struct touches *t, uint64_t key, uint64_t seq) {
        for (size_t i = t->n; i > 0 && t->items[i - 1].seq > seq; i--)
                if (t->items[i - 1].key == key)
                        return i;
        return 0;
}

bool touches_after(const struct touches *t, uint64_t key, uint64_t seq) {
        return find(t, key, seq) > 0;
}

static void remove_range(struct touches *t, size_t at, size_t n) {
        t->n -= n;
        memmove(&t->items[at], &t->items[at + n], (t->n - at) * sizeof(*t->items));
}

static void add(struct touches *t, uint64_t key, uint64_t seq) {
        size_t found = find(t, key, 0);

        if (found > 0) {
                remove_range(t, found - 1, 1);
        } else if (t->n == TOUCHES_MAX) {
                t->dropped_seq = t->items[DROP_AT_ONCE - 1].seq;
                remove_range(t, 0, DROP_AT_ONCE);
        } else {
                t->items = xrealloc(t->items, (t->n + 1) * sizeof(*t->items));
        }
        t->items[t->n++] = (struct touch){key, seq};
}

static void record_part(struct touches *t, uint64_t seq, const struct op *op,
                        const struct change_set *changes, uint64_t first_ino) {
        const struct change_step *step = changes->n_steps > 0 ? changes->steps : NULL;
        bool creates = step ? step->kind == STEP_CREATE : op->kind == OP_CREATE;
        bool edits = step ? step->kind == STEP_UPDATE : op_kind_has(op->kind, OP_EDITS_INODE);
        bool only_times = op->kind == OP_SETATTR &&
                          !(op->setattr.mask & ~(uint32_t)(SETATTR_ATIME | SETATTR_MTIME));

        for (size_t i = 0; i < changes->n && !creates; i++) {
                const struct change *c = &changes->items[i];
                if (!c->is_dir && c->ino >= first_ino)
                        continue;
                if (c->kind == CHANGE_ENTRY_ADD || c->kind == CHANGE_ENTRY_DEL)
                        add(t, touch_key_name(c->parent, c->name, c->name_len), seq);
                else if (edits && !(c->is_dir && only_times))
                        add(t, touch_key_inode(c->ino), seq);
        }
}

void touches_record(struct touches *t, uint64_t seq, const struct op *op,
                    const struct change_set *changes, uint64_t first_ino) {
        for (size_t i = 0; i < change_set_parts(changes); i++) {
                const struct change_set part = change_set_part(changes, i);
                record_part(t, seq, op, &part, first_ino);
        }
}

void touches_encode(const struct touches *t, struct enc *e) {
        uint64_t seq = t->dropped_seq;

        enc_varint(e, seq);
        enc_varint(e, t->n);
        for (size_t i = 0; i < t->n; i++) {
                enc_varint(e, t->items[i].seq - seq);
                enc_u64(e, t->items[i].key);
                seq = t->items[i].seq;
        }
}

void touches_decode(struct dec *d, struct touches *ret) {
        uint64_t seq = dec_varint(d);
        uint64_t n = dec_varint(d);

        *ret = (struct touches){.dropped_seq = seq};
        if (n > TOUCHES_MAX)
                dec_fail(d);
        if (d->err || n == 0)
                return;
        ret->items = xcalloc(n, sizeof(*ret->items));
        for (; ret->n < n; ret->n++) {
                if (__builtin_add_overflow(seq, dec_varint(d), &seq))
                        dec_fail(d);
                ret->items[ret->n] = (struct touch){dec_u64(d), seq};
        }
}
