/* test_absence.c: how a node whose disk hangs steps out, and when an expelled one returns. */
#include "harness.h"

#include "repl/standing.h"
#include "suites.h"

#define SECOND UINT64_C(1000)
#define MINUTE (60 * SECOND)
#define SICK   2u

static void step(struct hcluster *c, enum repl_event_kind kind) {
        hc_step(c, SICK, &(struct repl_event){.kind = kind});
}

static bool is_expelled(const struct hcluster *c) {
        return repl_phase(c->nodes[SICK].r) == PHASE_EXPELLED;
}

static void expel(struct hcluster *c) {
        c->nodes[SICK].hold_written = true;
        (void)hc_mkdir(c, 0, "x");
        while (!is_expelled(c) && c->nodes[0].primary)
                hc_tick(c, 10);
        c->nodes[SICK].hold_written = false;
        hc_step(c, SICK,
                &(struct repl_event){.kind = REPL_WRITTEN, .seq = {c->nodes[SICK].state.pos.seq}});
}

/* In whole seconds of the machine's clock. */
static uint64_t wait_for(struct hcluster *c, const bool *condition) {
        const uint64_t began = c->now;

        for (hc_settle(c); !*condition; hc_tick(c, 10))
                ck_assert_uint_lt(c->now - began, 2 * MINUTE);
        return (c->now - began + SECOND / 2) / SECOND;
}

static uint64_t expel_and_wait(struct hcluster *c) {
        expel(c);
        return wait_for(c, &c->nodes[SICK].primary);
}

static void flap(struct hcluster *c) {
        static const uint64_t seconds[] = {1, 2, 4, 8, 16, 32, 60, 60};

        hc_three(c);
        for (size_t i = 0; i < ARRAY_LEN(seconds); i++)
                ck_assert_uint_eq(expel_and_wait(c), seconds[i]);
}

START_TEST(the_back_off_grows_and_decays) {
        struct hcluster c;
        flap(&c);
        hc_tick(&c, 3 * MINUTE);
        ck_assert_uint_eq(expel_and_wait(&c), 8);
        for (unsigned i = 0; i < 5; i++) {
                hc_tick(&c, 7 * MINUTE);
                (void)hc_view(&c, ALL3); /* other epochs do not matter */
                hc_tick(&c, MINUTE);
                ck_assert_uint_eq(expel_and_wait(&c), 1);
        }
        hc_done(&c);
}
END_TEST

START_TEST(there_is_no_back_off_when_the_quorum_needs_the_node) {
        struct hcluster c;
        flap(&c);
        (void)hc_view(&c, HC_SET(0, SICK));
        hc_settle(&c);
        ck_assert_uint_eq(expel_and_wait(&c), 0);
        ck_assert(c.nodes[0].primary);
        hc_done(&c);
}
END_TEST

/* What the driver does, up to the thaw. */
static void step_out(struct hcluster *c, uint64_t frozen_ms) {
        struct hnode *x = &c->nodes[SICK];
        const uint64_t left_ms = c->now;

        step(c, REPL_DISK_HUNG);
        step(c, REPL_CLOSED);
        x->view = NULL;
        x->rejoins = x->rejoins_if_needed = false;
        (void)hc_view(c, HC_SET(0, 1));
        const size_t persists = x->n_persists;
        hc_tick(c, frozen_ms);
        ck_assert(x->n_persists == persists && !x->rejoins_if_needed);
        hc_step(c, SICK,
                &(struct repl_event){.kind = REPL_DISK_BACK, .disk_back = {true, left_ms}});
        ck_assert(x->rejoins_if_needed && !x->rejoins);
}

static uint64_t rejoin(struct hcluster *c) {
        const uint64_t seconds = wait_for(c, &c->nodes[SICK].rejoins);

        (void)hc_view(c, ALL3);
        hc_settle(c);
        ck_assert(c->nodes[SICK].primary);
        return seconds;
}

START_TEST(the_time_of_a_freeze_counts_towards_the_back_off) {
        static const uint64_t seconds[] = {0, 0, 0, 4, 12};
        struct hcluster c;
        hc_three(&c);
        for (size_t i = 0; i < ARRAY_LEN(seconds); i++) {
                step_out(&c, 4 * SECOND);
                ck_assert_uint_eq(rejoin(&c), seconds[i]);
        }
        hc_done(&c);
}
END_TEST

START_TEST(a_disk_that_is_still_slow_stays_out) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[SICK].hold_persisted = true;
        step_out(&c, 4 * SECOND);
        hc_tick(&c, SECOND);
        c.nodes[SICK].hold_persisted = false;
        step(&c, REPL_PERSISTED);
        ck_assert_uint_eq(rejoin(&c), 1); /* after a second test write */
        hc_done(&c);
}
END_TEST

