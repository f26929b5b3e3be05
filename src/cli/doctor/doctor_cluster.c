/* doctor_cluster.c: corosync: its configuration, and what of it is in effect; the other nodes. */
#include "doctor.h"

#include <arpa/inet.h>
#include <dirent.h>
#include <ifaddrs.h>
#include <inttypes.h>
#include <netdb.h>
#include <string.h>

#define TOKEN_LOW_MS     500u
#define TOKEN_HIGH_MS    10000u
#define CONSENSUS_TENTHS 12u /* of the token: corosync.conf(5) */
#define MTU_LOW          1280u
#define CLOCK_ADVICE_MS  2000 /* between two nodes; writes are gathered for a second, so that less is not seen surely */

static const char *key_of(const struct doctor *d, const char *key) {
        return cli_text(d->keys, key);
}

static bool is_on(const struct doctor *d, const char *key) {
        return strcmp(key_of(d, key), "1") == 0 || strcmp(key_of(d, key), "yes") == 0;
}

/* --- is it there? */

static bool runs(const char *program) {
        DIR *dir = opendir("/proc");
        bool any = false;

        for (const struct dirent *e; dir && !any && (e = readdir(dir));) {
                char path[300], name[32] = "";
                (void)snprintf(path, sizeof(path), "/proc/%s/comm", e->d_name);
                FILE *f = e->d_name[0] >= '1' && e->d_name[0] <= '9' ? fopen(path, "re") : NULL;
                any = f && fgets(name, sizeof(name), f) && strncmp(name, program, strlen(program)) == 0 && name[strlen(program)] == '\n';
                if (f)
                        (void)fclose(f);
        }
        if (dir)
                (void)closedir(dir);
        return any;
}

void check_corosync(struct doctor *d) {
        const json_t *c = cluster_of(d);

        if (d->standalone) {
                found(d, LEVEL_OK, "cluster", "", "standalone");
                return;
        }
        if (!d->text)
                found(d, c ? LEVEL_ADVICE : LEVEL_UNSEEN, "corosync", "give the file with --corosync-conf",
                      "%s is not there: its settings are not looked at", d->corosync);
        if (c && json_is_true(json_object_get(c, "connected")))
                found(d, LEVEL_OK, "corosync", "", "connected, cluster %s", cli_text(c, "name"));
        else if (c)
                found(d, LEVEL_FAULT, "corosync", "start corosync; coteried connects by itself", "not connected: %s",
                      cli_text(c, "problem"));
        else if (!d->text)
                return; /* nothing says that this is a node of a cluster */
        else if (runs("corosync"))
                found(d, LEVEL_OK, "corosync", "", "runs");
        else
                found(d, LEVEL_FAULT, "corosync", "systemctl start corosync", "corosync does not run");
}

/* --- quorum */

static void add_weight(void *ctx, const char *section, const char *key, const char *value) {
        if (strcmp(section, "nodelist.node") == 0 && strcmp(key, "quorum_votes") == 0)
                *(int64_t *)ctx += (int64_t)(uint32_t)strtoul(value, NULL, 10) - 1;
}

/* The votes of all nodes in corosync.conf: one each, unless quorum_votes says otherwise. */
static uint64_t listed_votes(const struct doctor *d) {
        int64_t votes = (int64_t)d->conf.n;

        conf_each(&d->conf, add_weight, &votes);
        return votes > 0 ? (uint64_t)votes : 0;
}

