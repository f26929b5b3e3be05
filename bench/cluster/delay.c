/* delay.c: a switch that holds every frame for a while, for kernels without netem.
 *
 * usage: delay MICROSECONDS INTERFACE...
 * It prints a line when it is ready, and ends with its standard input. */
#ifndef _GNU_SOURCE
#define _GNU_SOURCE
#endif
#include <arpa/inet.h>
#include <err.h>
#include <linux/if_ether.h>
#include <linux/if_packet.h>
#include <linux/virtio_net.h>
#include <net/if.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <time.h>

#define PORTS_MAX  32
#define FRAMES_MAX 1024u
#define NS_PER_S   1000000000

/* The header keeps the checksums and the segmentation that a sender has left to its device. */
static struct frame {
        int64_t due_ns;
        int port;
        size_t len;
        struct __attribute__((packed)) {
                struct virtio_net_hdr offloads;
                struct ethhdr ethernet;
                uint8_t rest[1 << 16];
        } bytes;
} frames[FRAMES_MAX];
static size_t first, end;
static struct pollfd fds[PORTS_MAX + 1];
static uint8_t addresses[PORTS_MAX][ETH_ALEN];
static int n_ports;

static int64_t now_ns(void) {
        struct timespec t;

        (void)clock_gettime(CLOCK_MONOTONIC, &t);
        return (int64_t)t.tv_sec * NS_PER_S + t.tv_nsec;
}

static int open_port(const char *name) {
        const struct sockaddr_ll a = {.sll_family = AF_PACKET,
                                      .sll_protocol = htons(ETH_P_ALL),
                                      .sll_ifindex = (int)if_nametoindex(name)};
        const int fd = socket(AF_PACKET, SOCK_RAW, 0), on = 1, room = 16 << 20;

        if (fd < 0 || a.sll_ifindex == 0 ||
            setsockopt(fd, SOL_PACKET, PACKET_VNET_HDR, &on, sizeof(on)) < 0 ||
            setsockopt(fd, SOL_SOCKET, SO_RCVBUFFORCE, &room, sizeof(room)) < 0 ||
            bind(fd, (const struct sockaddr *)&a, sizeof(a)) < 0)
                err(1, "%s", name);
        return fd;
}

static void take(int port, int64_t delay_ns) {
        struct frame *f = &frames[end % FRAMES_MAX];
        const ssize_t n = recv(fds[port].fd, &f->bytes, sizeof(f->bytes), 0);

        if (n < 0)
                err(1, "recv");
        f->due_ns = now_ns() + delay_ns;
        f->port = port;
        f->len = (size_t)n;
        if (f->bytes.ethernet.h_proto !=
            htons(ETH_P_IPV6)) { /* the switch's own ports speak that */
                memcpy(addresses[port], f->bytes.ethernet.h_source, ETH_ALEN);
                end++;
        }
}

static void forward(const struct frame *f) {
        const uint8_t *to = f->bytes.ethernet.h_dest;

        for (int i = 0; i < n_ports; i++)
                if (i != f->port && (to[0] & 1 || memcmp(to, addresses[i], ETH_ALEN) == 0) &&
                    send(fds[i].fd, &f->bytes, f->len, 0) < 0)
                        warn("send");
}

int main(int argc, char **argv) {
        n_ports = argc - 2;
        if (n_ports < 2 || n_ports > PORTS_MAX)
                errx(2, "usage: delay MICROSECONDS INTERFACE...");
        const int64_t delay_ns = strtoll(argv[1], NULL, 10) * 1000;
        for (int i = 0; i <= n_ports; i++)
                fds[i] = (struct pollfd){.fd = i < n_ports ? open_port(argv[i + 2]) : 0,
                                         .events = POLLIN};
        if (prctl(PR_SET_TIMERSLACK, 1) < 0 || puts("ready") < 0 || fflush(stdout) != 0)
                err(1, "cannot start");
        while (!fds[n_ports].revents) {
                int64_t left_ns = 0;
                while (first < end && (left_ns = frames[first % FRAMES_MAX].due_ns - now_ns()) <= 0)
                        forward(&frames[first++ % FRAMES_MAX]);
                const struct timespec left = {left_ns / NS_PER_S, left_ns % NS_PER_S};
                if (ppoll(fds, (nfds_t)n_ports + 1, first < end ? &left : NULL, NULL) < 0)
                        err(1, "ppoll");
                for (int i = 0; i < n_ports && end - first < FRAMES_MAX; i++)
                        if (fds[i].revents)
                                take(i, delay_ns);
        }
        return 0;
}
