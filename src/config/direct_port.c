/* direct_port.c: see direct_port.h. */
#include "config/direct_port.h"

#include "base/keyfile.h"
#include "config/conf_needs.h"
#include "config/options.h"
#include "config/ring_crypto.h"

#include <glib.h>
#include <netinet/in.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>

constexpr unsigned COROSYNC_FIRST_PORT = 5405; /* of link 0; the others follow */

struct link_ports {
        uint64_t of_link[CONF_LINKS_MAX]; /* 0: corosync's default */
        uint64_t link, port;              /* of the interface section that is being read */
};

static void take_interface(void *ctx, const char *section, const char *key, const char *value) {
        struct link_ports *p = ctx;

        if (strcmp(section, "totem.interface") != 0)
                return;
        if (!key) {
                if (p->link < CONF_LINKS_MAX && p->port != 0)
                        p->of_link[p->link] = p->port;
                p->link = p->port = 0;
        } else if (strcmp(key, "linknumber") == 0 || strcmp(key, "ringnumber") == 0) {
                p->link = g_ascii_strtoull(value, nullptr, 10);
        } else if (strcmp(key, "mcastport") == 0) {
                p->port = g_ascii_strtoull(value, nullptr, 10);
        }
}

bool direct_port_is_corosyncs(const struct conf *c, uint16_t port) {
        struct link_ports ports = {};

        conf_walk(c, take_interface, &ports);
        for (unsigned link = 0; c->n > 0 && link < CONF_LINKS_MAX; link++)
                if (c->nodes[0].address[link].len > 0 &&
                    (ports.of_link[link] ?: COROSYNC_FIRST_PORT + link) == port)
                        return true;
        return false;
}

static bool is_in_use(const struct sockaddr *address, socklen_t size) {
        cleanup_fd int fd = socket(address->sa_family, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        return fd >= 0 && bind(fd, address, size) < 0 && errno == EADDRINUSE;
}

/* On any address of this machine. */
static bool has_socket(uint16_t port) {
        const struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(port)};
        const struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(port)};

        return is_in_use((const struct sockaddr *)&v4, sizeof(v4)) ||
               is_in_use((const struct sockaddr *)&v6, sizeof(v6));
}

static bool file_names_port(const char *path, uint16_t port) {
        FILE *f = g_file_test(path, G_FILE_TEST_IS_REGULAR) ? fopen(path, "re") : nullptr;
        bool named = false;
        struct keyfile k;

        if (!f)
                return false;
        for (keyfile_begin(&k, f); !k.ended;) {
                char reason[KEYFILE_REASON];
                const char *name = nullptr;
                const char *value = nullptr;
                if (keyfile_line(&k, &name, &value, reason) == 0 && name &&
                    options_find(name) == options_find("direct_port"))
                        named = g_ascii_strtoull(value, nullptr, 10) == port;
        }
        (void)fclose(f); /* only read */
        return named;
}

/* Such a tree may be stopped, and would then find its port taken. */
static bool belongs_to_a_tree(uint16_t port) {
        g_autofree char *path = g_path_get_dirname(config_installed());
        g_autoptr(GDir) directory = g_dir_open(path, 0, nullptr);

        for (const char *name = nullptr; directory && (name = g_dir_read_name(directory));) {
                g_autofree char *file = g_build_filename(path, name, nullptr);
                if (g_str_has_suffix(name, ".conf") && file_names_port(file, port))
                        return true;
        }
        return false;
}

uint16_t direct_port_choose(const struct conf *c, uint16_t first) {
        if (c && !ring_crypto_of_conf(c).authenticates) /* the daemon would refuse the port */
                return 0;
        for (uint16_t port = first; port != 0; port++)
                if (!(c && direct_port_is_corosyncs(c, port)) && !has_socket(port) &&
                    !belongs_to_a_tree(port))
                        return port;
        return 0;
}
