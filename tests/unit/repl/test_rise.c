/* test_rise.c: trees at an older feature level, and members that speak an older protocol. */
#include "harness.h"
#include "suites.h"

#include <string.h>
#include <sys/stat.h>

#define BOTH      HC_SET(0, 1)
#define FIRST_INO (INO_ROOT + 1)

static void two_node(size_t i, struct repl_event *notice) {
        (void)i;
        notice->quorum.quorate = notice->quorum.weak = true;
        notice->quorum.quorum_votes = 1;
}

static void view(struct hcluster *c, const size_t *members, size_t n) {
        hc_view(c, members, n);
        hc_settle(c);
}

static void boot_at_level(struct hcluster *c, size_t n, unsigned level) {
        hc_init(c, n);
        for (size_t i = 0; i < n; i++) {
                state_done(&c->nodes[i].state);
                state_init_at_level(&c->nodes[i].state, level);
                hc_boot(c, i);
        }
}

static unsigned level_of(const struct hcluster *c, size_t i) {
        return state_feature_level(&c->nodes[i].state);
}

/* Only the newest level records a login user. */
static uint64_t create_as_user(struct hcluster *c, size_t i, const char *name) {
        struct op op = {.kind = OP_CREATE,
                        .time = {.sec = 2},
                        .caller.facts.login = {.known = true, .uid = 1000},
                        .create = {.parent = INO_ROOT,
                                   .name = {name, strlen(name)},
                                   .mode = S_IFREG | 0644}};

        ck_assert_uint_eq(feature_level_needed(&op), FEATURE_LEVEL_OLDEST);
        return hc_submit(c, i, &op, (struct op_payload){0});
}

/* The node's next requests go without a rise, which gives it a past at its present level. */
static void work_without_rise(struct hcluster *c, size_t i, unsigned n, const char *prefix) {
        struct settings *settings = (struct settings *)tree_settings(c->nodes[i].state.tree);
        const uint64_t level = settings->feature_level;

        settings->feature_level = FEATURE_LEVEL_OLDEST;
        hc_work(c, i, n, prefix);
        settings->feature_level = level;
}

START_TEST(a_tree_rises_once_with_its_first_change) {
        struct hcluster c;

        boot_at_level(&c, 3, (unsigned)_i);
        const struct hash128 digest = state_digest(&c.nodes[0].state);
        view(&c, ALL3);
        const uint64_t barrier = hc_barrier(&c, 0);
        hc_tick(&c, 5000);
        hc_ok(&c, 0, barrier);
        ck_assert(hash128_equal(state_digest(&c.nodes[0].state), digest));

        const uint64_t first = create_as_user(&c, 1, "first");
        const uint64_t second = create_as_user(&c, 1, "second");
        hc_settle(&c);
        hc_ok(&c, 1, first);
        hc_ok(&c, 1, second);
        hc_work(&c, 2, 1, "third");
        hc_alike(&c, ALL3);
        ck_assert_uint_eq(level_of(&c, 0), FEATURE_LEVEL_OLDEST);
        ck_assert_uint_eq(c.nodes[0].state.pos.seq, _i < (int)FEATURE_LEVEL_OLDEST ? 4 : 3);
        hc_done(&c);
}
END_TEST

START_TEST(members_may_rise_at_the_same_time) {
        struct hcluster c;
        uint64_t tokens[3];

        boot_at_level(&c, 3, FEATURE_LEVEL_FIRST);
        view(&c, ALL3);
        for (size_t i = 0; i < 3; i++)
                tokens[i] = create_as_user(&c, i, (const char *[]){"a", "b", "c"}[i]);
        hc_settle(&c);
        for (size_t i = 0; i < 3; i++)
                hc_ok(&c, i, tokens[i]);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

START_TEST(an_operation_in_pieces_follows_a_rise) {
        const size_t size = 20 * WIRE_PIECE_MAX;
        cleanup_free uint8_t *data = memset(xmalloc(size), 'x', size);
        struct hcluster c;

        boot_at_level(&c, 3, FEATURE_LEVEL_FIRST);
        view(&c, ALL3);
        const uint64_t token = hc_write(&c, 0, FIRST_INO, data, size);
        hc_settle(&c);
        hc_refused(&c, 0, token, -ENOENT);
        ck_assert_uint_eq(level_of(&c, 2), FEATURE_LEVEL_OLDEST);
        ck_assert_uint_eq(c.nodes[0].r->window_used, 0);
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

/* The second node has risen alone, and makes a request while it takes the other tree over. */
START_TEST(a_rise_that_loses_a_split_is_made_again) {
        struct hcluster c;

        boot_at_level(&c, 2, FEATURE_LEVEL_FIRST);
        c.votes = two_node;
        view(&c, BOTH);
        hc_view(&c, HC_SET(0));
        view(&c, HC_SET(1));
        work_without_rise(&c, 0, 5, "winner");
        hc_work(&c, 1, 1, "loser");
        ck_assert_uint_eq(level_of(&c, 0), FEATURE_LEVEL_FIRST);
        ck_assert_uint_eq(level_of(&c, 1), FEATURE_LEVEL_OLDEST);

        hc_view(&c, BOTH);
        const uint64_t waiting = _i ? create_as_user(&c, 1, "later") : 0;
        hc_settle(&c);
        ck_assert_uint_eq(level_of(&c, 1), _i ? FEATURE_LEVEL_OLDEST : FEATURE_LEVEL_FIRST);
        ck_assert(hc_has(&c, 1, "winner4") && !hc_has(&c, 1, "loser0"));
        const struct discarded *saved = c.nodes[1].saved;
        ck_assert_uint_eq(saved->n, 1);
        ck_assert_str_eq(saved->items[0].path, "/loser0");

        const uint64_t token = waiting ?: create_as_user(&c, 1, "later");
        hc_settle(&c);
        hc_ok(&c, 1, token);
        ck_assert(hc_has(&c, 0, "later"));
        hc_alike(&c, BOTH);
        hc_done(&c);
}
END_TEST

/* It keeps its incarnation, so its rise must not have a number that it has used. */
START_TEST(a_daemon_rises_after_a_restart_in_place) {
        struct hcluster c;
        struct repl_config config;

        boot_at_level(&c, 1, FEATURE_LEVEL_FIRST);
        view(&c, HC_SET(0));
        work_without_rise(&c, 0, 3, "before");
        hc_config(&c, 0, &config);
        config.continuation = repl_continuation(c.nodes[0].r);
        hc_crash(&c, 0);
        c.nodes[0].r = repl_new(&config, &c.nodes[0].state);
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_START});
        view(&c, HC_SET(0));
        const uint64_t token = create_as_user(&c, 0, "after");
        hc_settle(&c);
        hc_ok(&c, 0, token);
        hc_done(&c);
}
END_TEST

