/* state.c: see core/state.h. */
#include "core/state.h"

#include "base/codec.h"

#include <string.h>

void state_init(struct state *s) {
        *s = (struct state){.tree = tree_new(), .sessions = sessions_new(), .locks = locks_new()};
}

void state_init_at_level(struct state *s, unsigned level) {
        CLEANUP(change_set_done) struct change_set changes;
        struct op_result result;
        char text[FEATURE_LEVEL_TEXT];
        change_set_init(&changes);
        state_init(s);
        if (level <= FEATURE_LEVEL_FIRST)
                return;
        struct op op = feature_level_operation(level, text);
        errint_t r = tree_apply(s->tree, &op, 0, &changes, &result); /* at sequence 0: nobody set it */
        POST(r == 0 && result.error == 0);
        s->history = tree_digest(s->tree);
}

unsigned state_feature_level(const struct state *s) {
        return (unsigned)tree_settings(s->tree)->feature_level;
}

void state_restore_lineage(struct state *s, const void *p, size_t n) {
        lineage_done(&s->lineage);
        if (n == 0 || lineage_decode(p, n, s->history, &s->lineage) < 0)
                s->lineage = (struct lineage){.base_epoch = s->pos.epoch, .base_seq = s->pos.seq, .base_history = s->history};
}

void state_done(struct state *s) {
        lineage_done(&s->lineage);
        tree_free(s->tree);
        sessions_free(s->sessions);
        locks_free(s->locks);
        *s = (struct state){0};
}

static struct hash128 history_next(struct hash128 before, uint64_t epoch, const void *head, size_t head_len,
                                   const struct op_payload *payload, uint32_t crc) {
        uint8_t meta[32];
        le_put(meta, epoch, 8);
        le_put(meta + 8, head_len, 4);
        le_put(meta + 12, crc, 4);
        le_put(meta + 16, payload->len, 8);
        le_put(meta + 24, payload->raw_len, 8);
        return hash128_chain(hash128_chain(before, meta, sizeof(meta)), head, head_len);
}

struct hash128 state_history_next(struct hash128 before, uint64_t epoch, const void *head, size_t head_len,
                                  const struct op_payload *payload) {
        return history_next(before, epoch, head, head_len, payload, crc32c(0, payload->data, payload->len));
}

errint_t state_apply(struct state *s, uint64_t epoch, const struct op *op, const void *head, size_t head_len, struct change_set *changes,
                     struct op_result *ret) {
        PRE(epoch >= s->pos.epoch);
        struct op_result result = {0};
        enum session_verdict verdict = SESSION_NEW;
        if (op->origin.incarnation != 0)
                verdict = sessions_find(s->sessions, op->origin.node, op->origin.incarnation, op->origin.number, &result);
        switch (verdict) {
        case SESSION_NEW: {
                if (feature_level_needed(op) > state_feature_level(s)) {
                        change_set_reset(changes);
                        result.error = -EOPNOTSUPP;
                } else if (op_is_lock(op->kind)) {
                        change_set_reset(changes);
                        locks_apply(s->locks, op, epoch, s->pos.seq + 1, tree_settings(s->tree), changes, &result);
                } else {
                        errint_t r = tree_apply(s->tree, op, s->pos.seq + 1, changes, &result);
                        if (r < 0)
                                return r;
                }
                sessions_record(s->sessions, &op->origin, &result);
                break;
        }
        case SESSION_KNOWN:
                change_set_reset(changes);
                break;
        case SESSION_FORGOTTEN:
                change_set_reset(changes);
                result = (struct op_result){.error = -EIO};
                break;
        }
        changes->origin = op->origin.node;
        s->pos = (struct position){.epoch = epoch, .seq = s->pos.seq + 1};
        struct tree_usage usage;
        tree_usage(s->tree, &usage);
        lineage_record(&s->lineage, epoch, s->pos.seq, op, changes, usage.next_ino);
        s->payload_crc = crc32c(0, op->payload.data, op->payload.len);
        s->crc_seq = s->pos.seq;
        s->history = history_next(s->history, epoch, head, head_len, &op->payload, s->payload_crc);
        *ret = result;
        return 0;
}

errint_t state_rest_encode(const struct state *s, struct enc *e) {
        errint_t r = sessions_encode(s->sessions, e);
        return r == 0 && !locks_empty(s->locks) ? locks_encode(s->locks, e) : r;
}

errint_t state_rest_decode(const void *p, size_t n, struct sessions **ret_sessions, struct locks **ret_locks) {
        CLEANUP(sessions_freep) struct sessions *sessions = NULL;
        CLEANUP(locks_freep) struct locks *locks = NULL;
        struct dec d;
        dec_init(&d, p, n);
        errint_t r = sessions_decode_from(&d, &sessions);
        if (r < 0)
                return r;
        size_t left = dec_left(&d);
        if (left == 0)
                locks = locks_new();
        else if ((r = locks_decode((const uint8_t *)p + (n - left), left, &locks)) < 0)
                return r;
        *ret_sessions = steal_pointer(&sessions);
        *ret_locks = steal_pointer(&locks);
        return 0;
}

struct hash128 state_digest(const struct state *s) {
        uint8_t bytes[64];
        struct hash128 rest = hash128_add(sessions_digest(s->sessions), locks_digest(s->locks)); /* sums of elements, both */
        struct hash128 parts[] = {s->history, tree_digest(s->tree), rest};
        le_put(bytes, s->pos.epoch, 8);
        le_put(bytes + 8, s->pos.seq, 8);
        for (size_t i = 0; i < ARRAY_LEN(parts); i++) {
                le_put(bytes + 16 + 16 * i, parts[i].lo, 8);
                le_put(bytes + 24 + 16 * i, parts[i].hi, 8);
        }
        return hash128_of(bytes, sizeof(bytes));
}
