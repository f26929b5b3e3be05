/* conf_guard.c: see conf_guard.h. */
#include "conf_guard.h"

#include "conf_keys.h"
#include "config/conf_needs.h"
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
                                cli_text(w->status, "reason"));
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

static uint64_t number_of(const struct conf *c, const char *section, const char *key) {
        g_autofree char *value = conf_value(c, section, key, "0");

        return g_ascii_strtoull(value, NULL, 10);
}

static uint64_t device_votes(const struct conf *c) {
        g_autofree char *model = conf_value(c, "quorum.device", "model", NULL);

        return model ? number_of(c, "quorum.device", "votes") ?: c->n - 1 : 0;
}

static uint64_t votes_present(const struct where *w, const struct conf *c) {
        uint64_t votes = 0;

        for (size_t i = 0; i < c->n; i++)
                votes += where_member(w, c->nodes[i].id) ? c->nodes[i].votes : 0;
        return votes;
}

/* By the rules of votequorum(5). A device counts only if it votes already. */
static int check_quorum(const struct cli *cli, const struct where *w, const struct conf *was,
                        const struct conf *c) {
        const uint64_t now = (uint64_t)json_integer_value(where_cluster(w, "votes"));
        const bool device_is_up = was && device_votes(was) > 0 && now > votes_present(w, was);
        const uint64_t present = votes_present(w, c) + (device_is_up ? device_votes(c) : 0);
        uint64_t expected = device_votes(c);

        for (size_t i = 0; i < c->n; i++)
                expected += c->nodes[i].votes;
        expected = MAX_OF(expected, number_of(c, "quorum", "expected_votes"));
        const bool half_suffices =
                (number_of(c, "quorum", "two_node") && c->n <= 2 && device_votes(c) == 0) ||
                number_of(c, "quorum", "auto_tie_breaker");
        if (2 * present + half_suffices > expected)
                return 0;
        return cli_fail(cli, CTL_FAILED,
                        "the members would have %" PRIu64 " of %s and lose their quorum; start the "
                        "offline nodes, add new ones with `coterie cluster add`, or give --force",
                        present, counted(expected, "vote", "votes").text);
}

static bool can_split(const struct conf *c) {
        return c->n > 2 && number_of(c, "quorum", "two_node") && device_votes(c) == 0;
}

static int check_two_node(const struct cli *cli, const struct conf *was, const struct conf *c) {
        if (!can_split(c) || (was && can_split(was)))
                return 0;
        return cli_fail(cli, CTL_FAILED,
                        "with two_node, each of the %zu nodes would have a quorum by itself; set "
                        "`two_node: 0`, or give --force",
                        c->n);
}

static int check_keys(const struct cli *cli, const struct conf *was, const struct conf *c,
                      bool force) {
        json_auto_t *running = running_conf_read();
        g_autofree char *mistake = conf_keys_mistake(was, c);
        g_autofree char *key = was ? conf_keys_needing_restart(was, running, c) : NULL;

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
        return 0;
}

static int check_reloadable(const struct cli *cli, const struct conf *was, const struct conf *c) {
        g_autofree char *old_transport = conf_value(was, "totem", "transport", "knet");
        g_autofree char *transport = conf_value(c, "totem", "transport", "knet");

        if (strcmp(old_transport, transport) != 0)
                return cli_fail(cli, CTL_FAILED,
                                "the new file changes the transport, " NEEDS_RESTART);
        for (size_t i = 0; i < was->n; i++) {
                g_autofree char *id = g_strdup_printf("%u", was->nodes[i].id);
                const struct conf_node *node = conf_node_by(c, id);
                for (unsigned link = 0; node && link < CONF_LINKS_MAX; link++) {
                        g_autofree char *address = conf_span_text(was, was->nodes[i].address[link]);
                        if (address[0] && node->address[link].len > 0 &&
                            !conf_span_is(c, node->address[link], address))
                                return cli_fail(
                                        cli, CTL_FAILED,
                                        "the new file changes ring%u_addr of node %s, " NEEDS_RESTART,
                                        link, id);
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
        if (exit == 0 && !force)
                exit = check_quorum(cli, w, was, &draft->conf)
                               ?: check_two_node(cli, was, &draft->conf);
        if (exit == 0 && was)
                exit = check_reloadable(cli, was, &draft->conf);
        if (exit == 0)
                exit = check_keys(cli, was, &draft->conf, force);
        return exit != 0 || force ? exit : check_age(cli, w, copies->newest, &draft->conf);
}
