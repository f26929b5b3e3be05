/* conf_keys.c: see conf_keys.h. The keys are those of corosync.conf(5), votequorum(5) and
 * corosync-qdevice(8). */
#include "conf_keys.h"

#include "config/conf_needs.h"
#include "running_conf.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>

#define FIRST_PORT 5405u
#define MTU_MIN    576u /* RFC 791; where its headers do not fit, knet loses large messages */
#define INTERFACE  "totem.interface"
#define LOG_KEYS                                                                                   \
        "timestamp fileline function_name blackbox to_stderr to_logfile to_syslog logfile "        \
        "logfile_priority syslog_facility syslog_priority debug subsys name"

enum kind { KEY_UNKNOWN, KEY_RELOADED, KEY_FIXED };

/* Sections and keys are patterns for g_pattern_match_simple. */
static const struct {
        const char *section, *reloaded, *fixed;
} known[] = {
        {"totem",
         "config_version crypto_model crypto_hash crypto_cipher keyfile key token token_warning "
         "token_coefficient token_retransmit token_retransmits_before_loss_const hold join "
         "send_join consensus merge downcheck fail_recv_const seqno_unchanged_const "
         "heartbeat_failures_allowed max_network_delay window_size max_messages miss_count_const "
         "knet_pmtud_interval knet_mtu knet_compression_model knet_compression_threshold "
         "knet_compression_level block_unlisted_ips cancel_token_hold_on_retransmit",
         "version cluster_name transport secauth ip_version ip_dscp link_mode netmtu nodeid "
         "clear_node_high_bit rrp_mode threads"},
        {INTERFACE,
         "linknumber ringnumber knet_link_priority knet_ping_interval knet_ping_timeout "
         "knet_ping_precision knet_pong_count",
         "knet_transport mcastport mcastaddr bindnetaddr broadcast ttl"},
        {INTERFACE ".member", "", "memberaddr"},
        {"nodelist.node", "nodeid name quorum_votes ring?_addr", ""},
        {"quorum", "expected_votes votes two_node",
         "provider wait_for_all last_man_standing last_man_standing_window auto_tie_breaker "
         "auto_tie_breaker_node allow_downscale expected_votes_tracking leaving_timeout"},
        {"quorum.device", "model timeout sync_timeout votes master_wins", ""},
        {"quorum.device.net",
         "tls host port algorithm tie_breaker connect_timeout force_ip_version "
         "keep_active_partition_tie_breaker",
         ""},
        {"quorum.device.heuristics", "mode timeout sync_timeout interval exec_*", ""},
        {"logging", LOG_KEYS, ""},
        {"logging.logger_subsys", LOG_KEYS, ""},
        {"logging.logging_daemon", LOG_KEYS, ""},
        {"uidgid", "uid gid", ""},
        {"nozzle", "name ipaddr ipprefix macaddr", ""},
        {"system", "",
         "qb_ipc_type sched_rr priority move_to_root_cgroup allow_knet_handle_fallback state_dir"},
        {"qb", "", "ipc_type"},
        {"resources*", "", "*"},
};

static bool is_among(const char *key, const char *patterns) {
        g_auto(GStrv) words = g_strsplit(patterns, " ", -1);

        for (size_t i = 0; words[i]; i++)
                if (g_pattern_match_simple(words[i], key))
                        return true;
        return false;
}

static enum kind kind_of(const char *section, const char *key) {
        for (size_t i = 0; i < ARRAY_LEN(known); i++) {
                if (!g_pattern_match_simple(known[i].section, section))
                        continue;
                if (is_among(key, known[i].reloaded))
                        return KEY_RELOADED;
                if (is_among(key, known[i].fixed))
                        return KEY_FIXED;
        }
        return KEY_UNKNOWN;
}

struct gathering {
        enum kind kind;
        json_t *keys;
        json_t *interface; /* keys of the present interface section, until its number is known */
        unsigned link;
};

static void end_interface(struct gathering *g) {
        const char *key = NULL;
        json_t *value = NULL;

        json_object_foreach(g->interface, key, value) {
                g_autofree char *name = g_strdup_printf(INTERFACE ".%u.%s", g->link, key);
                (void)json_object_set(g->keys, name, value); /* both are valid */
        }
        (void)json_object_clear(g->interface); /* it is an object */
        g->link = 0;
}

