/* ring_stats.c: see ring_stats.h. libcmap waits without a limit for a corosync that is stopped, so
 * a child process asks, and leaves its result in shared memory. */
#include "ring_stats.h"

#include "base/child.h"

#include <corosync/cmap.h>
#include <netdb.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <unistd.h>

#define TOKEN_WAIT_MS UINT64_C(2500) /* an idle ring holds the token for a fifth of its timeout */
#define TOKEN_POLL_MS 50

struct answer {
        errint_t error;
        struct ring_stats stats;
};

/* An unsigned number of any width. 0 if this version of corosync lacks the key. */
static uint64_t get_number(cmap_handle_t map, const char *key) {
        union {
                uint8_t u8;
                uint32_t u32;
                uint64_t u64;
        } value = {.u64 = 0};
        size_t len = sizeof(value);
        cmap_value_types_t type = CMAP_VALUETYPE_BINARY;

        if (cmap_get(map, key, &value, &len, &type) != CS_OK)
                return 0;
        switch (type) {
        case CMAP_VALUETYPE_UINT8:
                return value.u8;
        case CMAP_VALUETYPE_UINT32:
                return value.u32;
        case CMAP_VALUETYPE_UINT64:
                return value.u64;
        default:
                return 0;
        }
}

static uint64_t get_link_number(cmap_handle_t map, const struct ring_peer *peer, const char *name) {
        char key[CMAP_KEYNAME_MAXLEN];

        (void)snprintf(key, sizeof(key), "stats.knet.node%u.link%u.%s", peer->node, peer->link,
                       name);
        return get_number(map, key);
}

static void read_peer(cmap_handle_t map, unsigned node, unsigned link, struct ring_stats *stats) {
        struct ring_peer peer = {.node = node, .link = link};

        if (!get_link_number(map, &peer, "enabled"))
                return;
        peer.connected = get_link_number(map, &peer, "connected") != 0;
        peer.mtu = get_link_number(map, &peer, "mtu");
        peer.down_count = get_link_number(map, &peer, "down_count");
        peer.pings = get_link_number(map, &peer, "tx_ping_packets");
        peer.pongs = get_link_number(map, &peer, "rx_pong_packets");
        peer.send_errors = get_link_number(map, &peer, "tx_total_errors");
        peer.send_retries = get_link_number(map, &peer, "tx_data_retries");
        stats->peers[stats->n_peers++] = peer;
}

/* Connecting a UDP socket sends nothing. Host names are not resolved, as that may hang now. */
static bool is_unroutable(const char *own, const char *peer) {
        const struct addrinfo hints = {.ai_flags = AI_NUMERICHOST, .ai_socktype = SOCK_DGRAM};
        struct addrinfo *from = NULL, *to = NULL;
        bool refused = false;

        if (getaddrinfo(own, NULL, &hints, &from) != 0)
                return false;
        if (getaddrinfo(peer, NULL, &hints, &to) == 0) {
                cleanup_fd int fd = socket(to->ai_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);
                refused = fd >= 0 && bind(fd, from->ai_addr, from->ai_addrlen) == 0 &&
                          connect(fd, to->ai_addr, to->ai_addrlen) < 0;
                freeaddrinfo(to);
        }
        freeaddrinfo(from);
        return refused;
}

static char *get_address(cmap_handle_t config, unsigned position, unsigned link) {
        char key[CMAP_KEYNAME_MAXLEN], *address = NULL;

        (void)snprintf(key, sizeof(key), "nodelist.node.%u.ring%u_addr", position, link);
        return cmap_get_string(config, key, &address) == CS_OK ? address : NULL;
}

/* While knet retries a packet that the kernel refuses, asking for that link's counters blocks
 * corosync's main loop until the link is repaired (seen with corosync 3.1.7). No token arrives in
 * that state, and then only the kernel is asked. */
