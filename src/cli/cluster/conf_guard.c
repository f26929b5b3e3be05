/* conf_guard.c: see conf_guard.h. A change is measured against what corosync runs: the installed
 * file may be the new one already, edited in place or left by `conf install`. */
#include "conf_guard.h"

#include "common/profile_host.h"
#include "conf_keys.h"
#include "config/conf_needs.h"
#include "quorum.h"
#include "ring_stats.h"
#include "ring_users.h"
#include "running_conf.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>

#define NEEDS_RESTART                                                                              \
        "which corosync cannot reload; use `conf put` and `conf install`, then restart corosync "  \
        "on all nodes"

static int check_membership(const struct cli *cli, const struct where *w, const struct conf *c) {
        const json_t *members = json_object_get(w->status, "members");

        if (!cli_flag(w->status, "writable"))
                return cli_fail(cli, CTL_NO_QUORUM, "this node is read-only: %s",
                                cli_reason(w->status));
        for (size_t i = 0; i < json_array_size(members); i++) {
                const json_t *m = json_array_get(members, i);
                g_autofree char *id = g_strdup_printf("%" PRIu64, cli_number(m, "node"));
                if (!conf_node_by(c, id))
                        return cli_fail(cli, CTL_FAILED,
                                        "the new file lacks node %s, which is still a member; run "
                                        "`coterie cluster leave` there first",
                                        id);
                if (!cli_flag(m, "synced"))
                        return cli_fail(cli, CTL_FAILED,
                                        "node %s is not synced yet; try again when `coterie "
                                        "members` shows that it is",
                                        id);
        }
        return 0;
}

static int check_quorum(const struct cli *cli, const struct where *w, const struct conf *was,
                        const struct conf *c) {
        const struct quorum_outlook outlook = quorum_under(w, was, c);

        if (outlook.holds)
                return 0;
        return cli_fail(cli, CTL_FAILED,
                        "the members would have %" PRIu64 " of %s and lose their quorum; start the "
                        "offline nodes, add new ones %s, or give --force",
                        outlook.present, counted(outlook.expected, "vote", "votes").text,
                        remedies_for(cli->run_dir)->how_to_add);
}

static int check_two_node(const struct cli *cli, const struct where *w, const struct conf *c) {
        const bool is_on = cli_flag_or_text(json_object_get(w->status, "cluster"), "two_node",
                                            "weak_quorum", "two_node*");
        const bool could_split =
                is_on && json_integer_value(where_cluster(w, "votes_expected")) > 2;

        if (!quorum_can_split(c) || could_split)
                return 0;
        return cli_fail(cli, CTL_FAILED,
                        "with two_node, each of the %zu nodes would have a quorum by itself; set "
                        "`two_node: 0`, or give --force",
                        c->n);
}

static bool is_linked(const struct ring_stats *stats, const struct conf_node *node) {
        for (size_t i = 0; i < stats->n_peers; i++) {
                const struct ring_peer *peer = &stats->peers[i];
                if (peer->node == node->id && peer->connected && node->address[peer->link].len > 0)
                        return true;
        }
        return false;
}

/* Members that no longer hear each other cannot be told to go back. */
static int check_links(const struct cli *cli, const struct where *w, const json_t *running,
                       const struct conf *c) {
        g_autofree struct ring_stats *stats = NEW(struct ring_stats);
        unsigned link = 0;

        while (link < CONF_LINKS_MAX &&
               (c->nodes[0].address[link].len > 0 || !running_conf_address(running, w->node, link)))
                link++;
        if (link == CONF_LINKS_MAX)
                return 0;
        (void)ring_stats_read(stats); /* after a failure, no link counts as up */
        for (const struct conf_node *node = c->nodes; node < c->nodes + c->n; node++)
                if (node->id != w->node && where_member(w, node->id) && !is_linked(stats, node))
                        return cli_fail(cli, CTL_FAILED,
                                        "the new file removes link %u, and no other link to node "
                                        "%u is up; first add one and check it with `coterie "
                                        "doctor`, or give --force",
                                        link, node->id);
        return 0;
}

