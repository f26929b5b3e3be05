/* test_direct.c: acknowledgements as datagrams: what they save, and what they may not conclude. */
#include "harness.h"

#include "order/direct.h"
#include "suites.h"

#include <glib.h>

#define PORT 5415

static struct hcluster c;
static struct packet {
        size_t from, to;
        uint8_t data[REPL_DATAGRAM_SIZE];
} packets[4096];
static size_t n_sent, n_carried;
static unsigned muted; /* the senders whose datagrams are lost, as bits */

static void catch_datagram(struct hcluster *cluster, size_t i, const struct repl_effect *f) {
        (void)cluster;
        if (f->kind != EFFECT_DATAGRAM)
                return;
        ck_assert_uint_lt(n_sent, ARRAY_LEN(packets));
        packets[n_sent] = (struct packet){.from = i, .to = f->datagram.node - 1};
        ck_assert_uint_eq(f->datagram.port, PORT + packets[n_sent].to);
        memcpy(packets[n_sent++].data, f->datagram.data, REPL_DATAGRAM_SIZE);
}

static void arrive(const struct packet *p) {
        if (c.nodes[p->to].r)
                hc_step(&c, p->to,
                        &(struct repl_event){
                                .kind = REPL_DATAGRAM,
                                .deliver = {{c.nodes[p->from].node, 0}, p->data, sizeof(p->data)}});
}

static void carry(void) {
        for (; n_carried < n_sent; n_carried++)
                if (!(muted & 1u << packets[n_carried].from))
                        arrive(&packets[n_carried]);
}

static void run(uint64_t ms) {
        for (uint64_t passed = 0; passed <= ms; passed += 10) {
                hc_tick(&c, passed ? 10 : 0);
                carry();
        }
        hc_settle(&c);
}

/* Three members, of which the first `n` have the option. */
static void begin(size_t n, unsigned mute) {
        n_sent = n_carried = 0;
        muted = mute;
        hc_init(&c, 3);
        c.hooks.effect = catch_datagram;
        for (size_t i = 0; i < 3; i++) {
                hc_boot(&c, i);
                c.nodes[i].r->config.direct_port = i < n ? (uint16_t)(PORT + i) : 0;
        }
        hc_view(&c, ALL3);
        run(20);
}

static void end(void) {
        hc_done(&c);
}

static size_t ring_messages(void) {
        return c.nodes[0].n_sends + c.nodes[1].n_sends + c.nodes[2].n_sends;
}

/* Node 0 is answered although no time passes. Returns the messages on the ring. */
static size_t cost_of(const char *name) {
        const size_t before = ring_messages();
        const uint64_t token = hc_mkdir(&c, 0, name);
        run(0);
        hc_ok(&c, 0, token);
        return ring_messages() - before;
}

static void apply_on(size_t i) {
        while (hc_deliver(&c, i))
                hc_events(&c, i);
}

static uint64_t echo_with(bool is_member, unsigned flags) {
        hc_step(&c, 0,
                &(struct repl_event){.kind = REPL_REQUEST,
                                     .request = {.kind = REQUEST_ECHO,
                                                 .token = c.next_token,
                                                 .flags = flags,
                                                 .is_member = is_member}});
        return c.next_token++;
}

static uint64_t echo(bool is_member) {
        return echo_with(is_member, 0);
}

/* Of a call that datagrams may admit. Returns the messages on the ring. */
static size_t cost_of_admission(uint64_t ms) {
        const size_t before = ring_messages();
        const uint64_t token = echo_with(false, SUBMIT_BY_DATAGRAMS);

        run(ms);
        hc_ok(&c, 0, token);
        const size_t messages = ring_messages() - before;
        ck_assert(hc_reply(&c, 0, token)->result.by_datagrams == (messages == 0));
        return messages;
}

