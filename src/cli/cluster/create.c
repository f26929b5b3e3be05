/* create.c: `coterie cluster create`: makes a cluster of this one machine. */
#include "setup.h"

#include "addresses.h"
#include "base/env.h"
#include "common/consent.h"
#include "common/profile_host.h"
#include "common/progress.h"
#include "conf_apply.h"
#include "config/direct_port.h"
#include "host.h"
#include "ring_users.h"
#include "running_conf.h"
#include "store/disk.h"

#include <inttypes.h>
#include <string.h>
#include <sys/random.h>
#include <unistd.h>

#define KEY_BYTES 256u
#define WAIT_MS   90000u /* above forgetful_wait */

/* A restored tree holds the corosync.conf of the cluster that it came from. The new file gets a
 * higher version, so that the old one never counts as the newest, wherever the command stops. */
static char *first_conf(const struct host *h, const char *cluster, const char *node,
                        const GPtrArray *addresses) {
        GString *text = g_string_new(NULL);

        g_string_printf(
                text,
                "# Change this file with `coterie cluster conf apply`.\n"
                "totem {\n    version: 2\n    cluster_name: %s\n    config_version: %" PRIu64 "\n"
                "    transport: knet\n    crypto_cipher: aes256\n    crypto_hash: sha256\n}\n"
                "quorum {\n    provider: corosync_votequorum\n}\n"
                "logging {\n    to_syslog: yes\n}\n"
                "system {\n    # For containers, which may not enlarge socket buffers.\n"
                "    allow_knet_handle_fallback: yes\n}\n"
                "nodelist {\n    node {\n        nodeid: 1\n        name: %s\n",
                cluster, h->tree.conf_version + 1, node);
        for (unsigned link = 0; link < addresses->len; link++)
                g_string_append_printf(text, "        ring%u_addr: %s\n", link,
                                       (const char *)addresses->pdata[link]);
        g_string_append(text, "    }\n}\n");
        return g_string_free(text, false);
}

/* A key that is there stays: other software may have it too. */
static GBytes *find_key(const char *path) {
        char *key = NULL;
        size_t len = 0;

        if (g_file_get_contents(path, &key, &len, NULL))
                return g_bytes_new_take(key, len);
        key = xmalloc(KEY_BYTES);
        ssize_t got = getrandom(key, KEY_BYTES, 0); /* up to 256 bytes come whole */
        POST(got == KEY_BYTES);
        return g_bytes_new_take(key, KEY_BYTES);
}

static char *choose_addresses(const struct arguments *a, GPtrArray *ret) {
        char *problem = NULL;

        if (arg_count(a, "--address") == 0)
                g_ptr_array_add(ret, address_choose(NULL, &problem));
        for (size_t i = 0; i < arg_count(a, "--address") && !problem; i++)
                g_ptr_array_add(ret, address_verify(arg_nth(a, "--address", i), &problem));
        return problem;
}

static bool is_writable_in(const json_t *status, const char *cluster) {
        return cli_flag(status, "writable") && cli_flag(status, "primary") &&
               strcmp(cli_text(json_object_get(status, "cluster"), "name"), cluster) == 0;
}

/* On a ring of several nodes, the tree becomes writable only when others are added. */
static bool is_founded(const json_t *status, const char *cluster) {
        const json_t *ring = json_object_get(status, "cluster");

        return is_writable_in(status, cluster) ||
               (cli_flag(ring, "member") &&
                json_array_size(json_object_get(status, "members")) > 0 &&
                cli_number(ring, "votes_expected") > cli_number(ring, "votes_own"));
}

/* 0 without the option. */
static uint16_t wanted_port(const struct host *h) {
        return (uint16_t)arg_number(&h->cli->args, "--direct-port");
}

/* Whether an earlier run has set this machine up, and its daemon merely is not ready now. */
static bool is_node_already(const struct host *h) {
        if (!h->corosync || h->options.standalone.number || !h->tree.used)
                return false;
        g_autofree char *disabled = SYSTEMCTL("is-enabled", "coterie.service");
        return !disabled;
}

