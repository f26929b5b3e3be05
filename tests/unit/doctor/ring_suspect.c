/* ring_suspect.c: which link `coterie doctor` blames, for given statistics. */
#include "unit.h"

#include "ring_suspect.h"
#include <glib.h>

static struct ring_stats stats;

/* Two links to each of two other nodes. The second network has jumbo frames. */
static void make_healthy(void) {
        stats = (struct ring_stats){
                .own_address = {"10.0.0.1", "10.0.1.1"}, .retransmits = 7, .n_peers = 4};
        for (unsigned i = 0; i < 4; i++)
                stats.peers[i] = (struct ring_peer){.node = 2 + (i / 2),
                                                    .link = i % 2,
                                                    .connected = true,
                                                    .mtu = i % 2 ? 8885 : 1397,
                                                    .down_count = 1,
                                                    .pings = 100,
                                                    .pongs = 98};
}

static void expect(enum link_symptom symptom, const char *text) {
        g_autofree char *found = NULL;

        ck_assert_int_eq(ring_suspect(&stats, &found), symptom);
        ck_assert_str_eq(found, text);
}

START_TEST(the_worst_symptom_wins) {
        make_healthy();
        stats.peers[0].down_count = 4;
        expect(LINK_FLAPPED, "link 0 (10.0.0.1) to node 2 went down 3 times");
        stats.peers[1].pongs = 60;
        expect(LINK_LOSES_PINGS, "link 1 (10.0.1.1) to node 2 lost 40 of 100 pings");
        stats.peers[2].send_retries = 9;
        expect(LINK_SEND_ERRORS, "link 0 (10.0.0.1) to node 3 had 9 failed sends");
        stats.peers[3].mtu = 1397;
        expect(LINK_SMALL_MTU,
               "link 1 (10.0.1.1) to node 3 carries 1397 bytes per packet, others 8885");
        stats.peers[0].connected = stats.peers[2].connected = false;
        expect(LINK_DOWN, "link 0 (10.0.0.1) to node 2 is down, likewise link 0 to node 3");
        stats.peers[0].unroutable = true;
        expect(LINK_DOWN, "link 0 (10.0.0.1) to node 2 has no route, likewise link 0 to node 3");
}
END_TEST

START_TEST(without_a_symptom_the_own_links_are_named) {
        make_healthy();
        expect(LINK_HEALTHY, "link 0 (10.0.0.1) or link 1 (10.0.1.1) answers pings but may drop "
                             "large packets (7 retransmits)");
        stats = (struct ring_stats){0};
        expect(LINK_HEALTHY, "this node's network may fail to send this node's packets");
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {the_worst_symptom_wins,
                                      without_a_symptom_the_own_links_are_named};
        return suite_of("ring suspect", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