START_TEST(requests_end_as_in_a_stall_and_are_never_sent_again) {
        struct hcluster c;
        hc_three(&c);
        const uint64_t arrives = hc_mkdir(&c, SICK, "arrives");
        while (hc_deliver(&c, 0) | hc_deliver(&c, 1))
                ;
        c.nodes[SICK].view = NULL;
        const uint64_t lost = hc_mkdir(&c, SICK, "lost");
        step_out(&c, 4 * SECOND);
        hc_refused(&c, SICK, arrives, -EIO);
        ck_assert_int_lt(hc_reply(&c, SICK, lost)->result.error, 0);
        (void)rejoin(&c);
        hc_alike(&c, ALL3);
        ck_assert(hc_has(&c, SICK, "arrives") && !hc_has(&c, SICK, "lost"));
        ck_assert_uint_eq(c.nodes[SICK].n_replaces, 0);
        hc_done(&c);
}
END_TEST

/* --- what the driver can tell without the machine */

static struct standing standing_of(const struct hcluster *c, size_t i) {
        const struct hview *v = c->nodes[0].view;
        struct standing s = {0};

        standing_observe(&s, c->nodes[i].node,
                         &(struct repl_event){.kind = REPL_VIEW, .view = {v->ring, v->ids, v->n}});
        for (const struct hmessage *m = v->queue; m < v->queue + v->n_queue; m++) {
                const struct hnode *from = &c->nodes[m->from];
                standing_observe(&s, c->nodes[i].node,
                                 &(struct repl_event){
                                         .kind = REPL_DELIVER,
                                         .deliver = {{from->node, from->pid}, m->data, m->len}});
        }
        return s;
}

static enum standing_verdict verdict_of(const struct hcluster *c, size_t i) {
        const struct standing s = standing_of(c, i);

        return standing_verdict(&s);
}

START_TEST(only_an_expelled_node_is_out) {
        struct hcluster c;
        hc_three(&c);
        hc_work(&c, 0, 3, "a");
        ck_assert_int_eq(verdict_of(&c, SICK), STANDING_AWAITED);
        expel(&c);
        ck_assert_int_eq(verdict_of(&c, SICK), STANDING_OUT);
        ck_assert_int_eq(verdict_of(&c, 1), STANDING_AWAITED);
        (void)wait_for(&c, &c.nodes[SICK].primary);
        struct standing s = standing_of(&c, SICK);
        ck_assert_int_eq(standing_verdict(&s), STANDING_AWAITED);
        standing_observe(&s, 3, &(struct repl_event){.kind = REPL_QUORUM});
        ck_assert_int_eq(standing_verdict(&s), STANDING_OUT);
        standing_observe(&s, 3, &(struct repl_event){.kind = REPL_CLOSED});
        ck_assert(standing_verdict(&s) == STANDING_OUT && !s.online);
        hc_done(&c);
}
END_TEST

START_TEST(a_node_that_has_not_joined_is_behind) {
        struct hcluster c;
        hc_three(&c);
        c.nodes[SICK].hold_persisted = true;
        (void)hc_view(&c, ALL3);
        hc_settle(&c);
        hc_work(&c, 0, 3, "a");
        ck_assert_int_eq(verdict_of(&c, SICK), STANDING_BEHIND);
        ck_assert_uint_gt(standing_of(&c, SICK).behind_bytes, 0);
        hc_done(&c);
}
END_TEST

static size_t count_slow(const struct hcluster *c) {
        struct repl_status s;

        repl_status(c->nodes[0].r, &s);
        for (size_t i = 0; i < s.n_slow; i++)
                ck_assert(s.slow[i].stepped_out && s.slow[i].disk && s.slow[i].node == 3 &&
                          s.slow[i].symptom == SLOW_EXPELLED);
        return s.n_slow;
}

START_TEST(the_others_name_a_node_that_said_farewell) {
        struct hcluster c;
        uint8_t farewell[STANDING_FAREWELL_SIZE];
        hc_three(&c);
        const struct hnode *x = &c.nodes[SICK];
        const struct standing s = standing_of(&c, SICK);
        standing_farewell(&s, x->incarnation, farewell);
        hc_step(&c, 0,
                &(struct repl_event){.kind = REPL_DELIVER,
                                     .deliver = {{x->node, x->pid}, farewell, sizeof(farewell)}});
        ck_assert(c.nodes[0].primary);
        c.nodes[SICK].view = NULL;
        (void)hc_view_bare(&c, HC_SET(0, 1));
        ck_assert_uint_eq(count_slow(&c), 1);
        (void)hc_view_bare(&c, ALL3);
        ck_assert_uint_eq(count_slow(&c), 0);
        hc_done(&c);
}
END_TEST

Suite *suite_absence(void) {
        Suite *s = suite_create("absence");
        TCase *t = tcase_create("absence");

        tcase_add_test(t, the_back_off_grows_and_decays);
        tcase_add_test(t, there_is_no_back_off_when_the_quorum_needs_the_node);
        tcase_add_test(t, the_time_of_a_freeze_counts_towards_the_back_off);
        tcase_add_test(t, a_disk_that_is_still_slow_stays_out);
        tcase_add_test(t, requests_end_as_in_a_stall_and_are_never_sent_again);
        tcase_add_test(t, only_an_expelled_node_is_out);
        tcase_add_test(t, a_node_that_has_not_joined_is_behind);
        tcase_add_test(t, the_others_name_a_node_that_said_farewell);
        suite_add_tcase(s, t);
        return s;
}
