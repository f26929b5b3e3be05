/* test_founding.c: members that may have forgotten, and the beginning of a cluster. */
#include "harness.h"

#include "repl/vouch.h"
#include "suites.h"

START_TEST(forgetful_members_do_not_choose) {
        struct hcluster c;
        hc_three(&c);
        hc_view(&c, HC_SET(0, 1));
        hc_crash(&c, 2);
        hc_settle(&c);
        hc_work(&c, 0, 2, "a");
        hc_crash(&c, 0);
        hc_crash(&c, 1);
        /* 1 lost its last seconds: as if it had never applied them. */
        uint64_t adopted = c.nodes[1].adopted;
        hc_wipe(&c, 1);
        memcpy(c.nodes[1].cluster_id, c.nodes[0].cluster_id, 16);
        c.nodes[1].promised = c.nodes[1].adopted = adopted;
        hc_boot(&c, 1);
        hc_boot(&c, 2);
        hc_view(&c, HC_SET(1, 2));
        hc_settle(&c);
        ck_assert(!c.nodes[1].primary && !c.nodes[2].primary);
        hc_boot(&c, 0);
        hc_view(&c, ALL3);
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                ck_assert(c.nodes[i].primary);
        ck_assert(hc_has(&c, 1, "a1") && hc_has(&c, 2, "a1"));
        hc_done(&c);
}
END_TEST

START_TEST(forgetful_wait_ends) {
        struct hcluster c;
        hc_init(&c, 3);
        for (size_t i = 0; i < 2; i++) {
                c.nodes[i].forgetful = true;
                hc_boot(&c, i);
        }
        hc_view(&c, HC_SET(0, 1));
        hc_tick(&c, 59000);
        ck_assert(!c.nodes[0].primary);
        hc_tick(&c, 2000);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary);
        hc_done(&c);
        hc_init(&c, 3);
        for (size_t i = 0; i < 2; i++) {
                c.nodes[i].forgetful = true;
                hc_boot(&c, i);
        }
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        hc_step(&c, 1, &(struct repl_event){.kind = REPL_FORGIVE});
        hc_settle(&c);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary);
        hc_done(&c);
}
END_TEST

/* Five nodes, of which any three are a quorum, as with four and a device. */
static void with_a_device(size_t i, struct repl_event *notice) {
        (void)i;
        notice->quorum.device_votes = 1;
        notice->quorum.total_votes++;
        notice->quorum.expected_votes = 5;
        notice->quorum.quorate = notice->quorum.total_votes >= 3;
        notice->quorum.weak = true;
}

static void replace_disk(struct hcluster *c, size_t i) {
        hc_crash(c, i);
        hc_wipe(c, i);
        memset(c->nodes[i].note, 0, sizeof(c->nodes[i].note));
        hc_boot(c, i);
}

/* Nodes 0 and 1 write without the others. Then node 0 is away, and node 1 is emptied. */
START_TEST(no_time_out_lets_an_empty_node_outvote_writes) {
        static const size_t all[] = {0, 1, 2, 3};
        const size_t n = _i == 0 ? 3 : 4;
        struct hcluster c;
        hc_init(&c, n);
        c.votes = _i == 0 ? NULL : with_a_device;
        for (size_t i = 0; i < n; i++)
                hc_boot(&c, i);
        hc_view(&c, all, n);
        hc_work(&c, 0, 1, "shared");
        for (size_t i = 2; i < n; i++)
                hc_crash(&c, i);
        hc_view(&c, HC_SET(0, 1));
        hc_work(&c, 0, 1, "precious");
        hc_crash(&c, 0);
        replace_disk(&c, 1);
        for (size_t i = 2; i < n; i++)
                hc_boot(&c, i);
        hc_view(&c, all + 1, n - 1);
        hc_tick(&c, 200000);
        ck_assert_int_eq(repl_phase(c.nodes[2].r), PHASE_HOLD);
        hc_boot(&c, 0);
        hc_view(&c, all, n);
        hc_settle(&c);
        ck_assert(c.nodes[2].primary && hc_has(&c, 2, "precious0"));
        hc_done(&c);
}
END_TEST