static void read_peers(cmap_handle_t config, cmap_handle_t map, bool has_token,
                       struct ring_stats *stats) {
        uint64_t self = get_number(config, "runtime.votequorum.this_node_id");

        for (unsigned i = 0;; i++) {
                char key[CMAP_KEYNAME_MAXLEN];
                (void)snprintf(key, sizeof(key), "nodelist.node.%u.nodeid", i);
                uint64_t node = get_number(config, key);
                if (node == 0)
                        return;
                for (unsigned link = 0; link < RING_LINKS_MAX && node != self; link++) {
                        cleanup_free char *address = get_address(config, i, link);
                        const char *own = stats->own_address[link];
                        if (!own[0] || stats->n_peers == ARRAY_LEN(stats->peers))
                                continue;
                        if (has_token)
                                read_peer(map, (unsigned)node, link, stats);
                        else if (address && is_unroutable(own, address))
                                stats->peers[stats->n_peers++] = (struct ring_peer){
                                        .node = (unsigned)node, .link = link, .unroutable = true};
                }
        }
}

static void read_own_addresses(cmap_handle_t config, struct ring_stats *stats) {
        unsigned position = (unsigned)get_number(config, "nodelist.local_node_pos");

        for (unsigned link = 0; link < RING_LINKS_MAX; link++) {
                cleanup_free char *address = get_address(config, position, link);
                if (address)
                        (void)snprintf(stats->own_address[link], sizeof(stats->own_address[link]),
                                       "%s", address);
        }
}

static bool token_arrives(cmap_handle_t map, const struct ring_stats *stats) {
        uint64_t before = get_number(map, "stats.srp.orf_token_rx");
        uint64_t wait_ms = MIN_OF(stats->token_timeout_ms / 2, TOKEN_WAIT_MS);

        if (2 * stats->token_age_ms > stats->token_timeout_ms)
                return false;
        for (uint64_t waited_ms = 0; waited_ms < wait_ms; waited_ms += TOKEN_POLL_MS) {
                (void)poll(NULL, 0, TOKEN_POLL_MS);
                if (get_number(map, "stats.srp.orf_token_rx") != before)
                        return true;
        }
        return false;
}

/* The connections end with the child process. */
static errint_t ask_corosync(struct ring_stats *stats) {
        cmap_handle_t config = 0;
        cmap_handle_t map = 0;
        cs_error_t code = cmap_initialize(&config);

        if (code == CS_OK)
                code = cmap_initialize_map(&map, CMAP_MAP_STATS);
        if (code != CS_OK)
                return code == CS_ERR_ACCESS || code == CS_ERR_SECURITY ? -EACCES : -ENOTCONN;
        stats->token_timeout_ms = get_number(config, "runtime.config.totem.token");
        stats->consensus_ms = get_number(config, "runtime.config.totem.consensus");
        /* Before 3.1.9, corosync subtracts a time of 32 bits from one of 64. */
        stats->token_age_ms = (uint32_t)get_number(map, "stats.srp.time_since_token_last_received");
        stats->retransmits = get_number(map, "stats.srp.mcast_retx");
        read_own_addresses(config, stats);
        read_peers(config, map, token_arrives(map, stats), stats);
        return 0;
}

static int ask(void *shared) {
        struct answer *answer = shared;

        answer->error = ask_corosync(&answer->stats);
        return 0;
}

errint_t ring_stats_read(struct ring_stats *ret) {
        struct answer *answer = mmap(NULL, sizeof(*answer), PROT_READ | PROT_WRITE,
                                     MAP_SHARED | MAP_ANONYMOUS, -1, 0);

        if (answer == MAP_FAILED)
                return -errno;
        answer->error = -EIO; /* if the child dies */
        const struct child c = {
                .run = ask, .ctx = answer, .death_signal = SIGKILL, .timeout_ms = RING_ANSWER_MS};
        errint_t error = child_run(&c, NULL) ?: answer->error;
        if (error == 0)
                *ret = answer->stats;
        (void)munmap(answer, sizeof(*answer));
        return error;
}
