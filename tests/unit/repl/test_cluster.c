/* test_cluster.c: three members and more, by script: what is acknowledged, who is overdue, what begins a round. */
#include "harness.h"

#include "suites.h"

START_TEST(all_of_s_acknowledge) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[2].hold_written = true;
        uint64_t t = hc_mkdir(&c, 0, "x");
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(hc_has(&c, i, "x"));
        ck_assert_ptr_null(hc_reply(&c, 0, t)); /* two of three are not all */
        hc_step(&c, 2, &(struct repl_event){.kind = REPL_WRITTEN, .seq = {1}});
        hc_settle(&c);
        hc_ok(&c, 0, t);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

static size_t sends(struct hcluster *c, size_t i) {
        size_t n = c->nodes[i].n_sends;
        c->nodes[i].n_sends = 0;
        return n;
}

START_TEST(own_operations_are_acknowledged_by_the_way) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 1, "first");
        for (size_t i = 0; i < 3; i++)
                (void)sends(&c, i);
        hc_work(&c, 0, 5, "x");
        ck_assert_uint_eq(sends(&c, 0), 5); /* five messages with operations, and in each what it says to those before */
        ck_assert_uint_eq(sends(&c, 1), 5); /* waited for */
        ck_assert_uint_eq(sends(&c, 2), 5);
        struct repl_status s;
        repl_status(c.nodes[1].r, &s);
        ck_assert_uint_eq(s.stable_seq, 5);
        hc_tick(&c, 50); /* nothing follows: then it goes by itself, for those who tell what is stable */
        ck_assert_uint_eq(sends(&c, 0), 1);
        for (size_t i = 0; i < 3; i++) {
                repl_status(c.nodes[i].r, &s);
                ck_assert_uint_eq(s.stable_seq, 6);
        }
        hc_tick(&c, 1000);
        ck_assert_uint_eq(sends(&c, 0) + sends(&c, 1) + sends(&c, 2), 0);
        hc_done(&c);
}
END_TEST

START_TEST(whom_others_wait_for_acknowledges_at_once) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 1, "a");
        uint64_t t = hc_barrier(&c, 1); /* behind an operation that node 0 has not acknowledged */
        hc_settle(&c);
        hc_ok(&c, 1, t);
        (void)sends(&c, 0);
        uint64_t own = hc_mkdir(&c, 0, "b"), other = hc_mkdir(&c, 1, "c");
        hc_settle(&c);
        hc_ok(&c, 0, own);
        hc_ok(&c, 1, other);
        ck_assert_uint_ge(sends(&c, 0), 2);
        hc_done(&c);
}
END_TEST

START_TEST(kernel_caches_count) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[1].hold_invalidated = true;
        uint64_t t = hc_mkdir(&c, 0, "x");
        hc_settle(&c);
        ck_assert_ptr_null(hc_reply(&c, 0, t));
        hc_step(&c, 1, &(struct repl_event){.kind = REPL_INVALIDATED, .seq = {1}});
        hc_settle(&c);
        hc_ok(&c, 0, t);
        hc_done(&c);
}
END_TEST

START_TEST(barrier_is_on_every_medium) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 1, "x");
        c.nodes[2].hold_flushed = true;
        uint64_t t = hc_barrier(&c, 0);
        hc_settle(&c);
        ck_assert_uint_eq(c.nodes[1].n_flushes, 1);
        ck_assert_uint_eq(c.nodes[2].n_flushes, 1);
        ck_assert_ptr_null(hc_reply(&c, 0, t));
        hc_step(&c, 2, &(struct repl_event){.kind = REPL_FLUSHED, .seq = {1}});
        hc_settle(&c);
        hc_ok(&c, 0, t);
        hc_done(&c);
}
END_TEST

START_TEST(a_synced_operation_carries_its_barrier) {
        struct hcluster c;
        hc_three(&c);
        for (size_t i = 0; i < 3; i++)
                c.nodes[i].n_sends = 0;
        c.synced = true;
        hc_work(&c, 0, 1, "x");
        hc_ok(&c, 0, hc_barrier(&c, 0));
        for (size_t i = 0; i < 3; i++) {
                ck_assert_uint_eq(c.nodes[i].n_sends, 1);
                ck_assert_uint_eq(c.nodes[i].n_flushes, 1);
        }

        c.synced = false; /* another writer gets in between */
        c.upto = c.nodes[0].state.pos;
        hc_work(&c, 1, 1, "y");
        hc_ok(&c, 0, hc_barrier(&c, 0));
        c.upto.epoch++; /* a position of another epoch says nothing */
        ck_assert_ptr_null(hc_reply(&c, 0, hc_barrier(&c, 0)));
        hc_done(&c);
}
END_TEST

