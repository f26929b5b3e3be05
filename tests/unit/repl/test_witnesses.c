/* test_witnesses.c: whose votes node 1 counts without a daemon. */
#include "quorum/witnesses.h"
#include "suites.h"

#define NODES 4u

/* Sets of nodes are bits, and node 1 is the lowest. A node without votes is not configured. */
static const struct {
        const char *what;
        uint32_t votes[NODES];
        unsigned treeless, ring;
        uint32_t lent, partner;
} cases[] = {
        {"a single node", {1}, 0, 1, 0, 0},
        {"a pair", {1, 1}, 0, 3, 1, 2},
        {"a pair whose other host is off", {1, 1}, 0, 1, 0, 2},
        {"the heavier node of a pair", {2, 1}, 0, 3, 0, 0},
        {"the lighter node of a pair", {1, 2}, 0, 3, 0, 0},
        {"a pair and a voter", {1, 1, 1}, 4, 7, 2, 2},
        {"the voter alone is in the ring", {1, 1, 1}, 4, 5, 1, 2},
        {"half of the votes are no majority", {1, 2, 1}, 4, 3, 2, 2},
        {"a new node", {1, 1}, 2, 3, 1, 0},
        {"this node is marked as new", {1, 1, 1}, 1, 7, 0, 0},
        {"three nodes", {1, 1, 1}, 0, 7, 0, 0},
        {"three nodes and a voter", {1, 1, 1, 1}, 8, 15, 1, 0},
};

/* ret_reported: the votes that the description for reports says to count. */
static struct quorum_verdict count(size_t c, bool enabled, uint32_t *ret_reported) {
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        struct witnesses w = {.enabled = enabled};
        uint32_t ring[NODES];
        struct quorum_verdict q = {.nodes = ring, .node_votes = cases[c].votes[0]};

        for (uint32_t i = 0; i < NODES && cases[c].votes[i] > 0; i++) {
                nodes->node[nodes->n++] = (struct listed_node){i + 1, cases[c].votes[i]};
                q.expected_votes += cases[c].votes[i];
                if (cases[c].treeless >> i & 1)
                        w.treeless.id[w.treeless.n++] = i + 1;
                nodes->node[i].in_ring = cases[c].ring >> i & 1;
                if (nodes->node[i].in_ring)
                        ring[q.n_nodes++] = i + 1;
        }
        witnesses_count(&w, nodes, 1, &q);
        witnesses_describe(&w, &q, false, 1, nodes);
        *ret_reported = 0;
        for (size_t i = 0; i < nodes->n; i++)
                if (nodes->node[i].counts_without_daemon)
                        *ret_reported += nodes->node[i].votes;
        q.nodes = NULL;
        return q;
}

START_TEST(each_layout) {
        for (size_t c = 0; c < ARRAY_LEN(cases); c++) {
                uint32_t reported;
                const struct quorum_verdict q = count(c, true, &reported);
                ck_assert_msg(reported == cases[c].lent, "%s: %u votes", cases[c].what, reported);
                ck_assert_msg(q.device_votes == cases[c].lent && q.partner == cases[c].partner &&
                                      q.weak == (cases[c].lent > 0 || cases[c].partner != 0) &&
                                      q.has_witnesses,
                              "%s: %u votes, partner %u", cases[c].what, q.device_votes, q.partner);
        }
}
END_TEST

START_TEST(the_plain_daemon_has_none) {
        for (size_t c = 0; c < ARRAY_LEN(cases); c++) {
                uint32_t reported;
                const struct quorum_verdict q = count(c, false, &reported);
                ck_assert_msg(reported == 0, "%s", cases[c].what);
                ck_assert_msg(q.device_votes == 0 && q.partner == 0 && !q.weak && !q.has_witnesses,
                              "%s", cases[c].what);
        }
}
END_TEST

Suite *suite_witnesses(void) {
        Suite *s = suite_create("witnesses");
        TCase *t = tcase_create("witnesses");

        tcase_add_test(t, each_layout);
        tcase_add_test(t, the_plain_daemon_has_none);
        suite_add_tcase(s, t);
        return s;
}
