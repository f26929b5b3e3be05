/* test_stall.c: requests end when the ring makes no progress, and only then. */
#include "harness.h"

#include "suites.h"

#define TIMEOUT_MS UINT64_C(4000)
#define TICK_MS    UINT64_C(10)

static void begin(struct hcluster *c, uint64_t ack_timeout_ms) {
        const struct repl_bounds bounds = {.ack_timeout_ms = ack_timeout_ms,
                                           .forgetful_wait_ms = 60000,
                                           .read_only_grace_ms = 2000,
                                           .window_bytes = REPL_WINDOW_DEFAULT,
                                           .stall_timeout_ms = TIMEOUT_MS};

        hc_three(c);
        for (size_t i = 0; i < c->n; i++) {
                repl_set_bounds(c->nodes[i].r, &bounds);
                hc_step(c, i, &(struct repl_event){.kind = REPL_TIMER, .timer = {.id = 1}});
        }
}

/* Time passes and timers fire, but nothing is delivered. */
static void freeze(struct hcluster *c, uint64_t ms) {
        for (uint64_t end = c->now + ms; c->now < end;) {
                c->now += TICK_MS;
                for (size_t i = 0; i < c->n; i++) {
                        struct hnode *x = &c->nodes[i];
                        if (x->timer_at && x->timer_at <= c->now) {
                                x->timer_at = 0;
                                hc_step(c, i, &(struct repl_event){.kind = REPL_TIMER});
                        }
                        hc_events(c, i);
                }
        }
}

static void deliver_one(struct hcluster *c) {
        for (size_t i = 0; i < c->n; i++) {
                (void)hc_deliver(c, i);
                hc_events(c, i);
        }
}

static bool is_stalled(const struct hcluster *c, size_t i) {
        struct repl_status s;

        repl_status(c->nodes[i].r, &s);
        if (s.stalled)
                ck_assert(!s.primary && !c->nodes[i].primary && !c->nodes[i].settling);
        return s.stalled;
}

static void assert_recovers(struct hcluster *c) {
        hc_tick(c, TIMEOUT_MS);
        for (size_t i = 0; i < c->n; i++) {
                ck_assert(!is_stalled(c, i) && c->nodes[i].primary);
                ck_assert_uint_eq(c->nodes[i].r->window_used, 0);
        }
        uint64_t token = hc_mkdir(c, 0, "afterwards");
        hc_settle(c);
        hc_ok(c, 0, token);
        hc_alike(c, ALL3);
}

static uint64_t make_file(struct hcluster *c) {
        uint64_t token = hc_mkdir(c, 0, "file");

        hc_settle(c);
        return hc_reply(c, 0, token)->result.ino;
}

static uint64_t write_large(struct hcluster *c, uint64_t ino) {
        cleanup_free void *bytes = xmalloc(3 * MIB);

        return hc_write(c, 0, ino, memset(bytes, 'x', 3 * MIB), 3 * MIB);
}

static void count_remote_invalidations(struct hcluster *c, size_t i, const struct repl_effect *f) {
        if (i == 0 && f->kind == EFFECT_INVALIDATE && !f->commit.local)
                ++*(unsigned *)c->hooks.ctx;
}

START_TEST(a_silent_ring_fails_requests_which_may_still_happen) {
        struct hcluster c;
        unsigned invalidations = 0;
        begin(&c, 400);
        c.hooks = (struct hhooks){.effect = count_remote_invalidations, .ctx = &invalidations};
        uint64_t sent = hc_mkdir(&c, 0, "late");
        freeze(&c, TIMEOUT_MS - TICK_MS);
        ck_assert(!hc_reply(&c, 0, sent) && !is_stalled(&c, 0));
        freeze(&c, TICK_MS);
        ck_assert(is_stalled(&c, 0));
        hc_refused(&c, 0, sent, -EIO);
        hc_refused(&c, 0, hc_mkdir(&c, 0, "refused"), -EROFS);
        hc_refused(&c, 0, hc_barrier(&c, 0), -EROFS);
        assert_recovers(&c);
        ck_assert(hc_has(&c, 0, "late") && !hc_has(&c, 0, "refused"));
        ck_assert_uint_eq(invalidations, 1);
        hc_done(&c);
}
END_TEST

