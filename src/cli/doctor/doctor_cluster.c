/* doctor_cluster.c: corosync: its configuration, and what of it is in effect; the other nodes. */
#include "base/proc.h"
#include "cluster/quorum.h"
#include "common/profile_host.h"
#include "doctor.h"
#include "base/io.h"
#include "cluster/addresses.h"
#include "config/options.h"
#include "observe/overview.h"

#include <inttypes.h>
#include <string.h>

#define TOKEN_LOW_MS     500u
#define TOKEN_HIGH_MS    10000u
#define CONSENSUS_TENTHS 12u /* of the token: corosync.conf(5) */
#define MTU_LOW          1280u
#define CLOCK_ADVICE_MS  2000 /* between two nodes; writes are gathered for a second, so that less is not seen surely */

#define DEVICE_ALTERNATIVE "an odd number of nodes needs no device; before you add a node, see " QUORUM_DEVICE_GUIDE

static const char *key_of(const struct doctor *d, const char *key) {
        return cli_text(d->keys, key);
}

static bool is_on(const struct doctor *d, const char *key) {
        return strcmp(key_of(d, key), "1") == 0 || strcmp(key_of(d, key), "yes") == 0;
}

/* --- is it there? */

bool doctor_is_corosync(pid_t pid) {
        char name[PROC_NAME_SIZE];

        return proc_name(pid, name) == 0 && strcmp(name, "corosync") == 0;
}

#define IF_OUTDATED "if it exits because of its config_version, copy " COROSYNC_CONF " from a member and start it again"

void check_corosync(struct doctor *d) {
        const json_t *c = cluster_of(d);

        if (overview_is_local_mode(d->status)) {
                found(d, LEVEL_ADVICE, "cluster", LOCAL_MODE_REMEDY, LOCAL_MODE_FINDING);
                return;
        }
        if (d->standalone) {
                found(d, LEVEL_OK, "cluster", "", "standalone");
                return;
        }
        if (d->text && conf_is_debian_example(&d->conf)) {
                const struct remedies *remedies = remedies_for(d->cli->run_dir);
                g_autofree char *remedy = g_strdup_printf("run %s on one node, and %s", remedies->create, remedies->add_others);
                found(d, LEVEL_FAULT, "corosync", remedy,
                      "%s is Debian's example: this node is alone in a cluster named debian, on the loopback address", d->corosync);
        }
        if (d->text)
                check_conf_versions(d);
        if (!d->text && !d->corosync_is_faulty)
                found(d, c ? LEVEL_ADVICE : LEVEL_UNSEEN, "corosync", "give the file with --corosync-conf",
                      "%s is missing: its settings were not checked", d->corosync);
        if (c && cli_flag(c, "connected"))
                found(d, LEVEL_OK, "corosync", "", "connected, cluster %s", cli_text(c, "name"));
        else if (cli_flag(c, "stepped_out"))
                found(d, LEVEL_UNSEEN, "corosync", "", "%s", cli_text(c, "problem"));
        else if (c && !cli_text(c, "problem")[0] && cli_flag(json_object_get(d->status, "store"), "failed"))
                found(d, LEVEL_UNSEEN, "corosync", "", "coteried does not connect while it cannot write its database");
        else if (c)
                found(d, LEVEL_FAULT, "corosync", "coteried connects by itself once that is corrected; see journalctl -u corosync; " IF_OUTDATED,
                      "not connected: %s", cli_text(c, "problem")[0] ? cli_text(c, "problem") : "coteried is still connecting");
        else if (!d->text)
                return; /* nothing says that this is a node of a cluster */
        else if (proc_any(0, doctor_is_corosync))
                found(d, LEVEL_OK, "corosync", "", "corosync is running");
        else
                found(d, LEVEL_FAULT, "corosync", "systemctl start corosync; " IF_OUTDATED, "corosync is not running");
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
                {"quorum.two_node", "two_node: each node has a quorum by itself, so both may write after a partition",
                 "add a third node or a quorum device"},
                {"quorum.last_man_standing", "last_man_standing: expected votes shrink with the members", "last_man_standing: 0"},
                {"quorum.auto_tie_breaker", "auto_tie_breaker: half of the nodes can be a quorum",
                 "set auto_tie_breaker: 0, and use an odd number of votes"},
                {"quorum.allow_downscale", "allow_downscale: expected votes shrink when nodes leave", "allow_downscale: 0"},
        };
        const char *provider = key_of(d, "quorum.provider");

        if (strcmp(provider, "corosync_votequorum") != 0)
                found(d, LEVEL_FAULT, "quorum", "set provider: corosync_votequorum in the quorum section",
                      provider[0] ? "provider %s" : "no provider%s", provider);
        for (size_t i = 0; i < ARRAY_LEN(weak); i++)
                if (is_on(d, weak[i].key))
                        found(d, LEVEL_ADVICE, "quorum", weak[i].remedy, "%s", weak[i].finding);
        if (is_on(d, "quorum.two_node") && strcmp(key_of(d, "quorum.wait_for_all"), "0") == 0)
                found(d, LEVEL_FAULT, "quorum", "wait_for_all: 1",
                      "two_node without wait_for_all: corosync is quorate on a node that starts alone");
        if (key_of(d, "quorum.device.model")[0])
                found(d, LEVEL_ADVICE, "quorum", DEVICE_ALTERNATIVE,
                      "quorum device: one node and the device form a quorum, so two quorums may have no node in common");
        unsigned long expected = strtoul(key_of(d, "quorum.expected_votes"), NULL, 10);
        if (expected > 0 && expected < listed_votes(d))
                found(d, LEVEL_FAULT, "quorum", "remove expected_votes",
                      "expected_votes is %lu, but the nodelist has %" PRIu64 " votes: two halves may both be quorate", expected, listed_votes(d));
}

