/* packets.c: the packets of direct_port open only unchanged, with their key, at their receiver. */
#include "datagrams.h"
#include "unit.h"

#include <glib.h>

static struct seal_key *key_of(const char *secret, const char *group) {
        return packet_key(secret, strlen(secret), group);
}

START_TEST(the_golden_packet_opens) {
        cleanup_free struct seal_key *key = key_of("secret", "coterie");
        uint8_t body[NET_DATAGRAM_SIZE], opened[NET_DATAGRAM_SIZE], packet[PACKET_SIZE];
        g_autofree char *golden = NULL;
        gsize size = 0;

        for (size_t i = 0; i < sizeof(body); i++)
                body[i] = (uint8_t)i;
        packet_seal(key, 2, 1, body, packet);
        ck_assert(g_file_get_contents(unit_data("packet-v1"), &golden, &size, NULL));
        ck_assert_uint_eq(packet_open(key, 1, (const uint8_t *)golden, size, opened), 2);
        ck_assert_mem_eq(opened, body, sizeof(body));
        ck_assert_mem_eq(packet, golden, sizeof(packet));
}
END_TEST

START_TEST(nothing_else_opens) {
        cleanup_free struct seal_key *key = key_of("secret", "a");
        cleanup_free struct seal_key *other_secret = key_of("another", "a");
        cleanup_free struct seal_key *other_group = key_of("secret", "b");
        g_autoptr(GRand) rand = g_rand_new_with_seed((guint32)_i);
        const uint32_t from = g_rand_int(rand) | 1u, to = g_rand_int(rand) & ~1u;
        uint8_t body[NET_DATAGRAM_SIZE], packet[PACKET_SIZE + 1] = {0};

        for (size_t i = 0; i < sizeof(body); i++)
                body[i] = (uint8_t)g_rand_int(rand);
        packet_seal(key, from, to, body, packet);
        ck_assert_uint_eq(packet_open(key, from, packet, PACKET_SIZE, body), 0);
        ck_assert_uint_eq(packet_open(other_secret, to, packet, PACKET_SIZE, body), 0);
        ck_assert_uint_eq(packet_open(other_group, to, packet, PACKET_SIZE, body), 0);
        for (size_t n = 0; n <= sizeof(packet); n++)
                ck_assert_uint_eq(packet_open(key, to, packet, n, body),
                                  n == PACKET_SIZE ? from : 0);
        for (unsigned bit = 0; bit < 8 * PACKET_SIZE; bit++) {
                packet[bit / 8] ^= (uint8_t)(1u << bit % 8);
                const uint32_t named = bit / 32 == 2 ? to ^ 1u << bit % 32 : to;
                ck_assert_uint_eq(packet_open(key, named, packet, PACKET_SIZE, body), 0);
                packet[bit / 8] ^= (uint8_t)(1u << bit % 8);
        }
}
END_TEST

static Suite *suite(void) {
        Suite *s = suite_create("net.packets");
        TCase *t = tcase_create("packets");
        tcase_add_test(t, the_golden_packet_opens);
        tcase_add_loop_test(t, nothing_else_opens, 0, 4);
        suite_add_tcase(s, t);
        return s;
}
UNIT_SUITE(suite)