START_TEST(an_applied_request_and_a_barrier_fail) {
        struct hcluster c;
        begin(&c, 60000);
        uint64_t applied = hc_mkdir(&c, 0, "applied");
        deliver_one(&c); /* the acknowledgements never arrive */
        uint64_t barrier = hc_barrier(&c, 0);
        freeze(&c, TIMEOUT_MS);
        hc_refused(&c, 0, applied, -EIO);
        hc_refused(&c, 0, barrier, -EIO);
        assert_recovers(&c);
        hc_done(&c);
}
END_TEST

START_TEST(a_request_that_was_sent_in_part_never_happens) {
        struct hcluster c;
        begin(&c, 400);
        uint64_t ino = make_file(&c);
        uint64_t seq = c.nodes[0].state.pos.seq;
        uint64_t partial = write_large(&c, ino);
        freeze(&c, TIMEOUT_MS);
        hc_refused(&c, 0, partial, -EROFS);
        assert_recovers(&c);
        uint64_t whole = write_large(&c, ino);
        hc_settle(&c);
        hc_ok(&c, 0, whole);
        ck_assert_uint_eq(c.nodes[1].state.pos.seq, seq + 2);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

START_TEST(flow_control_that_never_lifts) {
        struct hcluster c;
        begin(&c, 400);
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_BUSY});
        uint64_t token = hc_mkdir(&c, 0, "never");
        hc_tick(&c, TIMEOUT_MS); /* the others' probes do arrive */
        hc_refused(&c, 0, token, -EROFS);
        ck_assert(is_stalled(&c, 0) && !is_stalled(&c, 1));
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_SENT});
        assert_recovers(&c);
        ck_assert(!hc_has(&c, 1, "never"));
        hc_done(&c);
}
END_TEST

START_TEST(an_idle_node_notices_and_probes_write_nothing) {
        struct hcluster c;
        begin(&c, 400);
        struct hnode before = c.nodes[0];
        hc_tick(&c, 10 * TIMEOUT_MS);
        ck_assert(!is_stalled(&c, 0));
        ck_assert_uint_eq(c.nodes[0].n_sends - before.n_sends, 80);
        ck_assert_uint_eq(c.nodes[0].n_commits, before.n_commits);
        ck_assert_uint_eq(c.nodes[0].n_persists, before.n_persists);
        freeze(&c, TIMEOUT_MS + TIMEOUT_MS / 8);
        ck_assert(is_stalled(&c, 0));
        assert_recovers(&c);
        hc_done(&c);
}
END_TEST

static uint64_t ask_echo(struct hcluster *c, bool is_member) {
        const struct repl_event ev = {.kind = REPL_REQUEST,
                                      .request = {.kind = REQUEST_ECHO,
                                                  .token = c->next_token++,
                                                  .is_member = is_member}};

        hc_step(c, 0, &ev);
        return ev.request.token;
}

START_TEST(an_echo_takes_its_trips_and_writes_nothing) {
        struct hcluster c;

        begin(&c, 2 * TIMEOUT_MS);
        for (size_t trips = 1; trips <= 2; trips++) {
                const struct hnode was[] = {c.nodes[0], c.nodes[1]};
                const uint64_t token = ask_echo(&c, trips == 1);
                for (size_t i = 0; i < trips; i++) {
                        ck_assert_ptr_null(hc_reply(&c, 0, token));
                        deliver_one(&c);
                }
                hc_ok(&c, 0, token);
                for (size_t i = 0; i < ARRAY_LEN(was); i++) {
                        ck_assert_uint_eq(c.nodes[i].n_sends - was[i].n_sends, i == 0 ? trips : 0);
                        ck_assert_uint_eq(c.nodes[i].n_commits, was[i].n_commits);
                        ck_assert_uint_eq(c.nodes[i].n_flushes, was[i].n_flushes);
                }
        }
        hc_done(&c);
}
END_TEST

