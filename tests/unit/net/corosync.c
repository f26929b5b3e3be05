/* corosync.c: the transport against libraries that fail, without a corosync. */
#include "unit.h"

#include "corosync_link.h"

#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

static cs_error_t getinfo_result;
static _Atomic unsigned connecting, overlaps;

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
cs_error_t __wrap_votequorum_getinfo(votequorum_handle_t handle, unsigned node,
                                     struct votequorum_info *info);
cs_error_t __wrap_votequorum_getinfo(votequorum_handle_t handle, unsigned node,
                                     struct votequorum_info *info) {
        (void)handle;
        *info = (struct votequorum_info){.node_id = node,
                                         .node_votes = 1,
                                         .highest_expected = 3,
                                         .total_votes = 3,
                                         .quorum = 2,
                                         .flags = VOTEQUORUM_INFO_QUORATE};
        return getinfo_result;
}

cs_error_t __wrap_cpg_model_initialize(const cpg_handle_t *handle, cpg_model_t model,
                                       cpg_model_data_t *data, void *context);
cs_error_t __wrap_cpg_model_initialize(const cpg_handle_t *handle, cpg_model_t model,
                                       cpg_model_data_t *data, void *context) {
        (void)handle, (void)model, (void)data, (void)context;
        overlaps += connecting++ > 0;
        (void)usleep(1000);
        connecting--;
        return CS_ERR_LIBRARY;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static const struct nodelist nodelist = {
        .n = 3, .node = {{.id = 1, .votes = 1}, {.id = 2, .votes = 1}, {.id = 3, .votes = 1}}};

static bool notice(struct votes *v, bool quorate, cs_error_t result) {
        static const uint32_t nodes[] = {1, 2, 3};

        *v = (struct votes){.quorum = {.self = 1, .nodelist = &nodelist}};
        getinfo_result = result;
        return votes_notice(v, (struct repl_ring){.node = 1, .seq = 4}, quorate, nodes,
                            ARRAY_LEN(nodes));
}

START_TEST(a_busy_corosync_is_no_minority) {
        struct votes v;

        ck_assert(!notice(&v, true, CS_ERR_TRY_AGAIN));
        ck_assert_int_eq(votes_recount(&v), 0);
        votes_force(&v);
        getinfo_result = CS_OK;
        ck_assert_int_eq(votes_recount(&v), 1);
        ck_assert(v.verdict.quorate && !v.verdict.weak);
        ck_assert_uint_eq(v.verdict.total_votes, 3);
        ck_assert_int_eq(votes_recount(&v), 0);
}
END_TEST

START_TEST(a_loss_of_quorum_needs_no_count) {
        struct votes v;

        ck_assert(notice(&v, false, CS_ERR_TRY_AGAIN));
        ck_assert(!v.verdict.quorate);
}
END_TEST

START_TEST(an_unusable_connection_is_given_up) {
        struct corosync_link link = {0};

        ck_assert(!notice(&link.votes, true, _i ? CS_ERR_BAD_HANDLE : CS_ERR_LIBRARY));
        ck_assert_int_eq(link_recount(&link), -ENOTCONN);
}
END_TEST

static void set_group(struct votes *v, size_t n) {
        static const struct net_member members[] = {{1, 10}, {2, 20}, {3, 30}};

        votes_group_changed(v, members, n);
        ck_assert_int_ge(votes_recount(v), 0);
}

/* Node 1 is the only daemon of three hosts. */
static void force_witnesses(struct votes *v) {
        ck_assert(notice(v, true, CS_OK));
        v->quorum.witnesses = (struct witnesses){.enabled = true};
        set_group(v, 1);
        votes_force(v);
        v->quorum.witnesses.synced = (struct node_ids){1, {1}};
        ck_assert_int_eq(votes_recount(v), 1);
        ck_assert_uint_eq(v->verdict.device_votes, 2);
}

/* The daemon that joins may be forgetful, or never get as far. */
START_TEST(a_forced_quorum_lasts_until_enough_members_are_synced) {
        struct votes v;

        force_witnesses(&v);
        set_group(&v, 2);
        ck_assert(v.verdict.forced);
        v.quorum.witnesses.synced = (struct node_ids){2, {1, 2}};
        ck_assert_int_eq(votes_recount(&v), 1);
        ck_assert(!v.verdict.forced);
        ck_assert_uint_eq(v.verdict.device_votes, 0);
}
END_TEST

START_TEST(a_forced_quorum_ends_when_a_daemon_or_node_leaves) {
        static const uint32_t fewer[] = {1, 2};
        struct votes v;

        force_witnesses(&v);
        set_group(&v, 2);
        if (_i == 0)
                set_group(&v, 1);
        else
                ck_assert(
                        votes_notice(&v, (struct repl_ring){.node = 1, .seq = 8}, true, fewer, 2));
        ck_assert(!v.verdict.forced);
        ck_assert_uint_eq(v.verdict.device_votes, 0);
}
END_TEST

static void *connect_often(void *failures) {
        struct corosync_link link;
        char reason[200];

        for (int i = 0; i < 20; i++)
                *(unsigned *)failures +=
                        link_open(&link, "g", NULL, -1, reason, sizeof(reason)) < 0;
        return NULL;
}

START_TEST(threads_connect_one_at_a_time) {
        unsigned failures[2] = {0};
        pthread_t other;

        ck_assert_int_eq(pthread_create(&other, NULL, connect_often, &failures[0]), 0);
        connect_often(&failures[1]);
        ck_assert_int_eq(pthread_join(other, NULL), 0);
        ck_assert_uint_eq(failures[0] + failures[1], 40);
        ck_assert_uint_eq(overlaps, 0);
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("net.corosync");
        TCase *t = tcase_create("corosync");

        tcase_add_test(t, a_busy_corosync_is_no_minority);
        tcase_add_test(t, a_loss_of_quorum_needs_no_count);
        tcase_add_test(t, a_forced_quorum_lasts_until_enough_members_are_synced);
        tcase_add_loop_test(t, a_forced_quorum_ends_when_a_daemon_or_node_leaves, 0, 2);
        tcase_add_loop_test(t, an_unusable_connection_is_given_up, 0, 2);
        tcase_add_test(t, threads_connect_one_at_a_time);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