/* Its tree was standalone before, so no absent node can have anything. */
START_TEST(the_time_out_ends_the_wait_of_a_founder_with_a_tree) {
        struct hcluster c;
        hc_init(&c, 3);
        c.nodes[0].promised = c.nodes[0].adopted = 5;
        vouch_first_note(5, c.nodes[0].note);
        hc_boot(&c, 0);
        hc_wipe(&c, 1);
        hc_boot(&c, 1);
        hc_view(&c, HC_SET(0, 1));
        hc_tick(&c, 59000);
        ck_assert(!c.nodes[0].primary);
        hc_tick(&c, 2000);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary);
        hc_done(&c);
}
END_TEST

/* A founder and one of two empty nodes: nothing was ever acknowledged, so nothing can be forgotten. Once something was, it can. */
START_TEST(founder_does_not_wait) {
        struct hcluster c;
        hc_init(&c, 3);
        hc_wipe(&c, 1);
        hc_wipe(&c, 2);
        hc_boot(&c, 0);
        hc_boot(&c, 1);
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary);
        hc_work(&c, 1, 2, "a");
        hc_crash(&c, 0);
        hc_crash(&c, 1);
        hc_wipe(&c, 1);
        hc_boot(&c, 0);
        hc_boot(&c, 1);
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        ck_assert(!c.nodes[0].primary && !c.nodes[1].primary);
        hc_done(&c);
}
END_TEST

/* The founder dies before its promise is on the medium: nobody else may have joined, or taken the cluster's id. */
START_TEST(founder_promises_first) {
        struct hcluster c;
        static const uint8_t none[16];
        hc_init(&c, 3);
        hc_wipe(&c, 1);
        hc_wipe(&c, 2);
        c.nodes[0].hold_persisted = true;
        for (size_t i = 0; i < 3; i++)
                hc_boot(&c, i);
        hc_view(&c, ALL3);
        hc_settle(&c);
        for (size_t i = 1; i < 3; i++) {
                ck_assert_uint_eq(c.nodes[i].promised, 0);
                ck_assert_int_eq(memcmp(c.nodes[i].cluster_id, none, sizeof(none)), 0);
        }
        hc_crash(&c, 0);
        hc_view(&c, HC_SET(1, 2));
        hc_settle(&c);
        ck_assert(!c.nodes[1].primary && !c.nodes[2].primary);
        hc_done(&c);
}
END_TEST

START_TEST(foreign_cluster_is_set_aside) {
        struct hcluster c;
        hc_init(&c, 3);
        memcpy(c.nodes[2].cluster_id, "another cluster!", 16);
        c.nodes[2].promised = c.nodes[2].adopted = 99; /* and much further on */
        for (size_t i = 0; i < 3; i++)
                hc_boot(&c, i);
        hc_view(&c, ALL3);
        hc_settle(&c);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary && !c.nodes[2].primary);
        ck_assert_uint_eq(c.nodes[0].epoch, 1);
        ck_assert_str_eq(c.nodes[2].reason, "this node belongs to a different cluster than the other nodes");
        hc_work(&c, 0, 1, "a");
        ck_assert(!hc_has(&c, 2, "a0"));
        hc_done(&c);
}
END_TEST

static void either_has_a_quorum(size_t i, struct repl_event *notice) {
        (void)i;
        notice->quorum.quorate = notice->quorum.weak = true;
        notice->quorum.quorum_votes = 1;
}

/* Bit 0 of _i: which cluster has the lower id. Bit 1: as with two_node. */
START_TEST(one_against_one_blames_neither) {
        struct hcluster c;
        const size_t loser = _i & 1 ? 0 : 1;
        hc_init(&c, _i & 2 ? 2 : 3);
        c.votes = _i & 2 ? either_has_a_quorum : NULL;
        memset(c.nodes[1].cluster_id, _i & 1 ? 0x01 : 0xff, 16);
        for (size_t i = 0; i < 2; i++) {
                c.nodes[i].promised = c.nodes[i].adopted = 5;
                hc_boot(&c, i);
        }
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        ck_assert(!c.nodes[loser].primary);
        ck_assert_ptr_nonnull(strstr(c.nodes[loser].reason, _i & 2 ? "different clusters with equal votes" : "none of these has a quorum"));
        ck_assert_ptr_null(strstr(c.nodes[1 - loser].reason, "this node belongs"));
        hc_done(&c);
}
END_TEST

