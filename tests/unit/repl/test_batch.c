/* test_batch.c: how many messages concurrent writers cost, and how long one waits for others. */
#include "harness.h"
#include "suites.h"

#include <stdio.h>

#define WRITERS 8u

static uint64_t submit(struct hcluster *c, size_t node) {
        char name[32];

        (void)snprintf(name, sizeof(name), "d%llu", (unsigned long long)c->next_token);
        return hc_mkdir(c, node, name);
}

/* Node 0's writers come one after another, with time for a whole round between any two. */
static void writers_return(struct hcluster *c, unsigned n, uint64_t *ret_tokens) {
        for (unsigned i = 0; i < n; i++) {
                ret_tokens[i] = submit(c, 0);
                hc_settle(c);
        }
}

static void writers_at_once(struct hcluster *c, unsigned n) {
        for (unsigned i = 0; i < n; i++)
                (void)submit(c, 0);
        hc_settle(c);
}

static size_t messages(const struct hcluster *c) {
        return c->nodes[0].n_sends + c->nodes[1].n_sends + c->nodes[2].n_sends;
}

static void drain(struct hcluster *c, size_t node) {
        while (hc_deliver(c, node))
                hc_events(c, node);
}

START_TEST(eight_writers_cost_three_messages) {
        struct hcluster c;
        uint64_t tokens[WRITERS];

        hc_three(&c);
        writers_at_once(&c, WRITERS);
        for (unsigned turn = 0; turn < 20; turn++) {
                size_t before = messages(&c);
                writers_return(&c, WRITERS, tokens);
                for (unsigned i = 0; i < WRITERS; i++)
                        hc_ok(&c, 0, tokens[i]);
                ck_assert_uint_eq(messages(&c) - before, 3);
        }
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

START_TEST(two_writers_never_wait) {
        struct hcluster c;

        hc_three(&c);
        for (unsigned turn = 0; turn < 5; turn++) {
                writers_at_once(&c, 2);
                uint64_t token = submit(&c, 0);
                hc_settle(&c);
                hc_ok(&c, 0, token);
        }
        hc_done(&c);
}
END_TEST

START_TEST(the_wait_for_others_is_bounded) {
        struct hcluster c;
        uint64_t token;

        hc_three(&c);
        writers_at_once(&c, WRITERS);
        writers_return(&c, 1, &token);
        hc_tick(&c, BATCH_HOLD_MS - 1);
        ck_assert_ptr_null(hc_reply(&c, 0, token));
        hc_tick(&c, 1);
        hc_ok(&c, 0, token);
        writers_return(&c, 1, &token); /* the others are not expected again */
        hc_ok(&c, 0, token);
        hc_done(&c);
}
END_TEST

START_TEST(a_deadline_stays_armed_while_writers_are_expected) {
        struct order_batch b = {0};

        ck_assert_uint_eq(batch_deadline(&b, 100), 0);
        batch_answering(&b, WRITERS, 100);
        ck_assert(!batch_holds(&b, WRITERS, 101));
        ck_assert_uint_eq(batch_deadline(&b, 101), 101 + BATCH_HOLD_MS);
        ck_assert_uint_eq(batch_deadline(&b, 100 + BATCH_RETURN_MS), 0);
}
END_TEST

START_TEST(a_late_writer_does_not_wait) {
        struct hcluster c;
        uint64_t token;

        hc_three(&c);
        writers_at_once(&c, WRITERS);
        hc_tick(&c, BATCH_RETURN_MS);
        writers_return(&c, 1, &token);
        hc_ok(&c, 0, token);
        hc_done(&c);
}
END_TEST

START_TEST(waiting_in_vain_becomes_rare) {
        struct order_batch b = {0};
        unsigned held = 0;

        for (uint64_t now_ms = 10; now_ms <= 10000; now_ms += 10) {
                batch_answering(&b, WRITERS, now_ms);
                held += batch_holds(&b, 1, now_ms);
                ck_assert(!batch_holds(&b, 1, now_ms + BATCH_HOLD_MS));
        }
        ck_assert_uint_ge(held, 1000 / (BATCH_SKIP_MAX + 1)); /* it does try again */
        ck_assert_uint_le(held, 1000 / BATCH_SKIP_MAX + 5);
}
END_TEST

START_TEST(an_acknowledgement_takes_held_operations_along) {
        struct hcluster c;
        uint64_t held;

        hc_three(&c);
        writers_at_once(&c, WRITERS);
        writers_return(&c, 1, &held);
        size_t before = c.nodes[0].n_sends;
        uint64_t other = submit(&c, 1);
        hc_settle(&c);
        hc_ok(&c, 1, other);
        hc_ok(&c, 0, held);
        ck_assert_uint_eq(c.nodes[0].n_sends - before, 1);
        hc_done(&c);
}
END_TEST

START_TEST(nothing_is_sent_before_the_awaited_operation_is_written) {
        struct hcluster c;

        hc_three(&c);
        hc_work(&c, 0, 1, "own"); /* not acknowledged by node 0 yet */
        size_t before = c.nodes[0].n_sends;
        c.nodes[0].hold_written = true;
        uint64_t other = submit(&c, 1);
        hc_settle(&c);
        ck_assert_uint_eq(c.nodes[0].n_sends, before);
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_WRITTEN, .seq = {2}});
        hc_settle(&c);
        hc_ok(&c, 1, other);
        ck_assert_uint_eq(c.nodes[0].n_sends, before + 1);
        hc_done(&c);
}
END_TEST