START_TEST(a_slow_flush_delays_only_the_barrier) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[_i].hold_flushed = c.synced = true;
        uint64_t synced = hc_mkdir(&c, 0, "x");
        c.synced = false;
        uint64_t plain = hc_mkdir(&c, 0, "y");
        hc_settle(&c);
        hc_ok(&c, 0, plain);
        c.upto = hc_reply(&c, 0, synced)->pos;
        uint64_t barrier = hc_barrier(&c, 0);
        hc_settle(&c);
        ck_assert_ptr_null(hc_reply(&c, 0, barrier));
        hc_step(&c, (size_t)_i, &(struct repl_event){.kind = REPL_FLUSHED, .seq = {c.upto.seq}});
        hc_settle(&c);
        hc_ok(&c, 0, barrier);
        hc_done(&c);
}
END_TEST

START_TEST(large_operation_on_three) {
        struct hcluster c;
        hc_three(&c);
        uint64_t t = hc_mkdir(&c, 1, "big");
        hc_settle(&c);
        uint64_t ino = hc_reply(&c, 1, t)->result.ino;
        size_t n = 3 * MIB + 17;
        uint8_t *data = malloc(n);
        for (size_t i = 0; i < n; i++)
                data[i] = (uint8_t)(i * i >> 9);
        uint64_t w = hc_write(&c, 1, ino, data, n), x = hc_mkdir(&c, 0, "other");
        hc_settle(&c);
        hc_ok(&c, 1, w);
        hc_ok(&c, 0, x);
        hc_alike(&c, ALL3);
        struct blob *b = NULL;
        uint8_t *back = malloc(n);
        ck_assert_int_eq(tree_content(c.nodes[2].state.tree, ino, &b), 0);
        ck_assert_uint_eq(blob_read(b, 0, back, n), n);
        ck_assert_int_eq(memcmp(data, back, n), 0);
        blob_unref(b);
        free(back);
        free(data);
        hc_done(&c);
}
END_TEST

START_TEST(silent_member_is_expelled_and_comes_back) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[2].hold_written = true; /* its disk hangs */
        uint64_t t = hc_mkdir(&c, 0, "x");
        hc_tick(&c, 300);
        ck_assert_ptr_null(hc_reply(&c, 0, t));
        hc_tick(&c, 500);
        hc_ok(&c, 0, t);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary && !c.nodes[2].primary);
        struct repl_status s;
        repl_status(c.nodes[0].r, &s);
        ck_assert(s.members[2].expelled);
        c.nodes[2].hold_persisted = true; /* and goes on hanging: the test write does not end */
        hc_tick(&c, 3000);
        ck_assert(!c.nodes[2].primary);
        c.nodes[2].hold_written = c.nodes[2].hold_persisted = false;
        hc_step(&c, 2, &(struct repl_event){.kind = REPL_WRITTEN, .seq = {1}});
        hc_step(&c, 2, &(struct repl_event){.kind = REPL_PERSISTED}); /* far too late */
        hc_tick(&c, 5000);
        ck_assert(c.nodes[2].primary);
        hc_work(&c, 2, 1, "y");
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

/* The whole machine, or all nodes of a host, did not run: nobody is late for that. */
START_TEST(time_that_nobody_ran_makes_nobody_late) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[2].hold_written = true;
        uint64_t t = hc_mkdir(&c, 0, "x");
        hc_tick(&c, 100);
        c.now += 60000;
        hc_tick(&c, 100);
        c.nodes[2].hold_written = false;
        hc_step(&c, 2, &(struct repl_event){.kind = REPL_WRITTEN, .seq = {1}});
        hc_settle(&c);
        hc_ok(&c, 0, t);
        struct repl_status s;
        repl_status(c.nodes[0].r, &s);
        ck_assert(!s.members[2].expelled);
        hc_alike(&c, ALL3);
        c.nodes[2].hold_written = true; /* and who is late is late */
        t = hc_mkdir(&c, 0, "y");
        hc_tick(&c, 800);
        hc_ok(&c, 0, t);
        repl_status(c.nodes[0].r, &s);
        ck_assert(s.members[2].expelled);
        hc_done(&c);
}
END_TEST

