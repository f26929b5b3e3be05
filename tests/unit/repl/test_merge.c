/* test_merge.c: what a partition does, how those come back that were away, what becomes of what they had alone. */
#include "harness.h"

#include "suites.h"

#include <stdio.h>

START_TEST(partition_and_merge_by_log) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 3, "a");
        hc_view(&c, HC_SET(0, 1));
        hc_view(&c, HC_SET(2));
        hc_settle(&c);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary && !c.nodes[2].primary);
        hc_refused(&c, 2, hc_mkdir(&c, 2, "no"), -EROFS);
        hc_work(&c, 1, 5, "b");
        hc_view(&c, ALL3);
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(c.nodes[i].primary);
        ck_assert_uint_eq(c.nodes[2].n_replaces, 0);
        hc_alike(&c, ALL3);
        ck_assert(hc_has(&c, 2, "b4") && !hc_has(&c, 2, "no"));
        hc_work(&c, 2, 2, "c");
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

static void away_and_back_by_difference(unsigned files, size_t content) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, files, "a");
        hc_view(&c, HC_SET(0, 1));
        hc_crash(&c, 2);
        hc_settle(&c);
        hc_work(&c, 1, 5, "b");
        uint8_t *data = malloc(content + 1);
        memset(data, 7, content);
        uint64_t ino;
        ck_assert_int_eq(tree_lookup(c.nodes[0].state.tree, INO_ROOT, "b3", 2, &ino), 0);
        uint64_t t = hc_write(&c, 0, ino, data, content);
        hc_settle(&c);
        hc_ok(&c, 0, t);
        struct op gone = {.kind = OP_UNLINK, .unlink = {.parent = INO_ROOT, .name = {"a0", 2}}};
        CLEANUP(enc_done) struct enc e;
        enc_init(&e, OP_HEAD_MAX);
        gone.origin = repl_next_origin(c.nodes[0].r);
        ck_assert_int_eq(op_encode_head(&gone, &e), 0);
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_REQUEST, .request = {.token = 9999, .head = e.data, .head_len = e.len}});
        hc_settle(&c);
        hc_ok(&c, 0, 9999);
        c.nodes[0].log_from = c.nodes[1].log_from = 1000000; /* nobody's log reaches back */
        hc_boot(&c, 2);
        hc_view(&c, ALL3);
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(c.nodes[i].primary);
        ck_assert_uint_eq(c.nodes[2].n_replaces, 1);
        ck_assert_uint_eq(c.nodes[2].n_conflicts, 0);
        hc_alike(&c, ALL3);
        ck_assert(!hc_has(&c, 2, "a0"));
        char fault[200] = "";
        ck_assert_msg(tree_check(c.nodes[2].state.tree, fault, sizeof(fault)) == 0, "%s", fault);
        ck_assert(hash128_equal(tree_digest(c.nodes[2].state.tree), tree_digest_recompute(c.nodes[2].state.tree)));
        c.nodes[0].log_from = c.nodes[1].log_from = 0;
        hc_work(&c, 2, 2, "c");
        hc_alike(&c, ALL3);
        free(data);
        hc_done(&c);
}
START_TEST(back_by_difference) {
        away_and_back_by_difference(3, 1000);
}
END_TEST
START_TEST(back_by_difference_many) {
        away_and_back_by_difference(700, 300000);
}
END_TEST

