/* addresses.c: see addresses.h. */
#include "addresses.h"

#include "base/base.h"

#include <arpa/inet.h>
#include <glib.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <netdb.h>
#include <string.h>

struct address {
        int family;
        uint8_t bytes[16], mask[16];
        char interface[IF_NAMESIZE]; /* of an own address */
};

static void copy_bytes(uint8_t to[16], const struct sockaddr *from, int family) {
        if (family == AF_INET)
                memcpy(to, &((const struct sockaddr_in *)from)->sin_addr, 4);
        else
                memcpy(to, &((const struct sockaddr_in6 *)from)->sin6_addr, 16);
}

/* Up, and neither loopback nor IPv6 link-local. */
static bool is_usable(const struct address *a, unsigned flags) {
        bool link_local =
                a->family == AF_INET6 && a->bytes[0] == 0xfe && (a->bytes[1] & 0xc0) == 0x80;

        return flags & IFF_UP && !(flags & IFF_LOOPBACK) && !link_local;
}

static GArray *own_addresses(bool only_usable) {
        GArray *list = g_array_new(false, false, sizeof(struct address));
        struct ifaddrs *all = NULL;

        if (getifaddrs(&all) < 0)
                return list;
        for (const struct ifaddrs *i = all; i; i = i->ifa_next) {
                struct address a = {.family = i->ifa_addr ? i->ifa_addr->sa_family : AF_UNSPEC};
                if ((a.family != AF_INET && a.family != AF_INET6) || !i->ifa_netmask)
                        continue;
                copy_bytes(a.bytes, i->ifa_addr, a.family);
                copy_bytes(a.mask, i->ifa_netmask, a.family);
                (void)g_strlcpy(a.interface, i->ifa_name, sizeof(a.interface)); /* fits */
                if (!only_usable || is_usable(&a, i->ifa_flags))
                        g_array_append_val(list, a);
        }
        freeifaddrs(all);
        return list;
}

static GArray *resolve(const char *host) {
        GArray *list = g_array_new(false, false, sizeof(struct address));
        struct addrinfo *found = NULL;

        if (!host || getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &found))
                return list;
        for (const struct addrinfo *i = found; i; i = i->ai_next) {
                struct address a = {.family = i->ai_family};
                copy_bytes(a.bytes, i->ai_addr, a.family);
                g_array_append_val(list, a);
        }
        freeaddrinfo(found);
        return list;
}

static char *address_text(const struct address *a) {
        char text[INET6_ADDRSTRLEN] = "";

        (void)inet_ntop(a->family, a->bytes, text, sizeof(text)); /* fits */
        return g_strdup(text);
}

static bool is_same(const struct address *own, const struct address *other) {
        return own->family == other->family && memcmp(own->bytes, other->bytes, 16) == 0;
}

static bool in_subnet(const struct address *own, const struct address *other) {
        for (size_t i = 0; i < sizeof(own->bytes); i++)
                if ((own->bytes[i] ^ other->bytes[i]) & own->mask[i])
                        return false;
        return own->family == other->family && !is_same(own, other);
}

static bool same_family(const struct address *own, const struct address *other) {
        return own->family == other->family;
}

/* The address that matches, if there is exactly one. */
static char *only_match(const GArray *list, const struct address *other,
                        bool (*matches)(const struct address *own, const struct address *other)) {
        const struct address *match = NULL;

        for (unsigned i = 0; i < list->len; i++) {
                const struct address *own = &g_array_index(list, struct address, i);
                if (!matches(own, other))
                        continue;
                if (match && !is_same(match, own))
                        return NULL;
                match = own;
        }
        return match ? address_text(match) : NULL;
}

static char *problem(const GArray *list, const char *what) {
        GString *text = g_string_new(what);

        if (list->len == 0)
                g_string_append(text, "; it has no network address");
        for (unsigned i = 0; i < list->len; i++) {
                g_autofree char *address = address_text(&g_array_index(list, struct address, i));
                g_string_append_printf(text, "%s%s", i ? ", " : "; give --address with one of ",
                                       address);
        }
        return g_string_free(text, false);
}

/* The first address of `host` that is in the list. */
static const struct address *find(const GArray *list, const char *host) {
        g_autoptr(GArray) wanted = resolve(host);

        for (unsigned w = 0; w < wanted->len; w++)
                for (unsigned i = 0; i < list->len; i++)
                        if (is_same(&g_array_index(list, struct address, i),
                                    &g_array_index(wanted, struct address, w)))
                                return &g_array_index(list, struct address, i);
        return NULL;
}

char *address_interface(const char *host) {
        g_autoptr(GArray) list = own_addresses(false);
        const struct address *own = find(list, host);

        return own ? g_strdup(own->interface) : NULL;
}

char *address_verify(const char *wanted, char **ret_problem) {
        g_autoptr(GArray) list = own_addresses(true);
        const struct address *own = find(list, wanted);
        char *chosen = own ? address_text(own) : NULL;

        if (!chosen) {
                g_autofree char *shown = g_strescape(wanted, NULL);
                g_autofree char *what =
                        g_strdup_printf("other nodes cannot reach this machine at %s", shown);
                *ret_problem = problem(list, what);
        }
        return chosen;
}

char *address_choose(const char *peer, char **ret_problem) {
        g_autoptr(GArray) list = own_addresses(true);
        g_autoptr(GArray) peers = resolve(peer);
        bool has_peer = peers->len > 0;
        struct address other = has_peer ? g_array_index(peers, struct address, 0)
                                        : (struct address){.family = AF_INET6};

        for (unsigned i = 0; !has_peer && i < list->len; i++)
                if (g_array_index(list, struct address, i).family == AF_INET)
                        other.family = AF_INET;
        char *chosen = has_peer ? only_match(list, &other, in_subnet) : NULL;
        if (!chosen)
                chosen = only_match(list, &other, same_family);
        const struct address *named = chosen ? NULL : find(list, g_get_host_name());
        if (named && named->family == other.family)
                chosen = address_text(named);
        if (!chosen)
                *ret_problem = problem(list, "cannot tell which address the cluster should use");
        return chosen;
}