START_TEST(stopped_member_does_not_stall_a_view_change) {
        struct hcluster c;
        hc_init(&c, 3);
        for (size_t i = 0; i < 3; i++)
                hc_boot(&c, i);
        struct hview *v = hc_view_bare(&c, ALL3);
        hc_quorum(&c, 0, v->ring, true, 3);
        hc_quorum(&c, 1, v->ring, true, 3);
        hc_tick(&c, 2500); /* 2 never says a word */
        ck_assert(c.nodes[0].primary && c.nodes[1].primary);
        hc_quorum(&c, 2, v->ring, true, 3);
        hc_tick(&c, 3000);
        ck_assert(c.nodes[2].primary);
        hc_work(&c, 2, 1, "y");
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

static size_t drop_left;
static bool drop_one_traffic(struct hcluster *c, size_t from, size_t to, const struct wire_header *h) {
        (void)c;
        return from == 0 && to == 2 && h->type == WIRE_TRAFFIC && drop_left > 0 && drop_left--;
}
static bool drop_one_state(struct hcluster *c, size_t from, size_t to, const struct wire_header *h) {
        (void)c;
        return from == 0 && to == 2 && h->type == WIRE_STATE && drop_left > 0 && drop_left--;
}

START_TEST(gaps_begin_a_new_round) {
        struct hcluster c;
        hc_three(&c);
        drop_left = 1;
        c.drop = drop_one_traffic;
        uint64_t x = hc_mkdir(&c, 0, "x");
        uint64_t y = hc_mkdir(&c, 0, "y");
        hc_settle(&c);
        ck_assert_uint_eq(drop_left, 0);
        hc_ok(&c, 0, x);
        hc_ok(&c, 0, y);
        hc_alike(&c, ALL3);
        for (size_t i = 0; i < 3; i++)
                ck_assert(c.nodes[i].primary);
        /* A lost STATE, with nothing behind it that would show the gap. */
        drop_left = 1;
        c.drop = drop_one_state;
        hc_view(&c, ALL3);
        hc_settle(&c);
        hc_tick(&c, 3000);
        for (size_t i = 0; i < 3; i++)
                ck_assert(c.nodes[i].primary);
        hc_work(&c, 0, 1, "z");
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

START_TEST(quorum_comes_and_goes_within_a_ring) {
        struct hcluster c;
        hc_three(&c);
        struct repl_ring ring = c.nodes[0].view->ring;
        for (size_t i = 0; i < 3; i++)
                hc_quorum(&c, i, ring, false, 3);
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(!c.nodes[i].primary);
        for (size_t i = 0; i < 3; i++)
                hc_quorum(&c, i, ring, true, 3);
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(c.nodes[i].primary);
        hc_work(&c, 0, 1, "z");
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

START_TEST(quorum_of_another_ring_says_nothing) {
        struct hcluster c;
        hc_init(&c, 3);
        for (size_t i = 0; i < 3; i++)
                hc_boot(&c, i);
        for (size_t i = 0; i < 3; i++)
                hc_quorum(&c, i, (struct repl_ring){1, 8}, true, 3); /* early, of a ring to come */
        struct hview *v = hc_view_bare(&c, HC_SET(0, 1));            /* ring 4 */
        hc_settle(&c);
        ck_assert(!c.nodes[0].primary);
        ck_assert_str_eq(c.nodes[0].reason, "waiting for corosync to report the quorum");
        hc_quorum(&c, 0, v->ring, true, 2);
        hc_settle(&c);
        hc_quorum(&c, 1, v->ring, true, 2); /* late; the other's STATE was there before */
        hc_settle(&c);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary);
        v = hc_view_bare(&c, ALL3); /* ring 8: its notice is there already */
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(c.nodes[i].primary);
        hc_done(&c);
}
END_TEST

/* The caller was interrupted while another member does not acknowledge: it is told soon that the fate is not known; the operation goes on.
 */
START_TEST(withdrawn_under_way) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[1].hold_invalidated = true;
        uint64_t t = hc_mkdir(&c, 0, "x");
        hc_settle(&c);
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_WITHDRAW, .withdraw = {t}});
        hc_settle(&c);
        ck_assert_ptr_null(hc_reply(&c, 0, t));
        hc_tick(&c, 400);
        ck_assert_ptr_nonnull(hc_reply(&c, 0, t));
        ck_assert_int_eq(hc_reply(&c, 0, t)->result.error, -EIO);
        c.nodes[1].hold_invalidated = false;
        hc_step(&c, 1, &(struct repl_event){.kind = REPL_INVALIDATED, .seq = {1}});
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(hc_has(&c, i, "x"));
        t = hc_mkdir(&c, 0, "y");
        hc_settle(&c);
        hc_ok(&c, 0, t);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