START_TEST(an_echo_waits_for_the_kernels_caches) {
        struct hcluster c;

        begin(&c, 2 * TIMEOUT_MS);
        c.nodes[0].hold_invalidated = true;
        (void)hc_mkdir(&c, 1, "theirs");
        const uint64_t token = ask_echo(&c, true);
        hc_settle(&c);
        ck_assert_ptr_null(hc_reply(&c, 0, token));
        hc_step(&c, 0,
                &(struct repl_event){.kind = REPL_INVALIDATED, .seq = {c.nodes[0].state.pos.seq}});
        hc_settle(&c);
        hc_ok(&c, 0, token);
        hc_done(&c);
}
END_TEST

START_TEST(an_echo_ends_on_a_silent_ring_and_without_a_quorum) {
        struct hcluster c;

        begin(&c, 2 * TIMEOUT_MS);
        uint64_t token = ask_echo(&c, false);
        freeze(&c, 2 * TIMEOUT_MS);
        hc_refused(&c, 0, token, -EROFS);
        assert_recovers(&c);
        token = ask_echo(&c, false);
        deliver_one(&c); /* with the token of a ring that has ended */
        hc_quorum(&c, 0, hc_view_bare(&c, HC_SET(0))->ring, false, 1);
        hc_tick(&c, TIMEOUT_MS);
        hc_refused(&c, 0, token, -EROFS);
        hc_done(&c);
}
END_TEST

START_TEST(a_slow_ring_is_no_stall) {
        struct hcluster c;
        begin(&c, 600000);
        uint64_t token = write_large(&c, make_file(&c));
        uint64_t began = c.now;
        while (!hc_reply(&c, 0, token)) {
                freeze(&c, TIMEOUT_MS / 8);
                deliver_one(&c);
        }
        hc_ok(&c, 0, token);
        ck_assert_uint_gt(c.now - began, 3 * TIMEOUT_MS);
        hc_done(&c);
}
END_TEST

START_TEST(a_slow_member_is_left_to_ack_timeout) {
        struct hcluster c;
        begin(&c, 3 * TIMEOUT_MS);
        c.nodes[2].hold_written = true;
        uint64_t token = hc_mkdir(&c, 0, "slow");
        hc_tick(&c, 2 * TIMEOUT_MS);
        ck_assert(!hc_reply(&c, 0, token) && !is_stalled(&c, 0));
        hc_tick(&c, 2 * TIMEOUT_MS);
        hc_ok(&c, 0, token);
        hc_done(&c);
}
END_TEST

START_TEST(a_pause_of_this_node_is_no_stall) {
        struct hcluster c;
        begin(&c, 400);
        uint64_t token = hc_mkdir(&c, 0, "paused");
        c.now += 10 * TIMEOUT_MS;
        freeze(&c, TICK_MS);
        hc_settle(&c);
        hc_ok(&c, 0, token);
        hc_done(&c);
}
END_TEST

/* Each view reaches an epoch, so read_only_grace begins anew, but ends before anything else. */
START_TEST(views_that_never_last) {
        struct hcluster c;
        begin(&c, 60000);
        uint64_t token = write_large(&c, make_file(&c));
        uint64_t began = c.now;
        while (!hc_reply(&c, 0, token)) {
                ck_assert_uint_le(c.now - began, TIMEOUT_MS + 100);
                struct hview *v = hc_view_bare(&c, ALL3);
                for (size_t i = 0; i < c.n; i++)
                        hc_quorum(&c, i, v->ring, true, 3);
                while (repl_phase(c.nodes[0].r) != PHASE_ACTIVE)
                        deliver_one(&c);
                freeze(&c, 100);
        }
        ck_assert_int_lt(hc_reply(&c, 0, token)->result.error, 0);
        ck_assert(is_stalled(&c, 0));
        ck_assert_ptr_nonnull(strstr(c.nodes[0].reason, "membership"));
        assert_recovers(&c);
        hc_done(&c);
}
END_TEST

START_TEST(views_that_never_reach_an_epoch) {
        struct hcluster c;
        begin(&c, 60000);
        for (uint64_t began = c.now; c.now - began <= TIMEOUT_MS;) {
                struct hview *v = hc_view_bare(&c, ALL3);
                hc_quorum(&c, 0, v->ring, true, 3);
                hc_tick(&c, 100);
        }
        ck_assert(is_stalled(&c, 0));
        (void)hc_view(&c, ALL3);
        assert_recovers(&c);
        hc_done(&c);
}
END_TEST

