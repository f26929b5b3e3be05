/* test_early.c: `acknowledge = local`, and operations that share a message. */
#include "harness.h"

#include "suites.h"

static void set_local(struct hcluster *c, size_t i, bool local) {
        repl_set_bounds(c->nodes[i].r, &(struct repl_bounds){.ack_timeout_ms = 5000,
                                                             .forgetful_wait_ms = 60000,
                                                             .read_only_grace_ms = 5000,
                                                             .window_bytes = REPL_WINDOW_DEFAULT,
                                                             .acknowledge_local = local});
        hc_step(c, i, &(struct repl_event){.kind = REPL_TIMER, .timer = {.id = 1}});
        hc_settle(c);
        hc_tick(c, REPL_ACK_BATCH_MS);
        for (size_t k = 0; k < c->n; k++)
                c->nodes[k].n_sends = 0;
}

static void begin(struct hcluster *c) {
        hc_three(c);
        for (size_t i = 0; i < c->n; i++)
                set_local(c, i, i == 0);
}

/* Only this node runs. Returns whether the request is answered. */
static bool answers_alone(struct hcluster *c, size_t i, uint64_t token) {
        while (hc_deliver(c, i))
                hc_events(c, i);
        return hc_reply(c, i, token) != NULL;
}

START_TEST(the_others_acknowledge_in_batches) {
        struct hcluster c;
        begin(&c);
        hc_work(&c, 0, 50, "x");
        hc_tick(&c, REPL_ACK_BATCH_MS - 1);
        ck_assert_uint_eq(c.nodes[0].n_sends, 50);
        ck_assert_uint_eq(c.nodes[1].n_sends, 0);
        hc_tick(&c, 1);
        ck_assert_uint_eq(c.nodes[1].n_sends, 1);
        ck_assert_uint_eq(repl_stable_seq(c.nodes[2].r), c.nodes[0].state.pos.seq);

        ck_assert(!answers_alone(&c, 1, hc_mkdir(&c, 1, "default")));
        set_local(&c, 0, false);
        ck_assert(!answers_alone(&c, 0, hc_mkdir(&c, 0, "all again")));
        hc_done(&c);
}
END_TEST

START_TEST(the_own_log_and_kernel_are_waited_for) {
        struct hcluster c;
        begin(&c);
        *(_i ? &c.nodes[0].hold_written : &c.nodes[0].hold_invalidated) = true;
        ck_assert(!answers_alone(&c, 0, hc_mkdir(&c, 0, "x")));
        hc_done(&c);
}
END_TEST

START_TEST(the_backlog_is_bounded) {
        struct hcluster c;
        begin(&c);
        for (unsigned i = 0; i < SESSION_RESULTS; i++)
                ck_assert(answers_alone(&c, 0, hc_mkdir(&c, 0, "x")));
        uint64_t last = hc_mkdir(&c, 0, "last");
        ck_assert(!answers_alone(&c, 0, last));
        hc_settle(&c); /* no time passes: a long backlog is acknowledged at once */
        hc_ok(&c, 0, last);
        hc_done(&c);
}
END_TEST

START_TEST(a_waiting_request_holds_up_no_change_behind_it) {
        struct hcluster c;
        begin(&c);
        c.synced = true;
        uint64_t synced = hc_mkdir(&c, 0, "synced");
        c.synced = false;
        ck_assert(answers_alone(&c, 0, hc_mkdir(&c, 0, "ordinary")));
        ck_assert_ptr_null(hc_reply(&c, 0, synced));
        hc_settle(&c);
        hc_ok(&c, 0, synced);
        hc_done(&c);
}
END_TEST

START_TEST(a_barrier_covers_what_another_node_has_answered) {
        struct hcluster c;
        begin(&c);
        ck_assert(answers_alone(&c, 0, hc_mkdir(&c, 0, "x")));
        uint64_t barrier = hc_barrier(&c, 1);
        ck_assert(!answers_alone(&c, 1, barrier));
        hc_settle(&c);
        hc_ok(&c, 1, barrier);
        ck_assert_uint_eq(c.nodes[2].r->medium, c.nodes[0].state.pos.seq);
        ck_assert_uint_eq(c.nodes[2].n_sends, 1); /* one round */
        hc_done(&c);
}
END_TEST

START_TEST(a_stop_waits_for_the_backlog) {
        struct hcluster c;
        begin(&c);
        hc_work(&c, 0, 1, "x");
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_STOP});
        ck_assert(!c.nodes[0].left);
        hc_tick(&c, REPL_ACK_BATCH_MS);
        ck_assert(c.nodes[0].left);
        hc_done(&c);
}
END_TEST

/* The ring breaks, and node 0 gets its own operation without the one before it. */
START_TEST(a_change_that_failed_for_the_majority_is_saved) {
        struct op op = {
                .kind = OP_CREATE,
                .time = {.sec = 2000000000},
                .create = {.parent = INO_ROOT, .name = {"x", 1}, .mode = 0100600},
        };
        struct hcluster c;
        begin(&c);
        (void)hc_mkdir(&c, 1, "x");
        c.nodes[0].at++;
        uint64_t token = hc_submit(&c, 0, &op, (struct op_payload){0});
        ck_assert(answers_alone(&c, 0, token));
        hc_ok(&c, 0, token);
        (void)hc_view(&c, HC_SET(0));
        (void)hc_view(&c, HC_SET(1, 2));
        hc_settle(&c);
        (void)hc_view(&c, ALL3);
        hc_settle(&c);
        hc_alike(&c, ALL3);
        ck_assert_ptr_nonnull(c.nodes[0].saved);
        ck_assert_str_eq(c.nodes[0].saved->items[0].path, "/x");
        ck_assert(!c.nodes[0].saved->items[0].precaution);
        hc_done(&c);
}
END_TEST

START_TEST(an_operation_waits_for_the_next_one_but_not_for_ever) {
        const unsigned flag = _i ? SUBMIT_FOLLOWED : SUBMIT_BACKGROUND;
        struct hcluster c;
        hc_three(&c);
        set_local(&c, 0, false);
        c.flags = flag;
        uint64_t first = hc_mkdir(&c, 0, "first");
        c.flags = 0;
        hc_work(&c, 0, 1, "second");
        hc_ok(&c, 0, first);
        ck_assert_uint_eq(c.nodes[0].n_sends, 1);
        ck_assert_uint_eq(c.nodes[1].n_sends, 1);

        c.flags = flag;
        uint64_t alone = hc_mkdir(&c, 0, "alone");
        hc_tick(&c, _i ? REPL_FOLLOWED_MS : BATCH_HOLD_MS);
        hc_ok(&c, 0, alone);
        ck_assert_uint_eq(c.nodes[1].n_sends, _i ? 2 : 1);
        hc_done(&c);
}
END_TEST

Suite *suite_early(void) {
        Suite *s = suite_create("early");
        TCase *t = tcase_create("all");
        tcase_set_timeout(t, 120);
        tcase_add_test(t, the_others_acknowledge_in_batches);
        tcase_add_loop_test(t, the_own_log_and_kernel_are_waited_for, 0, 2);
        tcase_add_test(t, the_backlog_is_bounded);
        tcase_add_test(t, a_waiting_request_holds_up_no_change_behind_it);
        tcase_add_test(t, a_barrier_covers_what_another_node_has_answered);
        tcase_add_test(t, a_stop_waits_for_the_backlog);
        tcase_add_test(t, a_change_that_failed_for_the_majority_is_saved);
        tcase_add_loop_test(t, an_operation_waits_for_the_next_one_but_not_for_ever, 0, 2);
        suite_add_tcase(s, t);
        return s;
}