static void gather(void *ctx, const char *section, const char *key, const char *value) {
        struct gathering *g = ctx;
        const bool of_link = strcmp(section, INTERFACE) == 0 && g->kind == KEY_FIXED;

        if (!key) {
                if (of_link)
                        end_interface(g);
                return;
        }
        if (of_link && is_among(key, "linknumber ringnumber"))
                g->link = (unsigned)g_ascii_strtoull(value, NULL, 10);
        if (kind_of(section, key) != g->kind)
                return;
        g_autofree char *full = g_strconcat(section, section[0] ? "." : "", key, NULL);
        g_autofree char *name = g_strescape(of_link ? key : full, NULL);
        g_autofree char *text = g_utf8_make_valid(value, -1);
        (void)json_object_set_new(of_link ? g->interface : g->keys, name, json_string(text));
}

/* The keys of one kind, named as in cmap. */
static json_t *keys_of(const struct conf *c, enum kind kind) {
        json_auto_t *interface = json_object();
        struct gathering g = {.kind = kind, .keys = json_object(), .interface = interface};

        if (c)
                conf_walk(c, gather, &g);
        return g.keys;
}

static char *shared_by(const struct conf *c, const struct conf_node *a, const struct conf_node *b) {
        for (unsigned i = 0; i <= CONF_LINKS_MAX; i++) {
                const bool is_name = i == CONF_LINKS_MAX;
                g_autofree char *text = conf_span_text(c, is_name ? a->name : a->address[i]);
                if (!text[0] || !conf_span_is(c, is_name ? b->name : b->address[i], text))
                        continue;
                g_autofree char *shown = g_strescape(text, NULL);
                return g_strdup_printf("nodes %u and %u both have the %s %s", a->id, b->id,
                                       is_name ? "name" : "address", shown);
        }
        return NULL;
}

/* In cmap, the keys of a repeated section have its number or name before their last part. */
static bool is_running(json_t *running, const char *name) {
        const char *last = strrchr(name, '.');
        const char *key = NULL;
        json_t *value = NULL;

        json_object_foreach(running, key, value) {
                if (last && strncmp(key, name, (size_t)(last - name) + 1) == 0 &&
                    g_str_has_suffix(key, last))
                        return true;
        }
        return json_object_get(running, name) != NULL;
}

char *conf_keys_mistake(json_t *running, const struct conf *c) {
        g_autofree char *mtu_text = conf_value(c, "totem", "knet_mtu", "0");
        const uint64_t mtu = g_ascii_strtoull(mtu_text, NULL, 10);
        json_auto_t *unknown = keys_of(c, KEY_UNKNOWN);
        const char *key = NULL;
        json_t *value = NULL;
        char *mistake = NULL;

        json_object_foreach(unknown, key, value) {
                if (!is_running(running, key))
                        return g_strdup_printf("the key %s is unknown", key);
        }
        if (mtu > 0 && mtu < MTU_MIN)
                return g_strdup_printf("totem.knet_mtu is below %u", MTU_MIN);
        for (size_t i = 0; i < c->n; i++)
                for (size_t j = i + 1; j < c->n && !mistake; j++)
                        mistake = shared_by(c, &c->nodes[i], &c->nodes[j]);
        return mistake;
}

/* The link that a key belongs to, or -1. */
static int link_of(const char *key) {
        const size_t at = strlen(INTERFACE ".");

        if (!g_str_has_prefix(key, INTERFACE ".") || !g_ascii_isdigit(key[at]))
                return -1;
        return (int)MIN_OF(g_ascii_strtoull(key + at, NULL, 10), CONF_LINKS_MAX - 1);
}

static char *value_in_effect(const json_t *keys, const char *key) {
        static const char *const defaults[][2] = {
                {"totem.transport", "knet"},      {"totem.link_mode", "passive"},
                {"*.knet_transport", "udp"},      {"quorum.last_man_standing", "0"},
                {"quorum.auto_tie_breaker", "0"}, {"quorum.allow_downscale", "0"},
        };
        const char *value = json_string_value(json_object_get(keys, key));

        if (!value && g_str_has_suffix(key, ".mcastport"))
                return g_strdup_printf("%u", FIRST_PORT + (unsigned)link_of(key));
        for (size_t i = 0; i < ARRAY_LEN(defaults) && !value; i++)
                if (g_pattern_match_simple(defaults[i][0], key))
                        value = defaults[i][1];
        return g_strdup(value ?: "");
}

static bool differs(const json_t *a, const json_t *b, const char *key) {
        g_autofree char *x = value_in_effect(a, key);
        g_autofree char *y = value_in_effect(b, key);

        return strcmp(x, y) != 0;
}