START_TEST(only_what_differs_travels) {
        struct hcluster c;
        hc_three(&c);
        size_t n = 2 * MIB;
        uint8_t *data = malloc(n);
        for (size_t i = 0; i < n; i++)
                data[i] = (uint8_t)(i * 2654435761u >> 13);
        for (unsigned k = 0; k < 4; k++) {
                char name[8];
                snprintf(name, sizeof(name), "f%u", k);
                uint64_t t = hc_mkdir(&c, 0, name);
                hc_settle(&c);
                data[0] = (uint8_t)k;
                uint64_t w = hc_write(&c, 0, hc_reply(&c, 0, t)->result.ino, data, n);
                hc_settle(&c);
                hc_ok(&c, 0, w);
        }
        hc_view(&c, HC_SET(0, 1));
        hc_view(&c, HC_SET(2));
        hc_settle(&c);
        hc_work(&c, 0, 3, "b");
        c.nodes[0].log_from = c.nodes[1].log_from = 1000000;
        size_t before = c.nodes[0].n_sends;
        hc_view(&c, ALL3);
        hc_settle(&c);
        ck_assert_uint_eq(c.nodes[2].n_replaces, 1);
        ck_assert_uint_le(c.nodes[0].n_sends - before, 10); /* 8 MiB would be 128 pieces */
        hc_alike(&c, ALL3);
        free(data);
        hc_done(&c);
}
END_TEST

START_TEST(late_newcomer_under_load) {
        for (int by_log = 0; by_log < 2; by_log++) {
                struct hcluster c;
                hc_three(&c);
                hc_work(&c, 0, 30, "a");
                hc_crash(&c, 2);
                hc_view(&c, HC_SET(0, 1));
                hc_settle(&c);
                hc_work(&c, 0, 40, "b");
                c.nodes[0].log_from = c.nodes[1].log_from = by_log ? 0 : 30 + 40 + 1;
                hc_boot(&c, 2);
                hc_view(&c, ALL3);
                /* A write after each delivery, while 2 catches up. */
                uint64_t tokens[300];
                unsigned n = 0;
                for (unsigned turn = 0; turn < 2000 && !(c.nodes[2].primary && n > 20); turn++) {
                        for (size_t i = 0; i < 3; i++) {
                                (void)hc_deliver(&c, i);
                                hc_events(&c, i);
                        }
                        if (c.nodes[0].primary && n < 300) {
                                char name[20];
                                snprintf(name, sizeof(name), "w%u", n);
                                tokens[n++] = hc_mkdir(&c, 0, name);
                        }
                }
                ck_assert(c.nodes[2].primary);
                hc_settle(&c);
                for (unsigned k = 0; k < n; k++)
                        hc_ok(&c, 0, tokens[k]);
                hc_alike(&c, ALL3);
                ck_assert_uint_eq(c.nodes[2].n_replaces, by_log ? 0 : 1);
                hc_done(&c);
        }
}
END_TEST

START_TEST(unacknowledged_operation_of_the_losing_side) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 2, "a");
        uint64_t t = hc_mkdir(&c, 2, "alone");
        while (hc_deliver(&c, 2)) /* 2 alone delivers it before the ring breaks */
                hc_events(&c, 2);
        ck_assert(hc_has(&c, 2, "alone"));
        ck_assert_ptr_null(hc_reply(&c, 2, t));
        c.nodes[0].at = c.nodes[1].at = c.nodes[0].view->n_queue; /* the others never get it */
        hc_view(&c, HC_SET(0, 1));
        hc_view(&c, HC_SET(2));
        hc_settle(&c);
        hc_refused(&c, 2, t, -EIO);
        hc_work(&c, 0, 1, "b");
        hc_view(&c, ALL3);
        hc_settle(&c);
        hc_alike(&c, ALL3);
        ck_assert(!hc_has(&c, 2, "alone"));
        ck_assert_uint_eq(c.nodes[2].n_conflicts, 1);
        ck_assert_uint_eq(c.nodes[2].n_replaces, 1);
        hc_done(&c);
}
END_TEST

/* Another member alone applied a request that its node gave up and passed by: both keep it. */
START_TEST(a_request_that_was_given_up) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 2, "a");
        uint64_t t = hc_mkdir(&c, 0, "x");
        while (hc_deliver(&c, 2))
                hc_events(&c, 2);
        ck_assert(hc_has(&c, 2, "x"));
        c.nodes[0].at = c.nodes[1].at = c.nodes[0].view->n_queue;
        for (size_t i = 0; i < 3; i++)
                hc_view(&c, HC_SET(i));
        hc_settle(&c);
        hc_refused(&c, 0, t, -EIO);
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        ck_assert_uint_eq(c.nodes[0].n_conflicts, 1);
        hc_work(&c, 0, 2, "b");
        hc_view(&c, ALL3);
        hc_settle(&c);
        hc_alike(&c, ALL3);
        ck_assert(!hc_has(&c, 2, "x"));
        ck_assert_uint_eq(c.nodes[0].n_conflicts, 1);
        ck_assert_uint_eq(c.nodes[2].n_conflicts, 1);
        hc_done(&c);
}
END_TEST