void check_quorum(struct doctor *d) {
        const json_t *c = cluster_of(d);
        uint64_t expected = cli_number(c, "votes_expected");

        if (d->standalone)
                return;
        if (d->text)
                check_settings(d);
        if (!c || !cli_flag(c, "connected"))
                return;
        g_autofree char *without_device = overview_without_device(d->status);
        if (without_device) {
                g_autofree char *remedy = g_strdup_printf(DEVICE_REMEDY, without_device);
                found(d, LEVEL_ADVICE, "quorum", remedy, DEVICE_FINDING ": %" PRIu64 " of %" PRIu64 " votes present here", without_device,
                      cli_number(c, "votes"), expected);
        }
        if (!cli_flag(c, "quorate"))
                found(d, LEVEL_FAULT, "quorum", "bring the other nodes back online", "%" PRIu64 " of %s, %" PRIu64 " needed",
                      cli_number(c, "votes"), counted(expected, "vote", "votes").text, cli_number(c, "votes_needed"));
        else if (cli_number(c, "votes") < expected && (!without_device || json_array_size(json_object_get(d->status, "offline")) > 0))
                found(d, LEVEL_ADVICE, "quorum", "`coterie members` lists the nodes that are offline", "%" PRIu64 " of %s present",
                      cli_number(c, "votes"), counted(expected, "vote", "votes").text);
        else if (cli_number(c, "votes") >= expected)
                found(d, LEVEL_OK, "quorum", "", "all votes present (%" PRIu64 ")", expected);
        if (quorum_is_forced(d->status)) { /* a reload would end it */
                const struct remedies *remedies = remedies_for(d->cli->run_dir);
                g_autofree char *remedy =
                        g_strdup_printf("bring the missing nodes back, replace them %s, or %s them", remedies->how_to_add, remedies->remove);
                found(d, LEVEL_ADVICE, "quorum", remedy,
                      "in effect: %s; two halves may both be allowed to write", cli_text(c, "weak_quorum"));
                return;
        }
        if (g_str_equal(cli_text(c, "weak_quorum_kind"), "new_node")) /* the check "members" has the remedy */
                return;
        if (cli_text(c, "weak_quorum")[0])
                found(d, LEVEL_ADVICE, "quorum", key_of(d, "quorum.device.model")[0] ? DEVICE_ALTERNATIVE : "use an odd number of votes and no special quorum modes; add a third node",
                      "in effect: %s; two halves may both be allowed to write", cli_text(c, "weak_quorum"));
        else if (expected == 2)
                found(d, LEVEL_ADVICE, "quorum", "add a third vote", "two votes: if either node fails, the other becomes read-only");
        else if (expected > 0 && expected % 2 == 0)
                found(d, LEVEL_ADVICE, "quorum", "use an odd number of votes", "%" PRIu64 " votes tolerate no more failures than one vote "
                                                                           "fewer",
                      expected);
        if (d->text && listed_votes(d) > expected && expected > 0 && 2 * cli_number(c, "votes") > listed_votes(d))
                found(d, LEVEL_ADVICE, "quorum", "reload the file with corosync-cfgtool -R",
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
                found(d, LEVEL_ADVICE, "time-outs", "set token: 1000 or more in corosync.conf",
                      "token %" PRIu64 " ms %s: a brief stall counts as a node failure", token, of);
        else if (token > TOKEN_HIGH_MS)
                found(d, LEVEL_ADVICE, "time-outs", "set a smaller token in corosync.conf",
                      "token %" PRIu64 " ms %s: writes block longer than that when a node fails", token, of);
        else if (effective)
                found(d, LEVEL_OK, "time-outs", "", "token %" PRIu64 " ms, consensus %" PRIu64 " ms", token, consensus);
        if (token > 0 && consensus > 0 && consensus < CONSENSUS_TENTHS * token / 10) /* corosync rounds down */
                found(d, LEVEL_FAULT, "time-outs", "remove consensus; the default is 1.2 times the token",
                      "consensus %" PRIu64 " ms is less than 1.2 times the token, %" PRIu64 " ms, %s: rings may never form", consensus,
                      token, of);
}

/* --- the network: the interfaces that have the addresses of this node */

static uint64_t mtu_of(const char *interface) {
        char path[128], text[32] = "";

        (void)snprintf(path, sizeof(path), "/sys/class/net/%s/mtu", interface);
        (void)io_read_text(AT_FDCWD, path, text, sizeof(text)); /* else it is empty */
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
        cleanup_free char *interface = NULL;
        unsigned ring;
        int end = 0;

        if (strcmp(section, "nodelist.node") != 0 || sscanf(key, "ring%u_addr%n", &ring, &end) != 1 || key[end] != '\0' ||
            !(interface = address_interface(value)))
                return;
        uint64_t mtu = mtu_of(interface);
        l->own++;
        if (mtu > 0 && (l->mtu == 0 || mtu < l->mtu)) {
                l->mtu = mtu;
                (void)snprintf(l->interface, sizeof(l->interface), "%s", interface);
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
                found(d, LEVEL_ADVICE, "network", "check this node's ring0_addr and network interfaces",
                      "no address in %s belongs to this machine", d->corosync);
                return;
        }
        if (netmtu > 0 && l.mtu > 0 && netmtu > l.mtu)
                found(d, LEVEL_FAULT, "MTU", "remove netmtu, or raise the interface's MTU on every node and switch",
                      "netmtu %" PRIu64 " is above the MTU of %s, %" PRIu64 ": large messages are lost or fragmented", netmtu,
                      l.interface, l.mtu);
        else if (!knet && netmtu == 0 && l.mtu > 0 && l.mtu < 1500)
                found(d, LEVEL_ADVICE, "MTU", "set netmtu below the interface's MTU, or use transport: knet, which detects it",
                      "transport %s sends 1500 bytes, but the MTU of %s is %" PRIu64, transport, l.interface, l.mtu);
        else if (l.mtu > 0 && l.mtu < MTU_LOW)
                found(d, LEVEL_ADVICE, "MTU", "raise the interface's MTU",
                      "%s has an MTU of only %" PRIu64 ": large operations need many packets", l.interface, l.mtu);
        else
                found(d, LEVEL_OK, "MTU", "", "%s has MTU %" PRIu64, l.interface, l.mtu);
}

/* --- the others */

static bool check_their_clock(struct doctor *d, const json_t *m) {
        const json_t *offset = json_object_get(m, "clock_behind_ms");
        json_int_t ms = json_integer_value(offset);

        if (!offset || (ms < CLOCK_ADVICE_MS && ms > -CLOCK_ADVICE_MS))
                return false;
        found(d, LEVEL_ADVICE, "clock", "run chrony or another NTP client on both nodes", "the clock of node %" PRIu64 " is %.1f s %s this one's",
              cli_number(m, "node"), (double)(ms < 0 ? -ms : ms) / 1000, ms < 0 ? "ahead of" : "behind");
        return true;
}

/* Each daemon says its own. */
static void check_versions(struct doctor *d, size_t members) {
        const char *own = cli_text(d->status, "version");
        json_auto_t *list = doctor_ask(d, "node", "get", "", "version");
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
                found(d, LEVEL_ADVICE, "versions", "upgrade the nodes one at a time until all run the same version", "%s runs %s, this node %s",
                      cli_text(m, "name"), version, own);
        }
        if (said < members)
                found(d, LEVEL_UNSEEN, "versions", "", "%zu of %zu members have not reported their version", members - said, members);
        else if (others == 0)
                found(d, LEVEL_OK, "versions", "", "all members run %s", own);
}