static void check_settings(struct doctor *d) {
        static const struct {
                const char *key, *finding, *remedy;
        } weak[] = {
                {"quorum.two_node", "two_node: each of two nodes is a quorum by itself: after a partition both may write",
                 "a third node, or a quorum device"},
                {"quorum.last_man_standing", "last_man_standing: expected votes shrink with the members", "last_man_standing: 0"},
                {"quorum.auto_tie_breaker", "auto_tie_breaker: half of the nodes can be a quorum",
                 "auto_tie_breaker: 0, and an odd number of votes"},
                {"quorum.allow_downscale", "allow_downscale: expected votes shrink when nodes leave", "allow_downscale: 0"},
        };
        const char *provider = key_of(d, "quorum.provider");

        if (strcmp(provider, "corosync_votequorum") != 0)
                found(d, LEVEL_FAULT, "quorum", "provider: corosync_votequorum in the quorum section",
                      provider[0] ? "provider %s" : "no provider%s", provider);
        for (size_t i = 0; i < ARRAY_LEN(weak); i++)
                if (is_on(d, weak[i].key))
                        found(d, LEVEL_ADVICE, "quorum", weak[i].remedy, "%s", weak[i].finding);
        if (is_on(d, "quorum.two_node") && strcmp(key_of(d, "quorum.wait_for_all"), "0") == 0)
                found(d, LEVEL_FAULT, "quorum", "wait_for_all: 1",
                      "two_node without wait_for_all: corosync is quorate on a node that starts alone");
        if (key_of(d, "quorum.device.model")[0])
                found(d, LEVEL_ADVICE, "quorum", "an odd number of nodes needs none",
                      "a quorum device: a node and the device make a quorum; two of these need not have a node in common");
        unsigned long expected = strtoul(key_of(d, "quorum.expected_votes"), NULL, 10);
        if (expected > 0 && expected < listed_votes(d))
                found(d, LEVEL_FAULT, "quorum", "leave expected_votes out",
                      "expected_votes is %lu, the list has %" PRIu64 " votes: two halves may both be quorate", expected, listed_votes(d));
}

void check_quorum(struct doctor *d) {
        const json_t *c = cluster_of(d);
        uint64_t expected = cli_number(c, "votes_expected");

        if (d->standalone)
                return;
        if (d->text)
                check_settings(d);
        if (!c || !json_is_true(json_object_get(c, "connected")))
                return;
        if (!json_is_true(json_object_get(c, "quorate")))
                found(d, LEVEL_FAULT, "quorum", "bring the other nodes back", "%" PRIu64 " of %" PRIu64 " votes, %" PRIu64 " are needed",
                      cli_number(c, "votes"), expected, cli_number(c, "votes_needed"));
        else if (cli_number(c, "votes") < expected)
                found(d, LEVEL_ADVICE, "quorum", "coterie members: who is not there?", "%" PRIu64 " of %" PRIu64 " votes are here",
                      cli_number(c, "votes"), expected);
        else
                found(d, LEVEL_OK, "quorum", "", "all %" PRIu64 " votes are here", expected);
        if (cli_text(c, "weak_quorum")[0])
                found(d, LEVEL_ADVICE, "quorum", "an odd number of votes and no special modes; a third node",
                      "in effect: %s; two halves may both be allowed to write", cli_text(c, "weak_quorum"));
        else if (expected == 2)
                found(d, LEVEL_ADVICE, "quorum", "add a third vote", "two votes: the loss of either node makes the other one read-only");
        else if (expected > 0 && expected % 2 == 0)
                found(d, LEVEL_ADVICE, "quorum", "an odd number of votes", "%" PRIu64 " votes: no more nodes may fail than with one less",
                      expected);
        if (d->text && listed_votes(d) > expected && expected > 0)
                found(d, LEVEL_ADVICE, "quorum", "corosync-cfgtool -R reads the file again",
                      "%s has %" PRIu64 " votes, corosync expects %" PRIu64, d->corosync, listed_votes(d), expected);
}

/* --- time-outs */

void check_timeouts(struct doctor *d) {
        const json_t *c = cluster_of(d);
        bool effective = c && cli_number(c, "token_ms") > 0;
        uint64_t token = effective ? cli_number(c, "token_ms") : strtoull(key_of(d, "totem.token"), NULL, 10);
        uint64_t consensus = effective ? cli_number(c, "consensus_ms") : strtoull(key_of(d, "totem.consensus"), NULL, 10);
        const char *of = effective ? "in effect" : "in corosync.conf";

        if (d->standalone || (!effective && !d->text))
                return;
        if (token > 0 && token < TOKEN_LOW_MS)
                found(d, LEVEL_ADVICE, "time-outs", "token: 1000 or more in corosync.conf",
                      "token %" PRIu64 " ms %s: short stalls of a machine count as its death", token, of);
        else if (token > TOKEN_HIGH_MS)
                found(d, LEVEL_ADVICE, "time-outs", "a smaller token in corosync.conf",
                      "token %" PRIu64 " ms %s: writers wait longer than that when a node dies", token, of);
        else if (effective)
                found(d, LEVEL_OK, "time-outs", "", "token %" PRIu64 " ms, consensus %" PRIu64 " ms", token, consensus);
        if (token > 0 && consensus > 0 && 10 * consensus < CONSENSUS_TENTHS * token)
                found(d, LEVEL_FAULT, "time-outs", "leave consensus out: corosync takes 1.2 times the token",
                      "consensus %" PRIu64 " ms is less than 1.2 times the token, %" PRIu64 " ms, %s: rings may never form", consensus,
                      token, of);
}