START_TEST(conflicts_after_a_restart) {
        for (unsigned n = 1; n <= 12; n++) { /* however far the log reaches back */
                struct hcluster c;
                hc_three(&c);
                hc_work(&c, 0, 5, "a");
                for (unsigned k = 0; k < n; k++) {
                        char name[20];
                        snprintf(name, sizeof(name), "alone%u", k);
                        (void)hc_mkdir(&c, 2, name);
                        while (hc_deliver(&c, 2))
                                hc_events(&c, 2);
                }
                ck_assert_uint_eq(c.nodes[2].state.pos.seq, 5 + n);
                c.nodes[0].at = c.nodes[1].at = c.nodes[0].view->n_queue;
                hc_crash(&c, 2);
                c.nodes[2].log_from = 6;
                hc_view(&c, HC_SET(0, 1));
                hc_settle(&c);
                hc_work(&c, 0, 1, "b");
                hc_boot(&c, 2);
                hc_view(&c, ALL3);
                hc_settle(&c);
                hc_alike(&c, ALL3);
                ck_assert_uint_eq(c.nodes[2].n_conflicts, n);
                ck_assert(!hc_has(&c, 2, "alone0"));
                hc_done(&c);
        }
}
END_TEST

START_TEST(sent_again_when_absent_and_looked_up_when_present) {
        struct hcluster c;
        hc_three(&c);
        /* x reaches nobody: the view changes before it is delivered anywhere, and it comes back in the next one. */
        uint64_t x = hc_mkdir(&c, 0, "x");
        struct hmessage m = c.nodes[0].view->queue[c.nodes[0].view->n_queue - 1];
        for (size_t i = 0; i < 3; i++)
                c.nodes[i].at = c.nodes[i].view->n_queue;
        hc_view(&c, ALL3);
        struct repl_event ev = {.kind = REPL_DELIVER, .deliver = {.sender = {1, 1000}, .data = m.data, .len = m.len}};
        for (size_t i = 0; i < 3; i++)
                hc_step(&c, i, &ev);
        hc_settle(&c);
        hc_ok(&c, 0, x);
        /* y is applied everywhere, but its acknowledgements are not delivered: it is found, not sent again. */
        uint64_t y = hc_mkdir(&c, 0, "y");
        for (size_t i = 0; i < 3; i++) {
                ck_assert(hc_deliver(&c, i));
                ck_assert(hc_has(&c, i, "y"));
        }
        ck_assert_ptr_null(hc_reply(&c, 0, y));
        uint64_t seq = c.nodes[0].state.pos.seq;
        for (size_t i = 0; i < 3; i++)
                c.nodes[i].at = c.nodes[i].view->n_queue;
        hc_view(&c, ALL3);
        hc_settle(&c);
        hc_ok(&c, 0, y);
        ck_assert_uint_eq(c.nodes[0].state.pos.seq, seq);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

Suite *suite_merge(void) {
        Suite *s = suite_create("merge");
        TCase *t = tcase_create("merge");
        tcase_add_test(t, partition_and_merge_by_log);
        tcase_add_test(t, back_by_difference);
        tcase_add_test(t, back_by_difference_many);
        tcase_add_test(t, only_what_differs_travels);
        tcase_add_test(t, late_newcomer_under_load);
        tcase_add_test(t, unacknowledged_operation_of_the_losing_side);
        tcase_add_test(t, a_request_that_was_given_up);
        tcase_add_test(t, conflicts_after_a_restart);
        tcase_add_test(t, sent_again_when_absent_and_looked_up_when_present);
        suite_add_tcase(s, t);
        return s;
}