START_TEST(the_level_never_falls) {
        char text[FEATURE_LEVEL_TEXT];
        struct op op = feature_level_operation(FEATURE_LEVEL_OLDEST - 1, text);
        struct hcluster c;

        hc_three(&c);
        const uint64_t token = hc_submit(&c, 0, &op, (struct op_payload){0});
        hc_settle(&c);
        hc_refused(&c, 0, token, -EINVAL);
        ck_assert_uint_eq(level_of(&c, 1), FEATURE_LEVEL_OLDEST);
        hc_done(&c);
}
END_TEST

/* The context has a bit for each node whose STATE offers only the protocol versions 1 to 3. */
static void speak_older_protocol(struct hcluster *c, size_t i, const struct repl_effect *f) {
        struct wire_header h;
        const uint8_t *body = NULL;
        size_t len = 0;

        if (f->kind != EFFECT_SEND || !(*(const unsigned *)c->hooks.ctx >> i & 1))
                return;
        ck_assert_int_eq(wire_decode(f->send.data, f->send.len, &h, &body, &len), 0);
        if (h.type != WIRE_STATE)
                return;
        h.version = h.lowest = 1;
        h.highest = 3;
        wire_header_encode(&h, body, len, NULL, 0, (uint8_t *)f->send.data);
}

START_TEST(a_member_that_is_too_old_is_set_aside) {
        unsigned old = 1u << 2;
        struct hcluster c;

        boot_at_level(&c, 3, FEATURE_LEVEL_FIRST);
        c.hooks = (struct hhooks){.effect = speak_older_protocol, .ctx = &old};
        view(&c, ALL3);
        ck_assert(!c.nodes[2].primary);
        ck_assert_ptr_nonnull(strstr(c.nodes[2].reason, "the cluster uses protocol version 4"));
        const uint64_t refused = hc_mkdir(&c, 2, "old"), accepted = create_as_user(&c, 0, "new");
        hc_tick(&c, 5000);
        hc_refused(&c, 2, refused, -EROFS);
        hc_ok(&c, 0, accepted);
        hc_alike(&c, BOTH);
        ck_assert_uint_eq(c.nodes[2].state.pos.seq, 0);
        hc_done(&c);
}
END_TEST

START_TEST(a_node_does_not_follow_a_majority_that_is_too_old) {
        unsigned old = 1u << 0 | 1u << 1;
        struct hcluster c;

        boot_at_level(&c, 3, FEATURE_LEVEL_FIRST);
        c.hooks = (struct hhooks){.effect = speak_older_protocol, .ctx = &old};
        view(&c, ALL3);
        ck_assert(c.nodes[0].primary && !c.nodes[2].primary);
        ck_assert_ptr_nonnull(strstr(c.nodes[2].reason, "the cluster uses protocol version 3"));
        const uint64_t refused = create_as_user(&c, 2, "new");
        hc_tick(&c, 5000);
        hc_refused(&c, 2, refused, -EROFS);
        for (size_t i = 0; i < 3; i++)
                ck_assert_uint_eq(level_of(&c, i), FEATURE_LEVEL_FIRST);
        hc_done(&c);
}
END_TEST

Suite *suite_rise(void) {
        Suite *s = suite_create("rise");
        TCase *t = tcase_create("rise");

        tcase_set_timeout(t, 60);
        tcase_add_loop_test(t, a_tree_rises_once_with_its_first_change, FEATURE_LEVEL_FIRST,
                            FEATURE_LEVEL_NEWEST + 1);
        tcase_add_test(t, members_may_rise_at_the_same_time);
        tcase_add_test(t, an_operation_in_pieces_follows_a_rise);
        tcase_add_loop_test(t, a_rise_that_loses_a_split_is_made_again, 0, 2);
        tcase_add_test(t, a_daemon_rises_after_a_restart_in_place);
        tcase_add_test(t, the_level_never_falls);
        tcase_add_test(t, a_member_that_is_too_old_is_set_aside);
        tcase_add_test(t, a_node_does_not_follow_a_majority_that_is_too_old);
        suite_add_tcase(s, t);
        return s;
}
