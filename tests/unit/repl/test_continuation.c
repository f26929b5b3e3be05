/* test_continuation.c: a member that restarts with its mount (rule 20). */
#include "harness.h"

#include "suites.h"

#define LOCKED_INO 7u

static void restart(struct hcluster *c, size_t i, bool in_place) {
        struct hnode *x = &c->nodes[i];
        struct repl_continuation continuation = repl_continuation(x->r);
        struct repl_config config;

        hc_crash(c, i);
        hc_config(c, i, &config);
        config.continuation = continuation;
        config.continuation.in_place = continuation.in_place && in_place;
        x->r = repl_new(&config, &x->state);
        hc_step(c, i, &(struct repl_event){.kind = REPL_START});
}

/* Node 0 restarts and misses a write of node 1, of which its kernel is not told yet. Returns the
 * token of that write. */
static uint64_t write_during_restart(struct hcluster *c, bool in_place) {
        hc_three(c);
        hc_work(c, 0, 2, "before");
        restart(c, 0, in_place);
        uint64_t token = hc_mkdir(c, 1, "during");
        hc_settle(c);
        ck_assert_ptr_null(hc_reply(c, 1, token));
        c->nodes[0].hold_invalidated = true;
        (void)hc_view(c, ALL3);
        hc_settle(c);
        return token;
}

START_TEST(no_write_is_acknowledged_before_its_caches_are_clear) {
        struct hcluster c;
        uint64_t token = write_during_restart(&c, true);

        ck_assert_ptr_null(hc_reply(&c, 1, token));
        c.nodes[0].hold_invalidated = false;
        hc_step(&c, 0,
                &(struct repl_event){.kind = REPL_INVALIDATED, .seq = {c.nodes[0].state.pos.seq}});
        hc_settle(&c);
        hc_ok(&c, 1, token);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

START_TEST(one_that_lost_its_place_holds_nobody_up) {
        struct hcluster c;
        uint64_t token = write_during_restart(&c, false);

        hc_ok(&c, 1, token);
        hc_done(&c);
}
END_TEST

START_TEST(one_that_never_joins_is_expelled) {
        struct hcluster c;

        (void)write_during_restart(&c, true);
        for (unsigned i = 0; i < 100 && !c.nodes[1].primary; i++)
                hc_tick(&c, REPL_ACK_TIMEOUT_MS / 16);
        ck_assert(c.nodes[1].primary && !c.nodes[0].primary);
        hc_done(&c);
}
END_TEST

START_TEST(one_that_was_cut_off_has_no_place) {
        struct hcluster c;

        hc_three(&c);
        ck_assert(repl_continuation(c.nodes[0].r).in_place);
        (void)hc_view(&c, HC_SET(0));
        hc_settle(&c);
        ck_assert(!repl_continuation(c.nodes[0].r).in_place);
        hc_done(&c);
}
END_TEST

static void take_lock(struct hcluster *c, size_t i) {
        struct op lock = {.kind = OP_LOCK,
                          .lock = {.ino = LOCKED_INO,
                                   .owner = 1,
                                   .flags = LOCK_WHOLE | LOCK_EXCLUSIVE,
                                   .end = UINT64_MAX}};
        const uint64_t token = hc_submit(c, i, &lock, (struct op_payload){0});

        hc_settle(c);
        hc_ok(c, i, token);
}

START_TEST(an_absent_node_keeps_its_locks_for_a_while_after_a_reconnection) {
        const bool reconnects = _i;
        struct hcluster c;

        hc_three(&c);
        take_lock(&c, 2);
        for (size_t i = 0; reconnects && i < 2; i++)
                hc_step(&c, i, &(struct repl_event){.kind = REPL_CLOSED});
        (void)hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        hc_tick(&c, REPL_PATIENCE_MS - 1);
        ck_assert(c.nodes[0].primary);
        ck_assert_int_eq(locks_empty(c.nodes[1].state.locks), !reconnects);
        hc_tick(&c, 1);
        ck_assert(locks_empty(c.nodes[1].state.locks));
        hc_done(&c);
}
END_TEST

START_TEST(locks_stay_and_new_requests_are_not_taken_for_old_ones) {
        struct hcluster c;

        hc_three(&c);
        take_lock(&c, 0);
        restart(&c, 0, true);
        restart(&c, 0, true); /* a second time, before any view */
        (void)hc_view(&c, ALL3);
        hc_settle(&c);
        ck_assert(!locks_empty(c.nodes[1].state.locks));
        const uint64_t token = hc_mkdir(&c, 0, "after");
        hc_settle(&c);
        hc_ok(&c, 0, token);
        ck_assert(hc_has(&c, 2, "after"));
        hc_done(&c);
}
END_TEST

Suite *suite_continuation(void) {
        Suite *s = suite_create("continuation");
        TCase *t = tcase_create("continuation");

        tcase_set_timeout(t, 60);
        tcase_add_test(t, no_write_is_acknowledged_before_its_caches_are_clear);
        tcase_add_test(t, one_that_lost_its_place_holds_nobody_up);
        tcase_add_test(t, one_that_never_joins_is_expelled);
        tcase_add_test(t, one_that_was_cut_off_has_no_place);
        tcase_add_test(t, locks_stay_and_new_requests_are_not_taken_for_old_ones);
        tcase_add_loop_test(t, an_absent_node_keeps_its_locks_for_a_while_after_a_reconnection, 0,
                            2);
        suite_add_tcase(s, t);
        return s;
}
