/* test_freeze.c: a capture that is taken in portions, with random operations between them, is the one taken in one step when its copy ends.
 */
#include "opgen.h"
#include "suites.h"
#include "catchup/transfer.h"

struct world {
        struct opgen gen;
        struct reftree *ref;
        struct state state;
        struct change_set changes;
};

static void operate(struct world *w) {
        const struct op *op = opgen_next(&w->gen, w->ref);
        struct op_result result;
        reftree_apply(w->ref, op, &result);
        ck_assert_int_eq(tree_apply(w->state.tree, op, ++w->state.pos.seq, &w->changes, &result), 0);
}

static bool captures_equal(const struct capture *a, const struct capture *b) {
        bool equal = a->n_inodes == b->n_inodes && a->pos.seq == b->pos.seq && a->next_ino == b->next_ino;
        for (size_t i = 0; equal && i < a->n_inodes; i++)
                equal = fingerprint_equal(a->inodes[i].hash, b->inodes[i].hash) && a->inodes[i].content == b->inodes[i].content;
        return equal && fingerprint_equal(capture_node(a, capture_height(a), 0)->hash, capture_node(b, capture_height(b), 0)->hash);
}

static void operate_some(struct world *w, struct freeze *noting) {
        for (uint64_t n = opgen_random(&w->gen, 4); n > 0; n--) {
                operate(w);
                if (noting)
                        freeze_note(noting, w->state.tree, &w->changes);
        }
}

/* Independent of the freeze: the state that a capture describes has the digest of the real one. */
static bool builds_its_state(struct capture *c, struct hash128 digest) {
        CLEANUP(enc_done) struct enc e;
        struct transfer_begin begin;
        struct state built;
        char fault[200];
        enc_init(&e, WIRE_BODY_MAX);
        ck_assert_int_eq(capture_object(c, OBJECT_BEGIN, 0, TRANSFER_BY_DIFFERENCE, &e), 0);
        ck_assert_int_eq(transfer_begin_decode(e.data, e.len, &begin), 0);
        if (capture_build(c, &begin, e.data, e.len, 0, &built, fault, sizeof(fault)) < 0)
                return false;
        bool same = hash128_equal(tree_digest_recompute(built.tree), digest);
        state_done(&built);
        return same;
}

static bool freezes_rightly(struct world *w, bool noted) {
        CLEANUP(freeze_freep) struct freeze *f = freeze_begin(&w->state, FINGERPRINT_SHA256);
        CLEANUP(capture_freep) struct capture *in_portions = NULL, *at_once = NULL;
        uint64_t most = opgen_random(&w->gen, 2) ? 100 : 2000; /* small portions end within directories */
        do
                operate_some(w, noted ? f : NULL);
        while (freeze_copy(f, &w->state, 0, 1 + opgen_random(&w->gen, most)));
        struct hash128 digest = tree_digest(w->state.tree);
        ck_assert_int_eq(capture_take(&w->state, FINGERPRINT_SHA256, 0, &at_once), 0);
        operate_some(w, f); /* too late to belong to it */
        while (freeze_hash(f, 1 + opgen_random(&w->gen, most)))
                ;
        ck_assert_int_eq(freeze_end(f, &in_portions), 0);
        return captures_equal(in_portions, at_once) && builds_its_state(in_portions, digest);
}

static unsigned wrong_captures(uint64_t seed, bool noted) {
        struct world w = {.ref = reftree_new()};
        unsigned wrong = 0;
        opgen_init(&w.gen, seed);
        state_init(&w.state);
        change_set_init(&w.changes);
        while (w.state.pos.seq < 5000)
                wrong += !freezes_rightly(&w, noted);
        change_set_done(&w.changes);
        state_done(&w.state);
        opgen_done(&w.gen);
        reftree_free(w.ref);
        return wrong;
}

START_TEST(portions_make_the_capture_of_their_end) {
        ck_assert_uint_eq(wrong_captures((uint64_t)_i, true), 0);
}
END_TEST

START_TEST(changes_that_are_not_noted_are_found_out) {
        ck_assert_uint_gt(wrong_captures(1, false), 0);
}
END_TEST

Suite *suite_freeze(void) {
        Suite *s = suite_create("freeze");
        TCase *t = tcase_create("freeze");
        tcase_set_timeout(t, 300);
        tcase_add_loop_test(t, portions_make_the_capture_of_their_end, 1, 5);
        tcase_add_test(t, changes_that_are_not_noted_are_found_out);
        suite_add_tcase(s, t);
        return s;
}