START_TEST(a_held_operation_survives_a_view_change) {
        struct hcluster c;
        uint64_t held;

        hc_three(&c);
        writers_at_once(&c, WRITERS);
        writers_return(&c, 1, &held);
        ck_assert_ptr_null(hc_reply(&c, 0, held));
        (void)hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        hc_ok(&c, 0, held);
        hc_alike(&c, HC_SET(0, 1));
        hc_done(&c);
}
END_TEST

START_TEST(two_acknowledgements_are_under_way_at_most) {
        struct hcluster c;
        uint64_t tokens[REPL_PIPELINE_SMALL];

        hc_three(&c);
        size_t before = c.nodes[1].n_sends;
        for (size_t i = 0; i < ARRAY_LEN(tokens); i++)
                tokens[i] = submit(&c, 0);
        for (size_t i = 0; i < ARRAY_LEN(tokens); i++) {
                ck_assert(hc_deliver(&c, 1));
                hc_events(&c, 1);
        }
        ck_assert_uint_eq(c.nodes[1].n_sends - before, 2);
        drain(&c, 1);
        ck_assert_uint_eq(c.nodes[1].n_sends - before, 3); /* one for all the rest */
        hc_settle(&c);
        for (size_t i = 0; i < ARRAY_LEN(tokens); i++)
                hc_ok(&c, 0, tokens[i]);
        hc_done(&c);
}
END_TEST

Suite *suite_batch(void) {
        Suite *s = suite_create("batch");
        TCase *t = tcase_create("batch");
        tcase_set_timeout(t, 60);
        tcase_add_test(t, eight_writers_cost_three_messages);
        tcase_add_test(t, two_writers_never_wait);
        tcase_add_test(t, the_wait_for_others_is_bounded);
        tcase_add_test(t, a_deadline_stays_armed_while_writers_are_expected);
        tcase_add_test(t, a_late_writer_does_not_wait);
        tcase_add_test(t, waiting_in_vain_becomes_rare);
        tcase_add_test(t, an_acknowledgement_takes_held_operations_along);
        tcase_add_test(t, nothing_is_sent_before_the_awaited_operation_is_written);
        tcase_add_test(t, a_held_operation_survives_a_view_change);
        tcase_add_test(t, two_acknowledgements_are_under_way_at_most);
        suite_add_tcase(s, t);
        return s;
}
