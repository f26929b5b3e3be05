/* test_sides.c: which side wins when both have written (protocol.md, rule 29). */
#include "harness.h"
#include "suites.h"

#include "core/origin.h"
#include "repl/vouch.h"

#define BOTH HC_SET(0, 1)

static void two_node(size_t i, struct repl_event *notice) {
        (void)i;
        notice->quorum.quorate = notice->quorum.weak = true;
        notice->quorum.quorum_votes = 1;
}

static void view(struct hcluster *c, const size_t *members, size_t n) {
        hc_view(c, members, n);
        hc_settle(c);
}

/* earlier: the nodes that choose as that release does, as bits. */
static void start_mixed_pair(struct hcluster *c, unsigned earlier, enum repl_release release) {
        hc_init(c, 2);
        c->votes = two_node;
        for (size_t i = 0; i < 2; i++) {
                if (earlier >> i & 1)
                        c->nodes[i].chooses_as = release;
                hc_boot(c, i);
        }
        view(c, BOTH);
        hc_work(c, 0, 2, "shared");
}

static void start_pair(struct hcluster *c) {
        start_mixed_pair(c, 0, RELEASE_THIS);
}

static void start_three(struct hcluster *c) {
        hc_init(c, 3);
        c->votes = two_node;
        for (size_t i = 0; i < 3; i++)
                hc_boot(c, i);
        view(c, ALL3);
        hc_work(c, 0, 2, "shared");
}

static void restart(struct hcluster *c, size_t i) {
        hc_crash(c, i);
        hc_boot(c, i);
}

static void reboot(struct hcluster *c, size_t i) {
        c->nodes[i].reboots++;
        restart(c, i);
}

static void work_alone(struct hcluster *c, size_t i, unsigned operations, const char *prefix) {
        view(c, HC_SET(i));
        hc_work(c, i, operations, prefix);
}

/* Leaves the database as src/profile/start/local_mode.c does. */
static void work_in_local_mode(struct hcluster *c, size_t i, unsigned operations,
                               const char *prefix) {
        struct hnode *x = &c->nodes[i];
        const uint64_t adopted = x->adopted;
        uint8_t note[REPL_NOTE_SIZE];

        memcpy(note, x->note, sizeof(note));
        work_alone(c, i, operations, prefix);
        hc_crash(c, i);
        x->adopted = adopted;
        const struct vouch_evidence evidence = {.state = &x->state,
                                                .cluster_id = x->cluster_id,
                                                .promised = x->promised,
                                                .note = note};
        ck_assert(vouch_for_all(&evidence, x->note));
        hc_boot(c, i);
}

static void meet_and_keep(struct hcluster *c, const char *name) {
        view(c, BOTH);
        hc_alike(c, BOTH);
        ck_assert(c->nodes[0].primary && c->nodes[1].primary);
        ck_assert_msg(hc_has(c, 0, name), "%s has not survived", name);
        hc_done(c);
}

/* One node has more operations, and the other has the higher epoch. */
static void work_apart(struct hcluster *c, size_t busy) {
        hc_view(c, HC_SET(1 - busy));
        work_alone(c, busy, 5, "many");
        for (int k = 0; k < 3; k++)
                view(c, HC_SET(1 - busy));
        hc_work(c, 1 - busy, 1, "few");
}

START_TEST(more_operations_beat_a_higher_epoch) {
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, (size_t)_i);
        meet_and_keep(&c, "many0");
}
END_TEST

START_TEST(beside_version_0_8_all_go_by_the_epoch) {
        struct hcluster c;

        start_mixed_pair(&c, (unsigned)_i, RELEASE_0_8);
        work_apart(&c, 0);
        meet_and_keep(&c, "few0");
}
END_TEST

START_TEST(a_plain_majority_goes_by_operations_too) {
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, 0);
        c.votes = NULL;
        meet_and_keep(&c, "many0");
}
END_TEST

START_TEST(beside_version_0_9_a_plain_majority_goes_by_the_epoch) {
        struct hcluster c;

        start_mixed_pair(&c, (unsigned)_i, RELEASE_0_9);
        work_apart(&c, 0);
        c.votes = NULL;
        meet_and_keep(&c, "few0");
}
END_TEST

START_TEST(beside_version_0_9_nobody_counts_the_running) {
        struct hcluster c;

        start_mixed_pair(&c, (unsigned)_i, RELEASE_0_9);
        work_apart(&c, 0);
        reboot(&c, 0);
        meet_and_keep(&c, "many0");
}
END_TEST

START_TEST(the_running_node_keeps_its_tree) {
        const size_t running = (size_t)_i % 2;
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, 1 - running);
        reboot(&c, 1 - running);
        if (_i / 2 == 1)
                restart(&c, running);
        if (_i / 2 == 2) /* corosync restarts */
                hc_step(&c, running, &(struct repl_event){.kind = REPL_CLOSED});
        meet_and_keep(&c, "few0");
}
END_TEST