static void warn_of_plain_text(const struct cli *cli, const json_t *running, const struct conf *c) {
        g_autofree char *secauth = conf_value(c, "totem", "secauth", "off");
        g_autofree char *cipher = conf_value(c, "totem", "crypto_cipher",
                                             strcmp(secauth, "on") == 0 ? "aes256" : "none");
        const char *before = cli_text(running, "totem.crypto_cipher");
        const bool encrypts = before[0] ? strcmp(before, "none") != 0
                                        : strcmp(cli_text(running, "totem.secauth"), "on") == 0;

        if (encrypts && strcmp(cipher, "none") == 0)
                (void)cli_fail(cli, 0,
                               "warning: the new file turns encryption off, so the tree can be "
                               "read on the network; set crypto_cipher to keep it on");
}

static int check_keys(const struct cli *cli, const struct conf *was, json_t *running,
                      const struct conf *c, bool force) {
        g_autofree char *mistake = conf_keys_mistake(running, c);
        g_autofree char *key = conf_keys_needing_restart(was, running, c);

        if (mistake && !force)
                return cli_fail(cli, CTL_FAILED, "in the new file, %s; correct it, or give --force",
                                mistake);
        if (key && !force)
                return cli_fail(cli, CTL_FAILED,
                                "the new file changes %s, " NEEDS_RESTART ", or give --force", key);
        if (mistake)
                (void)cli_fail(cli, 0, "warning: %s", mistake);
        if (key)
                (void)cli_fail(cli, 0,
                               "warning: %s changes only when corosync restarts on all nodes", key);
        warn_of_plain_text(cli, running, c);
        return 0;
}

static int check_reloadable(const struct cli *cli, const json_t *running, const struct conf *c) {
        const char *old_transport =
                json_string_value(json_object_get(running, "totem.transport")) ?: "knet";
        g_autofree char *transport = conf_value(c, "totem", "transport", "knet");

        if (strcmp(old_transport, transport) != 0)
                return cli_fail(cli, CTL_FAILED,
                                "the new file changes the transport, " NEEDS_RESTART);
        for (const struct conf_node *node = c->nodes; node < c->nodes + c->n; node++) {
                for (unsigned link = 0; link < CONF_LINKS_MAX; link++) {
                        const char *address = running_conf_address(running, node->id, link);
                        if (address && node->address[link].len > 0 &&
                            !conf_span_is(c, node->address[link], address))
                                return cli_fail(
                                        cli, CTL_FAILED,
                                        "the new file changes ring%u_addr of node %u, " NEEDS_RESTART,
                                        link, node->id);
                }
        }
        return 0;
}

/* A draft without config_version says nothing about its age. */
static int check_age(const struct cli *cli, const struct where *w, const struct conf_file *newest,
                     const struct conf *draft) {
        if (draft->version == 0 || !newest || draft->version >= newest->conf.version)
                return 0;
        g_autofree char *same_version = conf_with_version(draft, newest->conf.version);
        if (strcmp(same_version, newest->text) == 0)
                return 0;
        return cli_fail(cli, CTL_FAILED,
                        "the new file has config_version %" PRIu64 " and would undo the changes up "
                        "to %" PRIu64 "; start from %s, or give --force",
                        draft->version, newest->conf.version, w->tree);
}

int conf_guard(const struct cli *cli, const struct where *w, const struct conf_copies *copies,
               const struct conf_file *draft, bool force) {
        g_autofree char *provider = conf_value(&draft->conf, "quorum", "provider", "");

        if (strcmp(provider, "corosync_votequorum") != 0)
                return cli_fail(
                        cli, CTL_FAILED,
                        "the new file needs `provider: corosync_votequorum` in its quorum section");
        const struct conf *was = copies->installed ? &copies->installed->conf : NULL;
        int exit = check_membership(cli, w, &draft->conf);
        if (exit != 0)
                return exit;
        json_auto_t *running = running_conf_read();
        if (!running)
                return cli_fail(cli, CTL_FAILED,
                                "cannot read the configuration that corosync runs; run `coterie "
                                "doctor` as root");
        if (!force) {
                exit = check_quorum(cli, w, was, &draft->conf);
                exit = exit ?: ring_users_check_reach(cli, w, was ?: &draft->conf);
                exit = exit ?: check_two_node(cli, w, &draft->conf);
                exit = exit ?: check_links(cli, w, running, &draft->conf);
        }
        exit = exit ?: check_reloadable(cli, running, &draft->conf);
        exit = exit ?: check_keys(cli, was, running, &draft->conf, force);
        return exit != 0 || force ? exit : check_age(cli, w, copies->newest, &draft->conf);
}