/* A port is chosen only for a new cluster, and only if nobody has decided about it. */
static struct host_settings settings_for(const struct host *h, const char *conf) {
        if (arg_given(&h->cli->args, "--direct-port"))
                return (struct host_settings){.direct_port = wanted_port(h),
                                              .closes_port = wanted_port(h) == 0};
        if (h->options.direct_port.set || is_node_already(h))
                return (struct host_settings){};
        return (struct host_settings){.direct_port = host_choose_port(conf, DIRECT_PORT_USUAL)};
}

/* A cluster that is in use is not restarted for the sake of the port. */
static int check_running_port(const struct host *h, const char *cluster) {
        const uint64_t running = cli_number(json_object_get(h->status, "cluster"), "direct_port");

        if (!arg_given(&h->cli->args, "--direct-port") || wanted_port(h) == running)
                return 0;
        return cli_fail(h->cli, CTL_FAILED,
                        "the cluster %s already exists, but not with direct_port %u; see \"Direct "
                        "port\" in guide/settings.md; nothing was changed",
                        cluster, wanted_port(h));
}

/* corosync opens its port only for a second node, and would then find it taken. */
static int check_port_is_free(const struct host *h, const char *text) {
        cleanup_free struct conf *conf = NEW(struct conf);
        char reason[256];

        if (wanted_port(h) == 0 ||
            conf_parse(text, strlen(text), conf, reason, sizeof(reason)) < 0 ||
            !direct_port_is_corosyncs(conf, wanted_port(h)))
                return 0;
        return cli_fail(h->cli, CTL_USAGE,
                        "--direct-port %u is corosync's own port; choose another, or omit the "
                        "option; nothing was changed",
                        wanted_port(h));
}

static void describe_port(const struct host *h, const struct host_plan *plan) {
        if (plan->settings.direct_port != 0 && !h->cli->json)
                (void)printf("would set direct_port = %u in %s\n", plan->settings.direct_port,
                             config_installed());
}

/* A firewall may have to be opened for it. */
static void announce_port(const struct host *h, const struct host_plan *plan) {
        if (plan->settings.direct_port != 0 && !arg_given(&h->cli->args, "--direct-port"))
                (void)cli_done(h->cli,
                               "set direct_port = %u; small writes are faster if the nodes reach "
                               "each other on this UDP port",
                               plan->settings.direct_port);
}

static char *await_founded(const struct host *h, const char *cluster) {
        const uint64_t began_ms = env_monotonic_ms(env_system());

        progress_step(h->cli, "waiting until the tree is writable", 0, PROGRESS_SHARE);
        for (;; (void)usleep(SETUP_POLL_US)) {
                json_auto_t *status = host_status(h);
                if (is_founded(status, cluster))
                        return NULL;
                if (status && !json_object_get(status, "cluster"))
                        return g_strdup(
                                "coteried is still standalone; remove that option from its unit");
                if (env_monotonic_ms(env_system()) - began_ms >= ring_wait_ms(status, WAIT_MS))
                        return g_strdup_printf("the tree is not writable: %s",
                                               status ? cli_reason(status)
                                                      : "coteried does not answer");
        }
}

static void describe(const struct host *h, const struct host_plan *plan, const char *key_path) {
        const char *conf = plan->corosync_conf;

        if (h->cli->json) {
                json_auto_t *o = json_pack("{s:o?}", "corosync_conf", json_string(conf));
                cli_print_json(o);
                return;
        }
        (void)printf("would write %s:\n\n%s\n", COROSYNC_CONF, conf);
        (void)printf("would %s %s\n", access(key_path, F_OK) == 0 ? "keep" : "create", key_path);
        (void)printf("would %s %s\n",
                     h->tree.used || h->tree.files > 0 ? "keep the tree in"
                                                       : "create an empty tree in",
                     h->options.db.text);
        describe_port(h, plan);
        (void)puts("would restart and enable corosync.service and coterie.service");
}