/* Returns the token. A client learns it only after a barrier. */
static uint64_t take_lease(struct hcluster *c, size_t i, const char *name) {
        struct op op = {.kind = OP_LEASE_TAKE,
                        .lease_take = {.name = {name, strlen(name)}, .owner = 1, .ttl_ms = 30000}};
        const uint64_t request = hc_submit(c, i, &op, (struct op_payload){});

        hc_settle(c);
        hc_ok(c, i, request);
        const uint64_t token = hc_reply(c, i, request)->result.ino;
        const uint64_t barrier = hc_barrier(c, i);
        hc_settle(c);
        hc_ok(c, i, barrier);
        return token;
}

static size_t count_leases(const struct hcluster *c, size_t i) {
        struct locks_usage usage;

        locks_usage(c->nodes[i].state.locks, &usage);
        return usage.leases;
}

START_TEST(tokens_rise_when_the_shorter_history_stays) {
        const size_t running = (size_t)_i, returning = 1 - running;
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, returning);
        hc_work(&c, returning, 20, "more");
        const uint64_t highest = take_lease(&c, returning, "there");
        ck_assert_uint_lt(take_lease(&c, running, "here"), highest);
        reboot(&c, returning);
        view(&c, BOTH);
        ck_assert_uint_eq(count_leases(&c, running), 1);
        ck_assert_uint_gt(take_lease(&c, returning, "next"), highest);
        meet_and_keep(&c, "few0");
}
END_TEST

START_TEST(tokens_rise_after_a_side_that_only_took_leases) {
        struct hcluster c;
        uint64_t highest = 0;

        start_pair(&c);
        view(&c, HC_SET(1));
        work_alone(&c, 0, 1, "few");
        for (char name[] = "a"; name[0] < 'k'; name[0]++)
                highest = take_lease(&c, 1, name);
        view(&c, BOTH);
        ck_assert_uint_gt(take_lease(&c, 0, "next"), highest);
        meet_and_keep(&c, "few0");
}
END_TEST

START_TEST(the_sequence_stays_unless_a_token_is_above_it) {
        struct hcluster c;

        start_pair(&c);
        (void)take_lease(&c, 0, "before");
        work_apart(&c, 0);
        hc_work(&c, 0, 20, "more");
        const uint64_t longer = c.nodes[0].state.pos.seq;
        reboot(&c, 0);
        view(&c, BOTH);
        ck_assert_uint_lt(c.nodes[1].state.pos.seq, longer - 20);
        meet_and_keep(&c, "few0");
}
END_TEST

START_TEST(a_running_node_that_is_only_behind_catches_up) {
        struct hcluster c;

        start_pair(&c);
        view(&c, HC_SET(1));
        work_alone(&c, 0, 1, "newer");
        reboot(&c, 0);
        meet_and_keep(&c, "newer0");
}
END_TEST

START_TEST(without_a_running_node_more_operations_stay) {
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, 1);
        reboot(&c, 0);
        reboot(&c, 1);
        meet_and_keep(&c, "many0");
}
END_TEST

static void all_meet_and_keep(struct hcluster *c, const char *name) {
        c->votes = NULL;
        view(c, ALL3);
        hc_alike(c, ALL3);
        ck_assert_msg(hc_has(c, 0, name), "%s has not survived", name);
        hc_done(c);
}

/* The single node has more operations, and the higher epoch. */
START_TEST(two_running_nodes_beat_one) {
        struct hcluster c;

        start_three(&c);
        view(&c, HC_SET(1, 2));
        hc_work(&c, 1, 1, "pair");
        if (_i == 1) { /* one of the two falls behind */
                view(&c, HC_SET(2));
                work_alone(&c, 1, 1, "later");
        }
        for (int k = 0; k < 4; k++)
                view(&c, HC_SET(0));
        hc_work(&c, 0, 9, "alone");
        all_meet_and_keep(&c, "pair0");
}
END_TEST

/* One of them catches up with the other. Once they have written, they are the larger side. */
START_TEST(booting_nodes_that_meet_first_are_not_running) {
        struct hcluster c;

        start_three(&c);
        view(&c, HC_SET(1, 2));
        work_alone(&c, 0, 1, "alone");
        view(&c, HC_SET(2));
        work_alone(&c, 1, 9, "pair");
        reboot(&c, 1);
        reboot(&c, 2);
        view(&c, HC_SET(1, 2));
        ck_assert(c.nodes[2].primary && hc_has(&c, 2, "pair8"));
        if (_i == 1)
                hc_work(&c, 1, 1, "heartbeat");
        all_meet_and_keep(&c, _i == 1 ? "pair0" : "alone0");
}
END_TEST

START_TEST(local_mode_ends_the_running) {
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, 0);
        work_in_local_mode(&c, 0, 1, "repair");
        meet_and_keep(&c, "few0");
}
END_TEST

/* As after a restore (overtake.h). */
START_TEST(a_raised_sequence_does_not_beat_the_running) {
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, 0);
        origin_overtake(&c.nodes[0].state, UINT64_C(1) << 50);
        reboot(&c, 0);
        meet_and_keep(&c, "few0");
}
END_TEST

