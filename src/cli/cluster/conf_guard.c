/* conf_guard.c: see conf_guard.h. */
#include "conf_guard.h"

#include <glib.h>
#include <inttypes.h>
#include <string.h>

#define NEEDS_RESTART                                                                              \
        "which corosync cannot reload; use `conf put` and `conf install`, then restart corosync "  \
        "on all nodes"

static int check_membership(const struct cli *cli, const struct where *w, const struct conf *c,
                            bool force) {
        const json_t *members = json_object_get(w->status, "members");
        uint64_t listed = 0;
        uint64_t present = 0;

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
        for (size_t i = 0; i < c->n; i++) {
                listed += c->nodes[i].votes;
                present += where_member(w, c->nodes[i].id) ? c->nodes[i].votes : 0;
        }
        bool has_device = json_string_length(where_cluster(w, "weak_quorum")) > 0;
        if (!force && 2 * present + has_device <= listed)
                return cli_fail(cli, CTL_FAILED,
                                "the members would have %" PRIu64 " of %s and lose their quorum; "
                                "add nodes with `coterie cluster add`, or give --force",
                                present, counted(listed, "vote", "votes").text);
        return 0;
}

struct search {
        const char *section, *key;
        char *value;
};

static void take_value(void *ctx, const char *section, const char *key, const char *value) {
        struct search *s = ctx;

        if (strcmp(section, s->section) != 0 || strcmp(key, s->key) != 0)
                return;
        free(s->value);
        s->value = g_strdup(value);
}

static char *value_of(const struct conf *c, const char *section, const char *key,
                      const char *absent) {
        struct search s = {.section = section, .key = key, .value = g_strdup(absent)};

        conf_each(c, take_value, &s);
        return s.value;
}

static int check_reloadable(const struct cli *cli, const struct conf *was, const struct conf *c) {
        g_autofree char *old_transport = value_of(was, "totem", "transport", "knet");
        g_autofree char *transport = value_of(c, "totem", "transport", "knet");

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
        g_autofree char *provider = value_of(&draft->conf, "quorum", "provider", "");

        if (strcmp(provider, "corosync_votequorum") != 0)
                return cli_fail(
                        cli, CTL_FAILED,
                        "the new file needs `provider: corosync_votequorum` in its quorum section");
        int exit = check_membership(cli, w, &draft->conf, force);
        if (exit == 0 && copies->installed)
                exit = check_reloadable(cli, &copies->installed->conf, &draft->conf);
        return exit != 0 || force ? exit : check_age(cli, w, copies->newest, &draft->conf);
}