/* So that nobody who edits the tree's copy starts from the old cluster's. */
static int replace_tree_copy(const struct host *h, const char *conf) {
        struct cli service = *h->cli;
        CLEANUP(where_done) struct where w = {0};
        CLEANUP(conf_file_freep) struct conf_file *file = conf_file_of(xstrdup(conf));

        service.run_dir = h->options.run_dir.text;
        int exit = where_find(&service, &w) ?: conf_put(&service, &w, NULL, file);
        return exit != 0 ? exit
                         : cli_done(h->cli, "replaced %s, which described the previous cluster",
                                    w.tree);
}

static int start(const struct host *h, const struct host_plan *plan, const char *cluster) {
        g_autofree char *problem = host_carry_out(h, plan) ?: await_founded(h, cluster);

        if (problem)
                return cli_fail(h->cli, CTL_FAILED,
                                "%s; see `journalctl -u corosync -u %s`, then run this again",
                                problem, remedies_for(h->cli->run_dir)->unit);
        announce_port(h, plan);
        json_auto_t *status = host_status(h);
        host_warn_of_port(h->cli, status, "this node");
        return 0;
}

static int found(const struct host *h, const char *cluster, const char *conf, bool dry_run) {
        g_autofree char *key_path = host_key_path(h->corosync ? &h->corosync->conf : NULL);
        g_autoptr(GBytes) key = find_key(key_path);
        struct host_plan plan = {.corosync_conf = conf,
                                 .key = key,
                                 .role = HOST_FOUNDS,
                                 .settings = settings_for(h, conf)};
        int exit = check_port_is_free(h, conf);

        if (exit != 0)
                return exit;
        g_autofree char *problem = host_check(h, &plan);
        if (problem)
                return cli_fail(h->cli, CTL_FAILED, "%s; nothing was changed", problem);
        if (disk_journals_times(h->options.db.text))
                (void)cli_done(h->cli, "advice for %s: " LAZYTIME_FINDING "; " LAZYTIME_REMEDY,
                               h->options.db.text);
        if (dry_run) {
                describe(h, &plan, key_path);
                return 0;
        }
        progress_step(h->cli, "starting corosync and coteried", 0, PROGRESS_SHARE);
        exit = start(h, &plan, cluster);
        if (exit == 0 && h->tree.conf_version > 0)
                exit = replace_tree_copy(h, conf);
        if (exit != 0)
                return exit;
        return cli_done(h->cli, "created the cluster %s; %s is writable%s. Add nodes %s", cluster,
                        h->options.mount_at.text, h->tree.files ? " and has kept its files" : "",
                        remedies_for(h->cli->run_dir)->how_to_add_host);
}

/* An earlier run has written the file. Only the same cluster of one node may be completed. */
static int resume(const struct host *h, const struct arguments *a) {
        const struct conf *c = &h->corosync->conf;
        const char *cluster = a->words[0];
        bool same = conf_span_is(c, c->cluster_name, cluster) && c->n == 1 &&
                    (!arg_text(a, "--name") ||
                     conf_span_is(c, c->nodes[0].name, arg_text(a, "--name")));

        for (size_t i = 0; i < arg_count(a, "--address"); i++)
                same = same && conf_span_is(c, c->nodes[0].address[i], arg_nth(a, "--address", i));
        if (!same) {
                g_autofree char *name = conf_span_text(c, c->cluster_name);
                return cli_fail(
                        h->cli, CTL_FAILED,
                        "%s already describes the cluster \"%s\" with %zu node%s; give --existing-ring to use it as it is, or move the file away if that cluster is no longer in use",
                        COROSYNC_CONF, name, c->n, c->n == 1 ? "" : "s");
        }
        if (is_writable_in(h->status, cluster))
                return check_running_port(h, cluster)
                               ?: cli_done(h->cli,
                                           "the cluster %s already exists; nothing was changed",
                                           cluster);
        return found(h, cluster, h->corosync->text, arg_given(a, "--dry-run"));
}

