/* test_nodestatus.c: what members say of themselves: to all, once per round, gone with the member, never an operation. */
#include "harness.h"

#include "core/nodestatus.h"
#include "suites.h"

struct own {
        uint8_t *data;
        size_t len;
};

static void say(struct hcluster *c, size_t i, struct own *o, const char *key, const char *value) {
        struct enc e;
        enc_init(&e, 2 * NODESTATUS_MAX);
        ck_assert_int_eq(nodestatus_set(o->data, o->len, key, value, value ? strlen(value) : 0, (struct timestamp){1, 2}, &e), 0);
        free(o->data);
        *o = (struct own){e.data, e.len};
        hc_step(c, i, &(struct repl_event){.kind = REPL_STATUS, .status = {o->data, o->len}});
}

/* What node `at` knows of node `of`. */
static bool knows(struct hcluster *c, size_t at, size_t of, const char *key, const char *value) {
        const uint8_t *p = NULL;
        size_t n = 0;
        struct nodestatus_item x;
        if (!repl_node_status(c->nodes[at].r, c->nodes[of].node, &p, &n) || !p || !nodestatus_find(p, n, key, &x))
                return false;
        return x.len == strlen(value) && memcmp(x.value, value, x.len) == 0;
}

START_TEST(all_see_it) {
        struct hcluster c;
        struct own o = {0};
        hc_three(&c);
        size_t commits = c.nodes[0].n_commits, sends = c.nodes[0].n_sends;
        struct position pos = c.nodes[0].state.pos;
        say(&c, 0, &o, "role", "standby");
        say(&c, 0, &o, "role", "primary"); /* the first one is under way: the second travels behind it, with what else comes */
        say(&c, 0, &o, "load", "7");
        hc_settle(&c);
        ck_assert_uint_eq(c.nodes[0].n_sends - sends, 2);
        ck_assert_uint_eq(c.nodes[0].n_commits, commits);
        ck_assert_int_eq(position_cmp(pos, c.nodes[0].state.pos), 0);
        for (size_t i = 1; i < 3; i++) {
                ck_assert(knows(&c, i, 0, "role", "primary"));
                ck_assert(knows(&c, i, 0, "load", "7"));
        }
        const uint8_t *p;
        size_t n;
        ck_assert(!repl_node_status(c.nodes[0].r, c.nodes[0].node, &p, &n)); /* of oneself one knows it */
        for (size_t i = 0; i < 3; i++)
                ck_assert_uint_ge(c.nodes[i].n_statuses, 1);
        say(&c, 0, &o, "load", NULL);
        hc_settle(&c);
        ck_assert(!knows(&c, 1, 0, "load", "7"));
        ck_assert(knows(&c, 1, 0, "role", "primary"));
        hc_alike(&c, ALL3);
        free(o.data);
        hc_done(&c);
}
END_TEST

START_TEST(who_comes_later_hears_it_and_who_leaves_is_forgotten) {
        struct hcluster c;
        struct own a = {0}, b = {0};
        hc_three(&c);
        hc_view(&c, HC_SET(0, 1));
        hc_settle(&c);
        say(&c, 0, &a, "role", "one");
        say(&c, 1, &b, "role", "two");
        hc_settle(&c);
        ck_assert(knows(&c, 0, 1, "role", "two"));
        hc_view(&c, ALL3);
        hc_settle(&c);
        hc_tick(&c, 10);
        ck_assert(knows(&c, 2, 0, "role", "one"));
        ck_assert(knows(&c, 2, 1, "role", "two"));
        ck_assert(knows(&c, 0, 1, "role", "two"));
        hc_view(&c, HC_SET(0, 2));
        ck_assert(!knows(&c, 0, 1, "role", "two")); /* at once */
        hc_settle(&c);
        ck_assert(!knows(&c, 2, 1, "role", "two"));
        ck_assert(knows(&c, 2, 0, "role", "one"));
        free(a.data);
        free(b.data);
        hc_done(&c);
}
END_TEST

START_TEST(a_restart_forgets) {
        struct hcluster c;
        struct own a = {0};
        hc_three(&c);
        say(&c, 0, &a, "role", "one");
        hc_settle(&c);
        ck_assert(knows(&c, 1, 0, "role", "one"));
        hc_crash(&c, 0);
        hc_boot(&c, 0);
        hc_view(&c, ALL3);
        hc_settle(&c);
        hc_tick(&c, 10);
        ck_assert(!knows(&c, 1, 0, "role", "one"));
        free(a.data);
        hc_done(&c);
}
END_TEST

/* A member that says nonsense is heard in everything else. */
START_TEST(nonsense_is_refused) {
        struct hcluster c;
        hc_three(&c);
        size_t lines = c.nodes[1].n_lines;
        hc_step(&c, 0, &(struct repl_event){.kind = REPL_STATUS, .status = {"\x01\x05\x7f nonsense", 12}});
        hc_settle(&c);
        ck_assert_uint_eq(c.nodes[1].n_lines, lines + 1);
        const uint8_t *p = (const uint8_t *)"";
        size_t n;
        ck_assert(repl_node_status(c.nodes[1].r, c.nodes[0].node, &p, &n));
        ck_assert_ptr_null(p);
        hc_work(&c, 0, 1, "x");
        hc_alike(&c, ALL3);
        hc_done(&c);
}
END_TEST

Suite *suite_nodestatus_messages(void) {
        Suite *s = suite_create("node status");
        TCase *t = tcase_create("all");
        tcase_add_test(t, all_see_it);
        tcase_add_test(t, who_comes_later_hears_it_and_who_leaves_is_forgotten);
        tcase_add_test(t, a_restart_forgets);
        tcase_add_test(t, nonsense_is_refused);
        suite_add_tcase(s, t);
        return s;
}