/* --- the network: the interfaces that have the addresses of this node */

static bool interface_of(const char *host, char name[64]) {
        struct addrinfo *wanted = NULL;
        struct ifaddrs *all = NULL;
        bool any = false;

        if (getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_DGRAM, .ai_flags = AI_NUMERICHOST}, &wanted) != 0 &&
            getaddrinfo(host, NULL, &(struct addrinfo){.ai_socktype = SOCK_DGRAM}, &wanted) != 0)
                return false;
        if (getifaddrs(&all) == 0)
                for (const struct ifaddrs *i = all; i && !any; i = i->ifa_next)
                        for (const struct addrinfo *w = wanted; w && !any && i->ifa_addr; w = w->ai_next) {
                                if (i->ifa_addr->sa_family != w->ai_family)
                                        continue;
                                if (w->ai_family == AF_INET)
                                        any = memcmp(&((const struct sockaddr_in *)(const void *)i->ifa_addr)->sin_addr,
                                                     &((const struct sockaddr_in *)(const void *)w->ai_addr)->sin_addr, 4) == 0;
                                else if (w->ai_family == AF_INET6)
                                        any = memcmp(&((const struct sockaddr_in6 *)(const void *)i->ifa_addr)->sin6_addr,
                                                     &((const struct sockaddr_in6 *)(const void *)w->ai_addr)->sin6_addr, 16) == 0;
                                if (any)
                                        (void)snprintf(name, 64, "%s", i->ifa_name);
                        }
        freeifaddrs(all);
        freeaddrinfo(wanted);
        return any;
}

static uint64_t mtu_of(const char *interface) {
        char path[128], text[32] = "";

        (void)snprintf(path, sizeof(path), "/sys/class/net/%s/mtu", interface);
        FILE *f = fopen(path, "re");
        if (f) {
                if (!fgets(text, sizeof(text), f))
                        text[0] = '\0';
                (void)fclose(f);
        }
        return strtoull(text, NULL, 10);
}

struct links {
        struct doctor *d;
        unsigned own; /* addresses of the list that are this machine's */
        uint64_t mtu; /* the smallest */
        char interface[64];
};

static void look_at_address(void *ctx, const char *section, const char *key, const char *value) {
        struct links *l = ctx;
        char interface[64];
        unsigned ring;
        int end = 0;

        if (strcmp(section, "nodelist.node") != 0 || sscanf(key, "ring%u_addr%n", &ring, &end) != 1 || key[end] != '\0' ||
            !interface_of(value, interface))
                return;
        uint64_t mtu = mtu_of(interface);
        l->own++;
        if (mtu > 0 && (l->mtu == 0 || mtu < l->mtu)) {
                l->mtu = mtu;
                memcpy(l->interface, interface, sizeof(l->interface));
        }
}

void check_network(struct doctor *d) {
        struct links l = {.d = d};
        uint64_t netmtu = strtoull(key_of(d, "totem.netmtu"), NULL, 10);
        const char *transport = key_of(d, "totem.transport");
        bool knet = transport[0] == '\0' || strcmp(transport, "knet") == 0;

        if (d->standalone || !d->text)
                return;
        conf_each(&d->conf, look_at_address, &l);
        if (l.own == 0) {
                found(d, LEVEL_ADVICE, "network", "look at ring0_addr of this node, and at its interfaces",
                      "no address of %s is this machine's", d->corosync);
                return;
        }
        if (netmtu > 0 && l.mtu > 0 && netmtu > l.mtu)
                found(d, LEVEL_FAULT, "MTU", "leave netmtu out, or raise the interface's MTU on every node and switch",
                      "netmtu %" PRIu64 " is above the MTU of %s, %" PRIu64 ": large messages are lost or cut in pieces", netmtu,
                      l.interface, l.mtu);
        else if (!knet && netmtu == 0 && l.mtu > 0 && l.mtu < 1500)
                found(d, LEVEL_ADVICE, "MTU", "netmtu: below the interface's MTU, or transport: knet, which finds it out",
                      "transport %s sends 1500 bytes, %s takes %" PRIu64, transport, l.interface, l.mtu);
        else if (l.mtu > 0 && l.mtu < MTU_LOW)
                found(d, LEVEL_ADVICE, "MTU", "raise the interface's MTU",
                      "%s takes %" PRIu64 " bytes only: large operations take many packets", l.interface, l.mtu);
        else
                found(d, LEVEL_OK, "MTU", "", "%s takes %" PRIu64 " bytes", l.interface, l.mtu);
}