static const char *unsynced_remedy(const struct doctor *d) {
        const json_t *holder;

        for (size_t i = 0; (holder = json_array_get(json_object_get(d->status, "conflicts_elsewhere"), i)); i++)
                if (cli_flag(holder, "save_failed"))
                        return "see the conflicts check below";
        if (json_array_size(json_object_get(d->status, "waiting_for")) > 0)
                return "start the nodes that this one is waiting for";
        return "wait; if this persists, check that node's log";
}

void check_members(struct doctor *d) {
        const json_t *members = json_object_get(d->status, "members"), *m;
        size_t i, synced = 0, compared = 0;
        bool clocks = true;
        g_autofree char *other_trees = overview_other_trees_remedy(d->cli, d->status);

        if (!cli_flag(cluster_of(d), "connected"))
                return; /* check_corosync reports that */
        if (overview_disk_hangs(d->status)) {
                found(d, LEVEL_UNSEEN, "members", "run `coterie doctor` on another node", "not checked while this node's disk hangs");
                return;
        }
        json_array_foreach((json_t *)(uintptr_t)members, i, m) {
                if (cli_flag(m, "expelled"))
                        found(d, LEVEL_FAULT, "members", "check its disk and load; it rejoins automatically when it keeps up",
                              "node %" PRIu64 " was expelled: it makes no progress", cli_number(m, "node"));
                if (cli_flag(m, "damaged"))
                        found(d, LEVEL_FAULT, "members", "run `coterie doctor` there to see what its healing waits for",
                              "node %" PRIu64 " has a damaged database", cli_number(m, "node"));
                if (overview_is_too_old(m))
                        found(d, LEVEL_FAULT, "members", TOO_OLD_REMEDY, "node %" PRIu64 " " TOO_OLD_FINDING, cli_number(m, "node"));
                if (cli_flag(m, "other_tree"))
                        found(d, cli_flag(d->status, "writable") ? LEVEL_ADVICE : LEVEL_FAULT, "members", other_trees,
                              "node %" PRIu64 " has a different tree", cli_number(m, "node"));
                synced += cli_flag(m, "synced");
                compared += json_object_get(m, "clock_behind_ms") != NULL;
                clocks = !check_their_clock(d, m) && clocks;
        }
        if (!cli_flag(cluster_of(d), "quorate") || other_trees || overview_has_too_old_member(d->status))
                return; /* the cause has been reported */
        if (synced < json_array_size(members))
                found(d, LEVEL_ADVICE, "members", unsynced_remedy(d), "%zu of %zu members are synced", synced, json_array_size(members));
        else
                found(d, LEVEL_OK, "members", "", "%zu online, all synced", synced);
        if (compared + 1 < json_array_size(members))
                found(d, LEVEL_UNSEEN, "clock", "", "not compared with %s without a recent write",
                      counted(json_array_size(members) - 1 - compared, "node", "nodes").text);
        else if (clocks && compared > 0)
                found(d, LEVEL_OK, "clock", "", "all clocks agree within 2 s");
        check_versions(d, json_array_size(members));
}