int cluster_create(struct cli *cli) {
        const struct arguments *a = &cli->args;
        const char *cluster = a->words[0];
        g_autofree char *node =
                arg_text(a, "--name") ? g_strdup(arg_text(a, "--name")) : host_node_name();
        g_autoptr(GPtrArray) addresses = g_ptr_array_new_with_free_func(g_free);

        if (!conf_name_is_plain(cluster) || !conf_name_is_plain(node))
                return cli_bad_value(cli, conf_name_is_plain(cluster) ? "--name" : "NAME",
                                     conf_name_is_plain(cluster) ? node : cluster,
                                     "letters, digits, dots, dashes and underscores");
        CLEANUP(host_done) struct host h;
        g_autofree char *problem = host_inspect(cli, &h);
        if (!problem && h.corosync)
                return resume(&h, a);
        if (problem || (problem = choose_addresses(a, addresses)))
                return cli_fail(cli, CTL_FAILED, "%s", problem);
        g_autofree char *conf = first_conf(&h, cluster, node, addresses);
        return found(&h, cluster, conf, arg_given(a, "--dry-run"));
}

static char *check_ring(const struct host *h, const json_t *running) {
        const struct arguments *a = &h->cli->args;
        const char *cluster = cli_text(running, "totem.cluster_name");

        if (!h->corosync)
                return g_strdup_printf(
                        "corosync is not configured for a cluster; run %s without --existing-ring",
                        remedies_for(h->cli->run_dir)->create);
        if (running_own_node(running) == 0)
                return g_strdup(
                        "corosync is not running, or lacks corosync_votequorum; start it first, for example with `pcs cluster start`");
        if (a->n > 0 && strcmp(a->words[0], cluster) != 0)
                return g_strdup_printf("the running cluster is named \"%s\"; omit NAME", cluster);
        const uint64_t other = ring_users_other_node(h->options.group.text);
        if (other == 0 || is_founded(h->status, cluster))
                return NULL;
        return g_strdup_printf("coteried already runs on node %" PRIu64
                               "; run `coterie cluster add` there, or stop it if it has no tree",
                               other);
}

/* The tree is not writable until other nodes are added, so the copy cannot be replaced here. */
static int confirm_tree_copy(const struct host *h) {
        const struct consent consent = {.option = "--force",
                                        .dry_run = arg_given(&h->cli->args, "--dry-run")};

        if (h->tree.conf_version <= h->corosync->conf.version)
                return 0;
        return consent_ask(h->cli, consent,
                           "the tree holds a corosync.conf with a higher config_version than the "
                           "ring's, which `cluster add`, `remove` and `conf apply` would install; "
                           "remove it as soon as the tree is writable, or first raise the ring's "
                           "version above %" PRIu64,
                           h->tree.conf_version);
}

int cluster_create_on_ring(struct cli *cli) {
        if (arg_given(&cli->args, "--name") || arg_given(&cli->args, "--address"))
                return cli_usage(cli, "--existing-ring takes the name and addresses from corosync");
        json_auto_t *running = running_conf_read();
        const char *cluster = cli_text(running, "totem.cluster_name");
        CLEANUP(host_done) struct host h;
        g_autofree char *problem = host_inspect(cli, &h) ?: check_ring(&h, running);

        if (problem)
                return cli_fail(cli, CTL_FAILED, "%s; nothing was changed", problem);
        if (is_founded(h.status, cluster))
                return check_running_port(&h, cluster)
                               ?: cli_done(cli,
                                           "the cluster %s already has a tree; nothing was changed",
                                           cluster);
        int exit = check_port_is_free(&h, h.corosync->text) ?: confirm_tree_copy(&h);
        if (exit != 0)
                return exit;
        const struct host_plan plan = {.role = HOST_FOUNDS,
                                       .keeps_corosync = true,
                                       .foreign_ring = true,
                                       .settings = settings_for(&h, h.corosync->text)};
        if (arg_given(&cli->args, "--dry-run")) {
                describe_port(&h, &plan);
                return cli_done(
                        cli, "would %s the tree in %s, and restart and enable only coterie.service",
                        h.tree.used ? "keep" : "create", h.options.db.text);
        }
        exit = start(&h, &plan, cluster);
        if (exit != 0)
                return exit;
        return cli_done(cli,
                        "founded the tree on the ring of %s. Add the other nodes %s; %s is "
                        "writable once a quorum of them runs Coterie",
                        cluster, remedies_for(cli->run_dir)->how_to_add_host,
                        h.options.mount_at.text);
}