START_TEST(a_write_is_one_message_and_the_ring_follows) {
        begin(3, 0);
        const size_t before = n_sent;
        c.synced = _i;
        ck_assert_uint_eq(cost_of("a"), 1);
        ck_assert_uint_eq(n_sent - before, 2);
        ck_assert_uint_lt(repl_stable_seq(c.nodes[1].r), c.nodes[1].state.pos.seq);
        run(20);
        ck_assert_uint_eq(repl_stable_seq(c.nodes[1].r), c.nodes[1].state.pos.seq);
}
END_TEST

START_TEST(another_members_barrier_waits_for_every_disk) {
        begin(3, 0);
        (void)cost_of("a");
        c.nodes[2].hold_flushed = true;
        const uint64_t token = hc_barrier(&c, 1);
        run(0);
        ck_assert_ptr_null(hc_reply(&c, 1, token));
        hc_step(&c, 2,
                &(struct repl_event){.kind = REPL_FLUSHED, .seq.seq = c.nodes[2].state.pos.seq});
        carry();
        hc_ok(&c, 1, token);
}
END_TEST

START_TEST(a_node_without_the_option_gets_nothing_and_waits_for_no_timer) {
        begin(2, 0);
        ck_assert_uint_eq(cost_of("a"), 2);
        const uint64_t token = hc_mkdir(&c, 2, "b");
        hc_settle(&c);
        hc_ok(&c, 2, token);
        run(6000);
        for (size_t i = 0; i < n_sent; i++)
                ck_assert(packets[i].to != 2 && packets[i].from != 2);
        ck_assert_int_eq(direct_path(c.nodes[0].r, 2), PATH_RING);
}
END_TEST

START_TEST(a_path_that_is_blocked_in_either_direction_delays_nothing) {
        begin(3, 1u << _i);
        ck_assert_uint_eq(cost_of("a"), _i == 0 ? 3 : 2);
        run(2000);
        ck_assert_int_eq(direct_path(c.nodes[0].r, 1), PATH_BLOCKED);
        ck_assert_int_eq(direct_path(c.nodes[1].r, 0), PATH_BLOCKED);
        muted = 0;
        run(5000);
        ck_assert_int_eq(direct_path(c.nodes[0].r, 1), PATH_DIRECT);
        ck_assert_int_eq(direct_path(c.nodes[1].r, 0), PATH_DIRECT);
}
END_TEST

START_TEST(a_receipt_expires) {
        begin(3, 0);
        run(300);
        ck_assert_uint_eq(cost_of("a"), 3);
        ck_assert_uint_eq(cost_of("b"), 1);
}
END_TEST

START_TEST(the_ring_makes_up_for_a_loss_and_is_then_used_for_a_while) {
        begin(3, 0);
        muted = 1u << 1;
        const uint64_t token = hc_mkdir(&c, 0, "a");
        run(0);
        ck_assert_ptr_null(hc_reply(&c, 0, token));
        run(20);
        hc_ok(&c, 0, token);
        muted = 0;
        run(100);
        (void)cost_of("b");
        ck_assert_uint_eq(cost_of("c"), 2);
        run(1000);
        (void)cost_of("d");
        ck_assert_uint_eq(cost_of("e"), 1);
}
END_TEST

START_TEST(a_datagram_waits_for_its_operation_and_its_senders_messages) {
        begin(3, 0);
        const uint64_t token = hc_mkdir(&c, 0, "a");
        hc_step(&c, 1,
                &(struct repl_event){.kind = REPL_CLOSE_NOTICE,
                                     .close_notice = {.closed = true, .node = 2, .ino = 9}});
        apply_on(1);
        apply_on(2);
        carry();
        ck_assert(hc_deliver(&c, 0));
        hc_events(&c, 0);
        ck_assert(hc_has(&c, 0, "a") && !hc_reply(&c, 0, token));
        ck_assert(hc_deliver(&c, 0));
        hc_ok(&c, 0, token);
}
END_TEST