START_TEST(local_mode_loses_to_a_cluster_that_has_written) {
        struct hcluster c;

        start_pair(&c);
        work_alone(&c, 1 - (size_t)_i, 1, "cluster");
        work_in_local_mode(&c, (size_t)_i, 9, "local");
        reboot(&c, 1 - (size_t)_i);
        meet_and_keep(&c, "cluster0");
}
END_TEST

START_TEST(local_mode_wins_if_the_cluster_has_changed_nothing) {
        struct hcluster c;

        start_pair(&c);
        view(&c, HC_SET(0));
        work_in_local_mode(&c, 1, 1, "local");
        meet_and_keep(&c, "local0");
}
END_TEST

START_TEST(what_the_cluster_has_written_stays_if_both_were_in_local_mode) {
        struct hcluster c;

        start_pair(&c);
        work_alone(&c, 1, 1, "cluster");
        work_in_local_mode(&c, 1, 1, "repair");
        work_in_local_mode(&c, 0, 9, "local");
        meet_and_keep(&c, "cluster0");
}
END_TEST

START_TEST(local_mode_does_not_cost_a_side_its_earlier_work) {
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, 1);
        work_in_local_mode(&c, 1, 1, "repair");
        reboot(&c, 0);
        meet_and_keep(&c, "many0");
}
END_TEST

START_TEST(operations_of_local_mode_do_not_add_to_that_work) {
        struct hcluster c;

        start_pair(&c);
        work_apart(&c, 0);
        work_in_local_mode(&c, 1, 9, "local");
        reboot(&c, 0);
        meet_and_keep(&c, "many0");
}
END_TEST

/* Node 1 is only behind node 0, and knows that their operations were acknowledged. */
START_TEST(local_mode_does_not_cost_another_member_its_work) {
        struct hcluster c;

        start_three(&c);
        work_alone(&c, 2, _i ? 9 : 1, "alone");
        view(&c, BOTH);
        hc_work(&c, 0, 5, "pair");
        view(&c, HC_SET(1));
        work_in_local_mode(&c, 0, 9, "local");
        view(&c, HC_SET(0, 1, 2));
        hc_alike(&c, HC_SET(0, 1, 2));
        ck_assert(hc_has(&c, 1, _i ? "alone0" : "pair0"));
        hc_done(&c);
}
END_TEST

/* Node 1, which could confirm node 0's work, is absent. */
START_TEST(being_alone_without_a_change_is_no_work) {
        struct hcluster c;

        start_three(&c);
        view(&c, HC_SET(2));
        view(&c, BOTH);
        hc_work(&c, 0, 5, "pair");
        view(&c, HC_SET(1));
        work_in_local_mode(&c, 0, 1, "repair");
        work_in_local_mode(&c, 2, 9, "local");
        view(&c, HC_SET(0, 2));
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_FORGIVE});
        hc_settle(&c);
        hc_alike(&c, HC_SET(0, 2));
        ck_assert(hc_has(&c, 2, "pair0"));
        hc_done(&c);
}
END_TEST

Suite *suite_sides(void) {
        Suite *s = suite_create("sides");
        TCase *t = tcase_create("sides");

        tcase_add_loop_test(t, more_operations_beat_a_higher_epoch, 0, 2);
        tcase_add_loop_test(t, beside_version_0_8_all_go_by_the_epoch, 1, 3);
        tcase_add_test(t, a_plain_majority_goes_by_operations_too);
        tcase_add_loop_test(t, beside_version_0_9_a_plain_majority_goes_by_the_epoch, 1, 3);
        tcase_add_loop_test(t, beside_version_0_9_nobody_counts_the_running, 1, 3);
        tcase_add_loop_test(t, the_running_node_keeps_its_tree, 0, 6);
        tcase_add_loop_test(t, tokens_rise_when_the_shorter_history_stays, 0, 2);
        tcase_add_test(t, tokens_rise_after_a_side_that_only_took_leases);
        tcase_add_test(t, the_sequence_stays_unless_a_token_is_above_it);
        tcase_add_test(t, a_running_node_that_is_only_behind_catches_up);
        tcase_add_test(t, without_a_running_node_more_operations_stay);
        tcase_add_loop_test(t, two_running_nodes_beat_one, 0, 2);
        tcase_add_loop_test(t, booting_nodes_that_meet_first_are_not_running, 0, 2);
        tcase_add_test(t, local_mode_ends_the_running);
        tcase_add_test(t, a_raised_sequence_does_not_beat_the_running);
        tcase_add_loop_test(t, local_mode_loses_to_a_cluster_that_has_written, 0, 2);
        tcase_add_test(t, local_mode_wins_if_the_cluster_has_changed_nothing);
        tcase_add_test(t, what_the_cluster_has_written_stays_if_both_were_in_local_mode);
        tcase_add_test(t, local_mode_does_not_cost_a_side_its_earlier_work);
        tcase_add_test(t, operations_of_local_mode_do_not_add_to_that_work);
        tcase_add_loop_test(t, local_mode_does_not_cost_another_member_its_work, 0, 2);
        tcase_add_test(t, being_alone_without_a_change_is_no_work);
        suite_add_tcase(s, t);
        return s;
}