/* The same, but nothing has come back from the group when time is up: the operations do come, and nobody minds. */
START_TEST(withdrawn_before_it_comes_back) {
        struct hcluster c;
        hc_three(&c);
        uint64_t t = hc_mkdir(&c, 0, "big");
        hc_settle(&c);
        uint64_t ino = hc_reply(&c, 0, t)->result.ino, bytes = 3 * WIRE_PIECE_MAX;
        char *large = calloc(1, bytes);
        uint64_t gone[] = {hc_mkdir(&c, 0, "x"), hc_write(&c, 0, ino, large, bytes)}, kept = hc_mkdir(&c, 0, "y");
        free(large);
        for (size_t i = 0; i < 2; i++)
                hc_step(&c, 0, &(struct repl_event){.kind = REPL_WITHDRAW, .withdraw = {gone[i]}});
        c.now += 400;
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_TIMER, .timer = {.id = 1}});
        for (size_t i = 0; i < 2; i++)
                hc_refused(&c, 0, gone[i], -EIO);
        hc_settle(&c);
        hc_ok(&c, 0, kept);
        for (size_t i = 0; i < 3; i++)
                ck_assert(!c.nodes[i].left && hc_has(&c, i, "x") && hc_has(&c, i, "y"));
        hc_work(&c, 0, 2, "after");
        hc_alike(&c, ALL3);
        ck_assert_uint_eq(c.nodes[0].n_conflicts, 0);
        hc_done(&c);
}
END_TEST

/* What never comes back is not sent again, and kept as a conflict. */
START_TEST(withdrawn_and_lost) {
        struct hcluster c;
        hc_three(&c);
        uint64_t gone = hc_mkdir(&c, 0, "x");
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_WITHDRAW, .withdraw = {gone}});
        c.now += 400;
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_TIMER, .timer = {.id = 1}});
        hc_refused(&c, 0, gone, -EIO);
        hc_view_bare(&c, ALL3);
        for (size_t i = 0; i < 3; i++)
                hc_quorum(&c, i, c.nodes[i].view->ring, true, 3);
        hc_settle(&c);
        hc_work(&c, 0, 1, "after");
        for (size_t i = 0; i < 3; i++)
                ck_assert(!hc_has(&c, i, "x"));
        ck_assert_uint_eq(c.nodes[0].n_conflicts, 1);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

Suite *suite_cluster(void) {
        Suite *s = suite_create("cluster");
        TCase *t = tcase_create("cluster");
        tcase_add_test(t, all_of_s_acknowledge);
        tcase_add_test(t, own_operations_are_acknowledged_by_the_way);
        tcase_add_test(t, whom_others_wait_for_acknowledges_at_once);
        tcase_add_test(t, kernel_caches_count);
        tcase_add_test(t, barrier_is_on_every_medium);
        tcase_add_test(t, a_synced_operation_carries_its_barrier);
        tcase_add_loop_test(t, a_slow_flush_delays_only_the_barrier, 0, 3);
        tcase_add_test(t, large_operation_on_three);
        tcase_add_test(t, silent_member_is_expelled_and_comes_back);
        tcase_add_test(t, time_that_nobody_ran_makes_nobody_late);
        tcase_add_test(t, stopped_member_does_not_stall_a_view_change);
        tcase_add_test(t, gaps_begin_a_new_round);
        tcase_add_test(t, quorum_comes_and_goes_within_a_ring);
        tcase_add_test(t, quorum_of_another_ring_says_nothing);
        tcase_add_test(t, withdrawn_under_way);
        tcase_add_test(t, withdrawn_before_it_comes_back);
        tcase_add_test(t, withdrawn_and_lost);
        suite_add_tcase(s, t);
        return s;
}