START_TEST(a_datagram_of_an_earlier_round_counts_for_nothing) {
        begin(3, 0);
        const size_t first = n_sent;
        const uint64_t token = hc_mkdir(&c, 0, "a");
        hc_settle(&c);
        hc_view(&c, ALL3);
        while (!c.nodes[0].primary || !c.nodes[0].r->members[2].synced)
                for (size_t i = 0; i < 3; i++) {
                        (void)hc_deliver(&c, i);
                        hc_events(&c, i);
                }
        arrive(&packets[first]);
        arrive(&packets[first + 1]);
        ck_assert_ptr_null(hc_reply(&c, 0, token));
        hc_settle(&c);
        hc_ok(&c, 0, token);
}
END_TEST

START_TEST(an_answered_write_outlasts_those_who_knew_that_it_was_stable) {
        begin(3, 0);
        ck_assert_uint_eq(cost_of("a"), 1);
        hc_crash(&c, 0);
        hc_crash(&c, 1);
        hc_boot(&c, 1);
        hc_view(&c, HC_SET(1, 2));
        run(0);
        ck_assert(c.nodes[1].primary && hc_has(&c, 1, "a"));
        ck_assert_uint_eq(repl_stable_seq(c.nodes[2].r), c.nodes[2].state.pos.seq);
}
END_TEST

START_TEST(an_echo_waits_for_what_the_others_have) {
        begin(3, 0);
        (void)hc_mkdir(&c, 1, "a");
        apply_on(1);
        const size_t before = ring_messages();
        const uint64_t token = echo(true);
        carry();
        ck_assert_ptr_null(hc_reply(&c, 0, token));
        apply_on(0);
        hc_ok(&c, 0, token);
        ck_assert_uint_eq(ring_messages(), before);
}
END_TEST

START_TEST(an_echo_takes_the_ring_after_a_pause_or_a_loss) {
        begin(3, 0);
        const size_t before = ring_messages();
        muted = _i ? 1u << 2 : 0;
        const uint64_t token = echo(_i);
        carry();
        ck_assert_ptr_null(hc_reply(&c, 0, token));
        run(20);
        hc_ok(&c, 0, token);
        ck_assert_uint_eq(ring_messages() - before, _i ? 1 : 2);
}
END_TEST

START_TEST(datagrams_admit_a_call_after_a_pause) {
        begin(3, 0);
        run(2000);
        ck_assert_uint_eq(cost_of_admission(0), 0);
        ck_assert_uint_eq(cost_of_admission(0), 0);
}
END_TEST

START_TEST(only_the_first_call_waits_for_a_silent_member) {
        begin(3, 0);
        run(2000);
        muted = 1u << 2;
        ck_assert_uint_eq(cost_of_admission(20), 2);
        ck_assert_uint_eq(cost_of_admission(0), 2);
}
END_TEST

START_TEST(the_ring_admits_a_call_where_datagrams_cannot) {
        enum { ALONE, WITHOUT_PORT, ANSWERS_EARLY };

        begin(_i == WITHOUT_PORT ? 2 : 3, 0);
        if (_i == ALONE) {
                hc_done(&c);
                hc_init(&c, 1);
                hc_boot(&c, 0);
                c.nodes[0].r->config.direct_port = PORT;
                hc_view(&c, HC_SET(0));
        }
        c.nodes[0].r->config.acknowledge_local = _i == ANSWERS_EARLY;
        run(2000);
        ck_assert_uint_eq(cost_of_admission(0), 2);
}
END_TEST

static void four_nodes_and_a_device(size_t i, struct repl_event *notice) {
        (void)i;
        notice->quorum.expected_votes = 5;
        notice->quorum.quorum_votes = 3;
        notice->quorum.device_votes = 1;
        notice->quorum.total_votes++;
        notice->quorum.quorate = true;
}

START_TEST(the_ring_admits_a_call_if_the_quorum_needs_a_device) {
        begin(3, 0);
        c.votes = four_nodes_and_a_device;
        hc_view(&c, ALL3);
        run(2000);
        ck_assert_uint_eq(cost_of_admission(0), 0);
        hc_view(&c, HC_SET(0, 1));
        run(2000);
        ck_assert_uint_eq(cost_of_admission(0), 2);
}
END_TEST

