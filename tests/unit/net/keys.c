/* keys.c: the key of direct_port comes from corosync's whole secret and from the group.
 *
 * A table stands in for corosync's configuration. The node sends to itself on the loopback. */
#include "datagrams.h"
#include "unit.h"
#include "workdir.h"

#include "base/metrics.h"

#include <glib.h>
#include <netinet/in.h>
#include <poll.h>
#include <sys/epoll.h>

#define SELF  1u
#define GROUP "group"

static const char *const *settings; /* names and values in turn */
static struct datagrams *node;
static uint8_t secret[4097];

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
cs_error_t __wrap_cmap_get_string(cmap_handle_t cmap, const char *name, char **ret);
cs_error_t __wrap_cmap_get_string(cmap_handle_t cmap, const char *name, char **ret) {
        (void)cmap;
        for (const char *const *s = settings; *s; s += 2)
                if (strcmp(s[0], name) == 0) {
                        *ret = xstrdup(s[1]);
                        return CS_OK;
                }
        return CS_ERR_NOT_EXIST;
}

cs_error_t __wrap_cmap_get_uint32(cmap_handle_t cmap, const char *name, uint32_t *ret);
cs_error_t __wrap_cmap_get_uint32(cmap_handle_t cmap, const char *name, uint32_t *ret) {
        (void)cmap;
        *ret = SELF;
        return strcmp(name, "nodelist.node.0.nodeid") == 0 ? CS_OK : CS_ERR_NOT_EXIST;
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static void configure(const char *const *list) {
        cleanup_fd int epoll = epoll_create1(EPOLL_CLOEXEC);

        settings = list;
        datagrams_configure(node, datagrams_read_settings(0, SELF), epoll, 1);
        settings = NULL;
}
#define CONFIGURE(...)                                                                             \
        configure((const char *[]){"nodelist.node.0.ring0_addr", "127.0.0.1", __VA_ARGS__, NULL})

static void begin(void) {
        static struct metrics metrics;
        uint64_t seed = 1;

        workdir_enter();
        for (size_t i = 0; i < sizeof(secret); i++)
                secret[i] = (uint8_t)next_random(&seed);
        node = datagrams_new(0, GROUP, &metrics);
}

static void use_key_file(size_t size) {
        workdir_put("authkey", secret, size);
        CONFIGURE("totem.crypto_hash", "sha256", "totem.keyfile", "authkey", "totem.key", "unused");
}

static struct sockaddr_in address_of(int fd) {
        struct sockaddr_in address = {0};

        ck_assert_int_eq(
                getsockname(fd, (struct sockaddr *)&address, &(socklen_t){sizeof(address)}), 0);
        return address;
}

static void await_packet(int fd) {
        ck_assert_int_eq(poll(&(struct pollfd){.fd = fd, .events = POLLIN}, 1, HANGS_MS), 1);
}

static bool seals_with(const void *p, size_t n) {
        cleanup_free struct seal_key *key = packet_key(p, n, GROUP);
        cleanup_fd int fd = datagrams_copy_socket(node, 0);
        uint8_t body[NET_DATAGRAM_SIZE] = {0}, packet[PACKET_SIZE];

        datagrams_send(node, SELF, ntohs(address_of(fd).sin_port), body);
        await_packet(fd);
        ck_assert_int_eq(recv(fd, packet, sizeof(packet), 0), PACKET_SIZE);
        return packet_open(key, SELF, packet, sizeof(packet), body) == SELF;
}

START_TEST(the_key_follows_corosyncs_secret) {
        begin();
        use_key_file(128);
        ck_assert(seals_with(secret, 128));
        use_key_file(4097);
        ck_assert(seals_with(secret, 4096));
        secret[4095] ^= 1;
        ck_assert(!seals_with(secret, 4096));
        CONFIGURE("totem.secauth", "on", "totem.key", "a key in the text");
        ck_assert(seals_with("a key in the text", 17));
        datagrams_free(node);
}
END_TEST

static void is_refused(const char *reason) {
        char problem[256];

        datagrams_problem(node, problem, sizeof(problem));
        ck_assert_msg(strstr(problem, reason), "the problem is \"%s\"", problem);
        ck_assert_int_eq(datagrams_copy_socket(node, 0), -1);
}

START_TEST(without_a_secret_no_port_is_open) {
        begin();
        use_key_file(128);
        CONFIGURE("totem.keyfile", "authkey");
        is_refused("corosync uses no key");
        CONFIGURE("totem.secauth", "on", "totem.crypto_hash", "none", "totem.keyfile", "authkey");
        is_refused("corosync uses no key");
        CONFIGURE("totem.secauth", "on", "totem.keyfile", "missing");
        is_refused("No such file");
        use_key_file(127);
        is_refused("too short");
        datagrams_free(node);
}
END_TEST

static void deliver(void *delivered, struct net_member from, const void *p, size_t n) {
        (void)from, (void)p, (void)n;
        *(bool *)delivered = true;
}

static bool accepts(size_t secret_size, const char *group, uint32_t from, uint32_t to) {
        cleanup_free struct seal_key *key = packet_key(secret, secret_size, group);
        cleanup_fd int fd = datagrams_copy_socket(node, 0);
        struct sockaddr_in self = address_of(fd);
        uint8_t body[NET_DATAGRAM_SIZE] = {0}, packet[PACKET_SIZE];
        bool delivered = false;

        packet_seal(key, from, to, body, packet);
        ck_assert_int_eq(
                sendto(fd, packet, sizeof(packet), 0, (struct sockaddr *)&self, sizeof(self)),
                PACKET_SIZE);
        await_packet(fd);
        datagrams_receive(node, 1, &(struct net_handler){.deliver = deliver, .ctx = &delivered});
        return delivered;
}

START_TEST(only_packets_of_listed_nodes_with_the_key_are_delivered) {
        begin();
        use_key_file(256);
        ck_assert(accepts(256, GROUP, SELF, SELF));
        ck_assert(!accepts(255, GROUP, SELF, SELF));
        ck_assert(!accepts(256, "another", SELF, SELF));
        ck_assert(!accepts(256, GROUP, SELF + 1, SELF));
        ck_assert(!accepts(256, GROUP, SELF, SELF + 1));
        datagrams_free(node);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {the_key_follows_corosyncs_secret, without_a_secret_no_port_is_open,
                                only_packets_of_listed_nodes_with_the_key_are_delivered};

        return suite_of("net.keys", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