START_TEST(a_lost_quorum_ends_the_stall) {
        struct hcluster c;
        begin(&c, 400);
        freeze(&c, 2 * TIMEOUT_MS);
        ck_assert(is_stalled(&c, 0));
        (void)hc_view(&c, HC_SET(0));
        (void)hc_view(&c, HC_SET(1, 2));
        hc_tick(&c, 3 * TIMEOUT_MS);
        ck_assert(!is_stalled(&c, 0) && !c.nodes[0].primary && c.nodes[1].primary);
        hc_refused(&c, 0, hc_mkdir(&c, 0, "alone"), -EROFS);
        hc_done(&c);
}
END_TEST

/* --- who is blamed for a wait */

static void run_for(struct hcluster *c, uint64_t ms) {
        for (uint64_t end = c->now + ms; c->now < end;)
                hc_tick(c, 5 * TICK_MS);
}

static struct repl_slow slow_seen_by(const struct hcluster *c, size_t i) {
        struct repl_status s;

        repl_status(c->nodes[i].r, &s);
        ck_assert_uint_le(s.n_slow, 1);
        return s.slow[0];
}

static void assert_nobody_blamed(struct hcluster *c, uint64_t epoch) {
        for (size_t i = 0; i < c->n; i++) {
                ck_assert_uint_eq(c->nodes[i].epoch, epoch);
                ck_assert_uint_eq(slow_seen_by(c, i).node, 0);
        }
        hc_done(c);
}

START_TEST(a_paused_ring_is_no_members_fault) {
        struct hcluster c;
        begin(&c, 1000);
        uint64_t epoch = c.nodes[0].epoch;
        for (unsigned k = 0; k < 4; k++) {
                (void)hc_mkdir(&c, 0, "dir");
                deliver_one(&c);
                freeze(&c, 3000);
                hc_settle(&c);
        }
        assert_nobody_blamed(&c, epoch);
}
END_TEST

/* Node 0 calls fsync while the disks in `held`, as bits, take 3 s. */
static void sync_slowly(struct hcluster *c, unsigned held) {
        (void)make_file(c);
        for (size_t i = 0; i < c->n; i++)
                c->nodes[i].hold_flushed = held >> i & 1;
        uint64_t token = hc_barrier(c, 0);
        run_for(c, 3000);
        ck_assert_ptr_null(hc_reply(c, 0, token));
        for (size_t i = 0; i < c->n; i++)
                hc_step(c, i, &(struct repl_event){.kind = REPL_FLUSHED, .seq = {UINT64_MAX}});
        run_for(c, 100);
        hc_ok(c, 0, token);
}

START_TEST(storage_that_stalls_everywhere_expels_nobody) {
        struct hcluster c;
        begin(&c, 1000);
        uint64_t epoch = c.nodes[0].epoch;
        sync_slowly(&c, 7);
        assert_nobody_blamed(&c, epoch);
}
END_TEST

START_TEST(a_node_that_waits_for_its_own_disk_stays) {
        struct hcluster c;
        begin(&c, 1000);
        uint64_t epoch = c.nodes[0].epoch;
        sync_slowly(&c, 1);
        assert_nobody_blamed(&c, epoch);
}
END_TEST

START_TEST(a_slow_disk_is_named_and_then_forgotten) {
        struct hcluster c;
        begin(&c, 5000);
        uint64_t epoch = c.nodes[0].epoch;
        for (unsigned k = 0; k < 3; k++) {
                ck_assert_uint_eq(slow_seen_by(&c, 0).node, 0);
                sync_slowly(&c, 4);
        }
        for (size_t i = 0; i < 2; i++) {
                struct repl_slow s = slow_seen_by(&c, i);
                ck_assert(s.node == c.nodes[2].node && s.symptom == SLOW_LATE && s.disk);
        }
        run_for(&c, 61000);
        assert_nobody_blamed(&c, epoch);
}
END_TEST

START_TEST(a_starved_node_blames_nobody) {
        struct hcluster c;
        begin(&c, 5000);
        uint64_t epoch = c.nodes[0].epoch;
        for (unsigned k = 0; k < 8; k++) {
                (void)hc_mkdir(&c, 0, "dir");
                while (hc_deliver(&c, 0))
                        hc_events(&c, 0);
                c.now += 3000;
                hc_settle(&c);
        }
        assert_nobody_blamed(&c, epoch);
}
END_TEST