/* --- the others */

static bool check_their_clock(struct doctor *d, const json_t *m) {
        const json_t *offset = json_object_get(m, "clock_behind_ms");
        json_int_t ms = json_integer_value(offset);

        if (!offset || (ms < CLOCK_ADVICE_MS && ms > -CLOCK_ADVICE_MS))
                return false;
        found(d, LEVEL_ADVICE, "clock", "run chrony or another NTP client on both", "the clock of node %" PRIu64 " is %.1f s %s this one's",
              cli_number(m, "node"), (double)(ms < 0 ? -ms : ms) / 1000, ms < 0 ? "ahead of" : "behind");
        return true;
}

/* Each daemon says its own. */
static void check_versions(struct doctor *d, size_t members) {
        const char *own = cli_text(d->status, "version");
        json_t *list = cli_ask_quietly(d->cli, d->cli->timeout_ms, 4, (const char *const[]){"node", "get", "", "version"});
        const json_t *m;
        size_t i, said = 0, others = 0;

        if (!list)
                return;
        json_array_foreach(list, i, m) {
                const char *version = cli_text(json_array_get(json_object_get(m, "keys"), 0), "value");
                said += version[0] != '\0';
                if (version[0] == '\0' || strcmp(version, own) == 0)
                        continue;
                others++;
                found(d, LEVEL_ADVICE, "versions", "upgrade one node after the other until all have the same", "%s runs %s, this node %s",
                      cli_text(m, "name"), version, own);
        }
        json_decref(list);
        if (said < members)
                found(d, LEVEL_UNSEEN, "versions", "", "%zu of %zu members have not said theirs", members - said, members);
        else if (others == 0)
                found(d, LEVEL_OK, "versions", "", "all members run %s", own);
}

static const char *unsynced_remedy(const struct doctor *d) {
        const json_t *holder;

        for (size_t i = 0; (holder = json_array_get(json_object_get(d->status, "conflicts_elsewhere"), i)); i++)
                if (json_is_true(json_object_get(holder, "save_failed")))
                        return "see the conflicts check below";
        return "wait; if it lasts, look at its log";
}

void check_members(struct doctor *d) {
        const json_t *members = json_object_get(d->status, "members"), *m;
        size_t i, synced = 0, compared = 0;
        bool clocks = true;

        if (!cluster_of(d))
                return;
        json_array_foreach((json_t *)(uintptr_t)members, i, m) {
                if (json_is_true(json_object_get(m, "expelled")))
                        found(d, LEVEL_FAULT, "members", "look at its disk and load; it comes back by itself when it is fast enough",
                              "node %" PRIu64 " was expelled: it makes no progress", cli_number(m, "node"));
                synced += json_is_true(json_object_get(m, "synced"));
                compared += json_object_get(m, "clock_behind_ms") != NULL;
                clocks = !check_their_clock(d, m) && clocks;
        }
        if (synced < json_array_size(members))
                found(d, LEVEL_ADVICE, "members", unsynced_remedy(d), "%zu of %zu members are synced", synced, json_array_size(members));
        else
                found(d, LEVEL_OK, "members", "", "%zu, all synced", synced);
        if (compared + 1 < json_array_size(members))
                found(d, LEVEL_UNSEEN, "clock", "", "the clocks of %zu nodes cannot be compared: nothing was written there for long",
                      json_array_size(members) - 1 - compared);
        else if (clocks && compared > 0)
                found(d, LEVEL_OK, "clock", "", "those of all nodes agree within 2 s");
        check_versions(d, json_array_size(members));
}