/* corosync rewrites the other keys, or adds them by itself. */
static bool is_comparable(const char *key) {
        return is_among(key, "totem.* quorum.* system.*") &&
               !is_among(key, "*addr *.broadcast totem.nodeid");
}

static json_t *fixed_keys_running(json_t *running) {
        json_t *keys = json_object();
        const char *key = NULL;
        json_t *value = NULL;

        json_object_foreach(running, key, value) {
                const char *last = strrchr(key, '.');
                if (!last || !is_comparable(key))
                        continue;
                g_autofree char *section = g_strndup(key, (size_t)(last - key));
                if (kind_of(link_of(key) >= 0 ? INTERFACE : section, last + 1) == KEY_FIXED)
                        (void)json_object_set(keys, key, value); /* both are valid */
        }
        return keys;
}

char *conf_keys_needing_restart(const struct conf *was, json_t *running, const struct conf *c) {
        json_auto_t *before = keys_of(was ?: c, KEY_FIXED);
        json_auto_t *after = keys_of(c, KEY_FIXED);
        json_auto_t *all = fixed_keys_running(running);
        const char *key = NULL;
        json_t *value = NULL;

        (void)json_object_update(all, before); /* all three are objects */
        (void)json_object_update(all, after);
        json_object_foreach(all, key, value) {
                const int link = link_of(key);
                if (link >= 0 &&
                    (!running_conf_address(running, RUNNING_ANY_NODE, (unsigned)link) ||
                     !c->nodes[0].address[link].len))
                        continue; /* a whole link can be added or removed */
                if (differs(before, after, key) ||
                    (is_comparable(key) && differs(running, after, key)))
                        return g_strdup(key);
        }
        return NULL;
}

char *conf_keys_failing_reload(const json_t *running, const struct conf *c) {
        const char *old_transport =
                json_string_value(json_object_get(running, "totem.transport")) ?: "knet";
        g_autofree char *transport = conf_value(c, "totem", "transport", "knet");

        if (strcmp(old_transport, transport) != 0)
                return g_strdup("the transport");
        for (const struct conf_node *node = c->nodes; node < c->nodes + c->n; node++) {
                for (unsigned link = 0; link < CONF_LINKS_MAX; link++) {
                        const char *address = running_conf_address(running, node->id, link);
                        if (address && node->address[link].len > 0 &&
                            !conf_span_is(c, node->address[link], address))
                                return g_strdup_printf("ring%u_addr of node %u", link, node->id);
                }
        }
        return NULL;
}

struct conf_key_listing {
        struct gathering all;
        unsigned node; /* the position of the present node section */
};

static void list_key(void *ctx, const char *section, const char *key, const char *value) {
        struct conf_key_listing *l = ctx;
        const bool of_node = strcmp(section, "nodelist.node") == 0;
        const bool of_link = strcmp(section, INTERFACE) == 0;

        if (!key) {
                l->node += of_node;
                if (of_link)
                        end_interface(&l->all);
                return;
        }
        if (of_link && is_among(key, "linknumber ringnumber")) {
                l->all.link = (unsigned)g_ascii_strtoull(value, NULL, 10);
                return;
        }
        g_autofree char *full = of_node ? g_strdup_printf("%s.%u.%s", section, l->node, key)
                                        : g_strconcat(section, ".", key, NULL);
        g_autofree char *name = g_strescape(of_link ? key : full, NULL);
        g_autofree char *text = g_utf8_make_valid(value, -1);
        (void)json_object_set_new(of_link ? l->all.interface : l->all.keys, name,
                                  json_string(text));
}

/* Whether the key can only have come from a file. */
static bool is_configured(const char *key) {
        return is_comparable(key) || is_among(key, "nodelist.node.* logging.*");
}

bool conf_keys_are_running(json_t *running, const struct conf *c) {
        json_auto_t *keys = json_object();
        json_auto_t *interface = json_object();
        struct conf_key_listing l = {.all = {.keys = keys, .interface = interface}};
        const char *key = NULL;
        json_t *value = NULL;

        conf_walk(c, list_key, &l);
        json_object_foreach(keys, key, value) {
                if (!json_equal(value, json_object_get(running, key)))
                        return false;
        }
        json_object_foreach(running, key, value) {
                if (is_configured(key) && differs(running, keys, key))
                        return false;
        }
        return true;
}