START_TEST(a_node_that_keeps_dropping_out_is_named) {
        struct hcluster c;
        begin(&c, 5000);
        for (unsigned k = 0; k < 3; k++) {
                ck_assert_uint_eq(slow_seen_by(&c, 0).node, 0);
                (void)hc_view(&c, HC_SET(0, 1));
                (void)hc_view(&c, HC_SET(2));
                run_for(&c, 100);
                (void)hc_view(&c, ALL3);
                run_for(&c, 100);
        }
        ck_assert_uint_eq(slow_seen_by(&c, 0).node, c.nodes[2].node);
        ck_assert_int_eq(slow_seen_by(&c, 0).symptom, SLOW_DROPOUTS);
        ck_assert_uint_eq(slow_seen_by(&c, 2).node, 0);
        hc_done(&c);
}
END_TEST

static bool is_from_the_third(struct hcluster *c, size_t from, size_t to,
                              const struct wire_header *h) {
        (void)c, (void)h;
        return from == 2 && to != 2;
}

START_TEST(a_member_that_never_came_back_is_not_flapping) {
        struct hcluster c;
        begin(&c, 1000);
        (void)make_file(&c);
        c.drop = is_from_the_third;
        (void)hc_barrier(&c, 0);
        for (unsigned k = 0; k < 3; k++) {
                run_for(&c, 8000);
                struct repl_slow s = slow_seen_by(&c, 0);
                ck_assert_uint_eq(s.node, c.nodes[2].node);
                ck_assert_int_eq(s.symptom, SLOW_EXPELLED);
                (void)hc_view(&c, ALL3);
        }
        hc_done(&c);
}
END_TEST

static void persist_slowly(struct hcluster *c, size_t i) {
        run_for(c, 3000);
        c->nodes[i].hold_persisted = false;
        hc_step(c, i, &(struct repl_event){.kind = REPL_PERSISTED});
        run_for(c, 100);
}

START_TEST(a_slow_disk_that_the_quorum_needs_is_taken_in) {
        struct hcluster c;
        begin(&c, 1000);
        c.nodes[2].hold_persisted = true;
        (void)hc_view(&c, HC_SET(0, 2));
        persist_slowly(&c, 2);
        ck_assert(c.nodes[0].primary && c.nodes[2].primary);

        (void)make_file(&c);
        c.nodes[2].hold_flushed = c.nodes[2].hold_persisted = true;
        uint64_t token = hc_barrier(&c, 0);
        run_for(&c, 1500);
        hc_refused(&c, 0, token, -EIO);
        persist_slowly(&c, 2);
        ck_assert(c.nodes[0].primary && c.nodes[2].primary);
        hc_done(&c);
}
END_TEST

START_TEST(the_grace_waits_for_the_ring) {
        struct hcluster c;
        begin(&c, 5000);
        c.nodes[0].r->config.grace_follows_ring = true;
        (void)hc_view(&c, ALL3);
        uint64_t follows = hc_mkdir(&c, 0, "a"), fixed = hc_mkdir(&c, 1, "b");
        freeze(&c, 3500);
        (void)hc_view(&c, HC_SET(0, 1));
        run_for(&c, 100);
        hc_ok(&c, 0, follows);
        hc_refused(&c, 1, fixed, -EROFS);
        hc_done(&c);
}
END_TEST

/* The grace is 2 s. A corosync that is restarted again does not prolong it. */
START_TEST(a_restarted_corosync_gets_twice_the_grace) {
        struct hcluster c;
        begin(&c, 25000);
        c.nodes[0].r->config.grace_follows_ring = true;
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_CLOSED});
        (void)hc_view(&c, HC_SET(1, 2));
        uint64_t token = hc_mkdir(&c, 0, "a");
        run_for(&c, 1500);
        (void)hc_view(&c, HC_SET(0));
        run_for(&c, 3500);
        ck_assert_ptr_null(hc_reply(&c, 0, token));
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_CLOSED});
        (void)hc_view(&c, HC_SET(0));
        run_for(&c, 1000);
        hc_refused(&c, 0, token, -EROFS);
        hc_done(&c);
}
END_TEST