START_TEST(empty_node_joins_and_takes_the_id) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 10, "a");
        hc_crash(&c, 2);
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        hc_wipe(&c, 2);
        hc_boot(&c, 2);
        hc_view(&c, ALL3);
        hc_settle(&c);
        ck_assert(c.nodes[2].primary);
        ck_assert_int_eq(memcmp(c.nodes[2].cluster_id, c.nodes[0].cluster_id, 16), 0);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

static void propose(struct hcluster *c, size_t i) {
        uint32_t nodes[3];
        struct repl_event ev = {.kind = REPL_FOUND_IF_NEEDED, .found = {.nodes = nodes, .n_nodes = 3}};

        for (size_t k = 0; k < 3; k++)
                nodes[k] = (uint32_t)k + 1;
        memset(ev.found.cluster_id, 'a' + (int)i, 16);
        hc_step(c, i, &ev);
}

static void boot_empty(struct hcluster *c) {
        hc_init(c, 3);
        for (size_t i = 0; i < 3; i++) {
                hc_wipe(c, i);
                hc_boot(c, i);
        }
}

static size_t count_trees(const struct hcluster *c) {
        bool seen[UINT8_MAX + 1] = {true};
        size_t n = 0;

        for (size_t i = 0; i < 3; i++) {
                n += !seen[c->nodes[i].cluster_id[0]];
                seen[c->nodes[i].cluster_id[0]] = true;
        }
        return n;
}

START_TEST(nothing_is_founded_without_every_node) {
        struct hcluster c;
        boot_empty(&c);
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        propose(&c, 0);
        hc_settle(&c);
        ck_assert_uint_eq(count_trees(&c), 0);
        hc_view(&c, ALL3);
        hc_settle(&c);
        ck_assert_uint_eq(count_trees(&c), 0); /* the request has not stayed behind */
        propose(&c, 0);
        hc_crash(&c, 2); /* between the test and the founding */
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        ck_assert_uint_eq(count_trees(&c), 0);
        hc_done(&c);
}
END_TEST

/* Requests, messages, slow disks, crashes and new views, in an order that follows from the seed. */
START_TEST(one_tree_is_founded_in_any_order) {
        uint64_t random = (uint64_t)_i;
        struct hcluster c;
        boot_empty(&c);
        hc_view(&c, ALL3);
        for (unsigned step = 0; step < 300; step++) {
                random = random * UINT64_C(6364136223846793005) + UINT64_C(1442695040888963407);
                const size_t i = (random >> 33) % 3, what = (random >> 48) % 100;
                if (what < 25)
                        propose(&c, i);
                else if (what < 88)
                        (void)hc_deliver(&c, i); /* there may be none */
                else if (what < 96)
                        (void)hc_event(&c, i); /* likewise */
                if (what == 99) {
                        hc_crash(&c, i);
                        hc_boot(&c, i);
                }
                if (what >= 96)
                        hc_view(&c, ALL3);
                ck_assert_uint_le(count_trees(&c), 1);
        }
        hc_settle(&c);
        propose(&c, (size_t)_i % 3);
        hc_settle(&c);
        ck_assert_uint_eq(count_trees(&c), 1);
        ck_assert(c.nodes[0].primary && c.nodes[1].primary && c.nodes[2].primary);
        hc_done(&c);
}
END_TEST

Suite *suite_founding(void) {
        Suite *s = suite_create("founding");
        TCase *t = tcase_create("founding");
        tcase_add_test(t, forgetful_members_do_not_choose);
        tcase_add_test(t, nothing_is_founded_without_every_node);
        tcase_add_loop_test(t, one_tree_is_founded_in_any_order, 0, 200);
        tcase_add_test(t, forgetful_wait_ends);
        tcase_add_loop_test(t, no_time_out_lets_an_empty_node_outvote_writes, 0, 2);
        tcase_add_test(t, the_time_out_ends_the_wait_of_a_founder_with_a_tree);
        tcase_add_test(t, founder_does_not_wait);
        tcase_add_test(t, founder_promises_first);
        tcase_add_test(t, foreign_cluster_is_set_aside);
        tcase_add_loop_test(t, one_against_one_blames_neither, 0, 4);
        tcase_add_test(t, empty_node_joins_and_takes_the_id);
        suite_add_tcase(s, t);
        return s;
}