START_TEST(members_that_have_gone_on_admit_nothing) {
        begin(3, 0);
        run(2000);
        hc_view(&c, HC_SET(1, 2)); /* node 0 is not told */
        const uint64_t written = hc_mkdir(&c, 1, "a");
        run(20);
        hc_ok(&c, 1, written);
        const size_t before = n_sent;
        const uint64_t token = echo_with(false, SUBMIT_BY_DATAGRAMS);
        carry();
        ck_assert_uint_eq(n_sent - before, 2);
        ck_assert_ptr_null(hc_reply(&c, 0, token));
}
END_TEST

START_TEST(random_bodies_survive_the_codec_and_change_nothing) {
        g_autoptr(GRand) rand = g_rand_new_with_seed(1);
        begin(3, 0);
        const uint64_t token = hc_mkdir(&c, 0, "a");
        apply_on(0);
        for (unsigned i = 0; i < 1000; i++) {
                struct packet p = {.from = 1 + i % 2}, again;
                struct datagram g;
                for (size_t k = 0; k < sizeof(p.data); k++)
                        p.data[k] = (uint8_t)g_rand_int(rand);
                ck_assert_int_eq(datagram_decode(p.data, i % sizeof(p.data), &g), -EBADMSG);
                const errint_t error = datagram_decode(p.data, sizeof(p.data), &g);
                ck_assert_int_eq(error, g.medium > g.acked ? -EBADMSG : 0);
                datagram_encode(&g, again.data);
                ck_assert_mem_eq(p.data, again.data, sizeof(p.data));
                arrive(&p);
        }
        ck_assert_ptr_null(hc_reply(&c, 0, token));
}
END_TEST

START_TEST(a_datagram_with_another_digest_counts_for_nothing) {
        begin(3, 0);
        c.nodes[2].state.history.lo ^= 1;
        const uint64_t token = hc_mkdir(&c, 0, "a");
        for (size_t i = 0; i < 3; i++)
                apply_on(i);
        ck_assert_uint_eq(n_sent - n_carried, 2);
        carry();
        ck_assert_ptr_null(hc_reply(&c, 0, token));
}
END_TEST

Suite *suite_direct(void) {
        Suite *s = suite_create("direct");
        TCase *t = tcase_create("direct");
        tcase_set_timeout(t, 60);
        tcase_add_checked_fixture(t, NULL, end);
        tcase_add_loop_test(t, a_write_is_one_message_and_the_ring_follows, 0, 2);
        tcase_add_test(t, another_members_barrier_waits_for_every_disk);
        tcase_add_test(t, a_node_without_the_option_gets_nothing_and_waits_for_no_timer);
        tcase_add_loop_test(t, a_path_that_is_blocked_in_either_direction_delays_nothing, 0, 2);
        tcase_add_test(t, a_receipt_expires);
        tcase_add_test(t, the_ring_makes_up_for_a_loss_and_is_then_used_for_a_while);
        tcase_add_test(t, a_datagram_waits_for_its_operation_and_its_senders_messages);
        tcase_add_test(t, a_datagram_of_an_earlier_round_counts_for_nothing);
        tcase_add_test(t, a_datagram_with_another_digest_counts_for_nothing);
        tcase_add_test(t, an_answered_write_outlasts_those_who_knew_that_it_was_stable);
        tcase_add_test(t, an_echo_waits_for_what_the_others_have);
        tcase_add_loop_test(t, an_echo_takes_the_ring_after_a_pause_or_a_loss, 0, 2);
        tcase_add_test(t, datagrams_admit_a_call_after_a_pause);
        tcase_add_test(t, only_the_first_call_waits_for_a_silent_member);
        tcase_add_loop_test(t, the_ring_admits_a_call_where_datagrams_cannot, 0, 3);
        tcase_add_test(t, the_ring_admits_a_call_if_the_quorum_needs_a_device);
        tcase_add_test(t, members_that_have_gone_on_admit_nothing);
        tcase_add_test(t, random_bodies_survive_the_codec_and_change_nothing);
        suite_add_tcase(s, t);
        return s;
}