static uint64_t patient_mkdir(struct hcluster *c, const char *name) {
        c->flags = SUBMIT_PATIENT;
        const uint64_t token = hc_mkdir(c, 0, name);
        c->flags = 0;
        return token;
}

enum { QUORUM_RETURNS, TIME_IS_OVER, SIGNAL_COMES, DAEMON_STOPS, ENDINGS };

START_TEST(only_patient_requests_wait_in_a_minority) {
        struct hcluster c;
        begin(&c, 5000);
        c.nodes[0].r->config.grace_follows_ring = true;
        const uint64_t sent = patient_mkdir(&c, "sent");
        (void)hc_view(&c, HC_SET(0));
        (void)hc_view(&c, HC_SET(1, 2));
        hc_settle(&c);
        const uint64_t late = patient_mkdir(&c, "late");
        hc_refused(&c, 0, hc_mkdir(&c, 0, "new"), -EROFS);
        run_for(&c, REPL_PATIENCE_MS - 200);
        ck_assert(!hc_reply(&c, 0, sent) && !hc_reply(&c, 0, late));
        if (_i == TIME_IS_OVER)
                run_for(&c, 400);
        else if (_i == SIGNAL_COMES)
                hc_step(&c, 0, &(struct repl_event){.kind = REPL_WITHDRAW, .withdraw = {late}});
        else if (_i == DAEMON_STOPS)
                hc_step(&c, 0, &(struct repl_event){.kind = REPL_GIVE_UP});
        (void)hc_view(&c, ALL3);
        run_for(&c, 100);
        static const int errors[ENDINGS][2] = {{0, 0}, {-EIO, -EROFS}, {0, -EINTR}, {-EIO, -EROFS}};
        hc_refused(&c, 0, sent, errors[_i][0]);
        hc_refused(&c, 0, late, errors[_i][1]);
        ck_assert(hc_has(&c, 1, "late") == (_i == QUORUM_RETURNS) && !hc_has(&c, 1, "new"));
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

Suite *suite_stall(void) {
        Suite *s = suite_create("stall");
        TCase *t = tcase_create("all");
        tcase_set_timeout(t, 120);
        tcase_add_test(t, a_silent_ring_fails_requests_which_may_still_happen);
        tcase_add_test(t, an_applied_request_and_a_barrier_fail);
        tcase_add_test(t, a_request_that_was_sent_in_part_never_happens);
        tcase_add_test(t, flow_control_that_never_lifts);
        tcase_add_test(t, an_idle_node_notices_and_probes_write_nothing);
        tcase_add_test(t, an_echo_takes_its_trips_and_writes_nothing);
        tcase_add_test(t, an_echo_waits_for_the_kernels_caches);
        tcase_add_test(t, an_echo_ends_on_a_silent_ring_and_without_a_quorum);
        tcase_add_test(t, a_slow_ring_is_no_stall);
        tcase_add_test(t, a_slow_member_is_left_to_ack_timeout);
        tcase_add_test(t, a_pause_of_this_node_is_no_stall);
        tcase_add_test(t, views_that_never_last);
        tcase_add_test(t, views_that_never_reach_an_epoch);
        tcase_add_test(t, a_lost_quorum_ends_the_stall);
        tcase_add_test(t, a_paused_ring_is_no_members_fault);
        tcase_add_test(t, storage_that_stalls_everywhere_expels_nobody);
        tcase_add_test(t, a_node_that_waits_for_its_own_disk_stays);
        tcase_add_test(t, a_slow_disk_is_named_and_then_forgotten);
        tcase_add_test(t, a_starved_node_blames_nobody);
        tcase_add_test(t, a_node_that_keeps_dropping_out_is_named);
        tcase_add_test(t, a_member_that_never_came_back_is_not_flapping);
        tcase_add_loop_test(t, only_patient_requests_wait_in_a_minority, 0, ENDINGS);
        tcase_add_test(t, the_grace_waits_for_the_ring);
        tcase_add_test(t, a_restarted_corosync_gets_twice_the_grace);
        tcase_add_test(t, a_slow_disk_that_the_quorum_needs_is_taken_in);
        suite_add_tcase(s, t);
        return s;
}
