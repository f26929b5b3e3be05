/* report.c: what the daemon tells about itself: status as JSON (its keys are documented in coterie(1)). report_metrics.c: metrics. */
#include "admin/report.h"

#include "admin/awaited.h"
#include "admin/holders.h"
#include "base/disk_wait.h"
#include "fields.h"
#include "config/small_vm.h"
#include "report_locks.h"
#include "report_metrics.h"
#include "report_refused.h"
#include "engine/discarded_tree.h"
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

/* A standalone daemon changes the rest of the cluster id at each start (daemon_found_cluster). */
static json_t *tree_id(const struct repl_status *r) {
        const uint8_t *id = r->cluster_id;

        return cluster_id_is_none(id) ? json_string("") : json_sprintf("%02x%02x%02x%02x%02x", id[0], id[1], id[2], id[3], id[4]);
}

static json_t *members(const struct report_sources *src, const struct repl_status *r) {
        json_t *list = json_array();
        cleanup_free struct nodelist *nodes = xmalloc(sizeof(*nodes));

        if (src->cluster->standalone || src->cluster->net->ops->nodelist(src->cluster->net, nodes) < 0)
                nodes->n = 0;
        for (size_t i = 0; i < r->n_members; i++) {
                json_t *m = json_object();
                char name[256];
                set(m, "node", number(r->members[i].node));
                set(m, "pid", number(r->members[i].pid));
                if (src->cluster->net->ops->node_name(src->cluster->net, r->members[i].node, name, sizeof(name)) == 0)
                        set(m, "name", report_text(name));
                set(m, "synced", json_boolean(r->members[i].synced));
                set(m, "expelled", json_boolean(r->members[i].expelled));
                set(m, "damaged", json_boolean(r->members[i].damaged));
                set(m, "other_tree", json_boolean(r->members[i].other_tree));
                bool lacks_device_vote = false;
                for (size_t j = 0; j < nodes->n; j++)
                        lacks_device_vote |= nodes->node[j].id == r->members[i].node && nodes->node[j].lacks_device_vote;
                set(m, "lacks_device_vote", json_boolean(lacks_device_vote));
                set(m, "feature_level_max", number(r->members[i].feature_level_max));
                set(m, "acked_sequence", number(r->members[i].acked_seq));
                set(m, "flushed_sequence", number(r->members[i].acked_medium));
                set(m, "direct_port", number(r->members[i].direct_port));
                set(m, "path", json_string(r->members[i].path == PATH_DIRECT ? "direct" : r->members[i].path == PATH_BLOCKED ? "blocked" : "ring"));
                int64_t behind;
                if (engine_clock_behind(src->cluster->engine, r->members[i].node, &behind))
                        set(m, "clock_behind_ms", json_integer(behind));
                (void)json_array_append_new(list, m); /* a new array and a new object */
        }
        return list;
}

/* The configured nodes that are not members. Without corosync, none are known. */
static bool has_stepped_out(const struct repl_status *r, uint32_t node) {
        for (size_t i = 0; i < r->n_slow; i++)
                if (r->slow[i].node == node)
                        return r->slow[i].stepped_out;
        return false;
}

static void add_vote(const struct listed_node *node, json_t *o) {
        static const char *const kinds[] = {[WITNESS_NONE] = "none", [WITNESS_TREELESS] = "voter", [WITNESS_PARTNER] = "partner"};

        set(o, "votes", number(node->votes));
        set(o, "vote_counts", json_boolean(node->counts_without_daemon));
        set(o, "witness", json_string(kinds[node->witness]));
        set(o, "has_directory", json_boolean(node->has_directory));
}

static json_t *offline(const struct report_sources *src, const struct repl_status *r) {
        cleanup_free struct nodelist *nodes = xmalloc(sizeof(*nodes));
        json_t *list = json_array();

        if (src->cluster->standalone || src->cluster->net->ops->nodelist(src->cluster->net, nodes) < 0)
                return list;
        for (size_t i = 0; i < nodes->n; i++) {
                bool present = nodes->node[i].id == src->cluster->net->ops->node_id(src->cluster->net);
                for (size_t j = 0; j < r->n_members; j++)
                        present = present || r->members[j].node == nodes->node[i].id;
                if (present)
                        continue;
                json_t *o = json_pack("{sososo*so*so*}", "node", number(nodes->node[i].id), "name", report_text(nodes->node[i].name),
                                      "in_ring", nodes->node[i].in_ring ? json_true() : NULL, "stepped_out",
                                      has_stepped_out(r, nodes->node[i].id) ? json_true() : NULL,
                                      "new_pmxcfs", nodes->node[i].foreign ? json_true() : NULL);
                add_vote(&nodes->node[i], o);
                (void)json_array_append_new(list, o); /* a new array and a new object */
        }
        return list;
}

static json_t *counters(const struct metrics *m) {
        json_t *object = json_object();
        for (int i = 0; i < METRIC_COUNT; i++)
                set(object, metric_name((enum metric)i), number(metric_get(m, (enum metric)i)));
        return object;
}

/* By the kinds that there were. What a checkpoint writes is of many operations at once: home_bytes has no kinds. */
static json_t *kinds(const struct metrics *m) {
        json_t *object = json_object();
        for (unsigned i = 0; i < OP_KIND_COUNT; i++) {
                const struct metrics_kind *k = &m->kinds[i];
                if (atomic_load_explicit(&k->records, memory_order_relaxed) == 0)
                        continue;
                json_t *o = json_object();
                set(o, "records", number(atomic_load_explicit(&k->records, memory_order_relaxed)));
                set(o, "log_bytes", number(atomic_load_explicit(&k->log_bytes, memory_order_relaxed)));
                set(o, "content_bytes", number(atomic_load_explicit(&k->content_bytes, memory_order_relaxed)));
                set(object, op_kind_text((enum op_kind)i), o);
        }
        return object;
}

static void add_tree(const struct report_sources *src, json_t *root) {
        char digest[HASH128_TEXT];
        struct tree_usage usage;
        const struct state *state = shared_state_read(src->state);
        struct position pos = state->pos;

        hash128_text(state_digest(state), digest);
        tree_usage(state->tree, &usage);
        shared_state_done_read(src->state);
        set(root, "sequence", number(pos.seq));
        set(root, "digest", json_string(digest));
        json_t *u = json_object();
        set(u, "inodes", number(usage.inodes));
        set(u, "inodes_max", number(usage.inodes_max));
        set(u, "bytes", number(usage.bytes));
        set(u, "bytes_max", number(usage.bytes_max));
        set(root, "usage", u);
}

static void add_settings(const struct report_sources *src, json_t *root) {
        static const char *const shown[] = {"control_group", "sync_level", "sync_method", "commit_interval", "commit_bytes"};
        char buf[OPTION_TEXT_MAX];

        for (size_t i = 0; i < ARRAY_LEN(shown); i++) {
                mount_setting_text(src->settings, shown[i], buf, sizeof(buf));
                set(root, shown[i], report_text(buf));
        }
}

static json_t *store_object(const struct report_sources *src, const struct engine_status *s) {
        json_t *o = json_object();
        set(o, "appended_sequence", number(s->appended_seq));
        set(o, "written_sequence", number(s->written_seq));
        set(o, "flushed_sequence", number(s->flushed_seq));
        set(o, "waiting", json_boolean(s->stalled));
        set(o, "disk_wait_ms", number(disk_wait_oldest_ms()));
        set(o, "failed", json_boolean(report_store_failed(src, s)));
        set(o, "reserve_missing", json_boolean(store_room(engine_store(src->cluster->engine)) >= STORE_LACKS_RESERVE));
        set(o, "unrepaired", json_boolean(s->unrepaired));
        set(o, "damaged", json_boolean(s->store_damaged && !src->looks));
        set(o, "healing", json_boolean(s->repl.damaged));
        set(o, "reason", report_text(s->store_reason));
        return o;
}

static json_t *other_holders(const struct report_sources *src) {
        struct net *net = src->cluster->net;
        struct conflict_holders holders;
        json_t *list = json_array();

        conflict_alarm_holders(src->alarm, &holders);
        for (size_t i = 0; i < holders.n; i++) {
                char name[256];
                if (holders.items[i].node == net->ops->node_id(net))
                        continue;
                json_t *o = json_object();
                set(o, "node", number(holders.items[i].node));
                set(o, "name", report_text(net->ops->node_name(net, holders.items[i].node, name, sizeof(name)) == 0 ? name : "-"));
                set(o, "records", number(holders.items[i].records));
                set(o, "save_failed", json_boolean(holders.items[i].save_failed));
                (void)json_array_append_new(list, o); /* a new array and a new object */
        }
        return list;
}

static json_t *conflicts_object(const struct report_sources *src) {
        struct conflicts_count count;
        json_t *o = json_object();

        conflicts_count(src->conflicts, &count);
        set(o, "records", number(count.records));
        set(o, "bytes", number(count.bytes));
        set(o, "waiting", number(count.waiting));
        return o;
}

static json_t *notify_object(const struct report_sources *src) {
        struct herald_status s;
        json_t *o = json_object();

        herald_status(atomic_load(src->herald), &s);
        set(o, "enabled", json_boolean(atomic_load(src->herald) != NULL));
        set(o, "queued", number(s.queued));
        set(o, "watched", number(s.watched));
        set(o, "watches_unknown", json_boolean(s.watches_unknown));
        set(o, "herald", number((uint64_t)s.caller));
        set(o, "service", json_boolean(s.guest));
        set(o, "hung", json_boolean(s.hung));
        return o;
}

static void add_progress(const struct repl_progress *p, json_t *root) {
        json_t *o = json_object();

        set(o, "from_node", number(p->donor));
        set(o, "by", json_string(p->by_log ? "log" : "difference"));
        set(o, "received_bytes", number(p->received));
        set(o, "missing_objects", number(p->known));
        set(o, "to_sequence", number(p->to_seq));
        set(o, "writing", json_boolean(p->writing));
        set(root, "catching_up", o);
}

static void add_cluster(const struct report_sources *src, const struct repl_status *r, json_t *root) {
        struct net_cluster_info info;
        json_t *c, *ring;

        if (!cluster_info(src->cluster, &info))
                return;
        c = json_object();
        ring = json_object();
        set(c, "name", report_text(info.cluster_name));
        set(c, "node", number(src->cluster->net->ops->node_id(src->cluster->net)));
        set(c, "connected", json_boolean(info.connected));
        set(c, "problem", report_text(info.connected ? "" : info.problem));
        set(c, "stepped_out", json_boolean(info.stepped_out));
        set(c, "member", json_boolean(r->founded));
        set(c, "founding", json_boolean(r->founding));
        set(ring, "node", number(r->ring.node));
        set(ring, "sequence", number(r->ring.seq));
        set(c, "ring", ring);
        set(c, "quorate", json_boolean(info.connected && info.votes.quorate));
        set(c, "votes", number(info.votes.total_votes));
        set(c, "votes_own", number(info.votes.node_votes));
        set(c, "votes_needed", number(info.votes.quorum_votes));
        set(c, "votes_expected", number(info.votes.expected_votes));
        set(c, "weak_quorum", report_text(quorum_weakness_text(info.votes.weakness)));
        set(c, "weak_quorum_kind", json_string(quorum_weakness_name(info.votes.weakness)));
        set(c, "quorum_lowered", json_boolean(info.votes.forced));
        set(c, "two_node", json_boolean(info.votes.two_node));
        set(c, "token_ms", number(info.token_ms));
        set(c, "consensus_ms", number(info.consensus_ms));
        set(c, "stall_timeout_ms", number(r->stall_timeout_ms));
        set(c, "direct_port", number(src->options->direct_port.number));
        set(c, "direct_problem", report_text(info.direct_problem));
        set(root, "cluster", c);
}

bool report_writable(const struct report_sources *src) {
        return engine_can_write(src->cluster->engine) && !store_is_full(engine_store(src->cluster->engine)) &&
               fs_writable(src->fs) == 0; /* options and the profile may restrict the mount */
}

/* The cluster's reason, then the profile's. */
static json_t *both_reasons(const char *cluster, const char *profile) {
        g_autofree char *both =
                g_strconcat(cluster, cluster[0] && profile[0] ? "; " : "", profile, NULL);

        return report_text(both);
}

static void add_reason(const struct report_sources *src, const struct engine_status *s, json_t *root) {
        char cluster[512], profile[512];

        set(root, "reason_is_stall",
            json_boolean(cluster_reason(src->cluster, s, REASON_SHORT, cluster, sizeof(cluster)) &&
                         s->repl.stalled));
        set(root, "foreign_member", json_boolean(fs_restriction(src->fs, profile, sizeof(profile))));
        set(root, "reason", both_reasons(cluster, profile));
        (void)cluster_reason(src->cluster, s, REASON_FULL, cluster, sizeof(cluster));
        set(root, "full_reason", both_reasons(cluster, profile));
        profile[0] = '\0';
        src->conf_fault(src->conf_fault_ctx, profile, sizeof(profile));
        if (profile[0])
                set(root, "corosync_conf_fault", report_text(profile));
}

static void add_awaited(const struct report_sources *src, const struct engine_status *s, json_t *root) {
        json_t *list = json_array();
        struct awaited awaited;

        awaited_find(src->cluster, s, &awaited);
        for (size_t i = 0; i < awaited.nodes.n; i++)
                (void)json_array_append_new(list, number(awaited.nodes.id[i])); /* a new array and a new number */
        set(root, "waiting_for", list);
        set(root, "force_quorum_helps", json_boolean(awaited.force == FORCE_HELPS));
}

char *report_status(const struct report_sources *src, bool public) {
        struct engine_status s;
        json_t *root = json_object();

        engine_status(src->cluster->engine, &s);
        set(root, "version", json_string(COTERIE_VERSION));
        set(root, "mode", json_string(src->options->standalone.number ? "standalone" : "cluster"));
        set(root, "feature_level", number(s.repl.feature_level));
        set(root, "feature_level_max", number(FEATURE_LEVEL_NEWEST));
        set(root, "pid", number((uint64_t)getpid()));
        set(root, "uptime_seconds", number((env_monotonic_ns(env_system()) / 1000000u - src->started_ms) / 1000u));
        set(root, "mountpoint", report_text(src->options->mountpoint));
        set(root, "database", report_text(src->options->db.text));
        set(root, "config_file", report_text(src->options->config_file ? src->options->config_file : ""));
        set(root, "run_dir", report_text(src->options->run_dir.text));
        set(root, "state", json_string(s.repl.state));
        set(root, "primary", json_boolean(s.repl.primary));
        set(root, "writable", json_boolean(report_writable(src)));
        set(root, "stalled", json_boolean(s.repl.stalled));
        set(root, "tree_id", tree_id(&s.repl));
        set(root, "has_tree", json_boolean(engine_has_tree(src->cluster->engine)));
        add_reason(src, &s, root);
        add_awaited(src, &s, root);
        add_cluster(src, &s.repl, root);
        if (s.repl.progress.donor)
                add_progress(&s.repl.progress, root);
        set(root, "epoch", number(s.repl.epoch));
        set(root, "promised", number(s.repl.promised));
        set(root, "adopted", number(s.repl.adopted));
        add_tree(src, root);
        set(root, "stable_sequence", number(s.repl.stable_seq));
        set(root, "requests", number(s.in_flight));
        set(root, "queued_events", number(s.queued));
        set(root, "queued_messages", number(s.unsent));
        set(root, "members", members(src, &s.repl));
        set(root, "offline", offline(src, &s.repl));
        set(root, "slow", slow_status(src->slow));
        add_settings(src, root);
        set(root, "store", store_object(src, &s));
        set(root, "scrub", scrubber_status(src->scrubber));
        if (!src->cluster->standalone)
                set(root, "fencing",
                    json_pack("{sbsb}", "sees_parents", holders_parents_visible(), "sees_descriptors", holders_descriptors_visible()));
        report_refused(src->state, src->fs, public, root);
        set(root, "conflicts", conflicts_object(src));
        set(root, "conflicts_save_failed", json_boolean(conflict_alarm_save_failed(src->alarm)));
        set(root, "conflicts_elsewhere", other_holders(src));
        cleanup_free char *backup = discarded_tree_newest(src->cluster->db);
        set(root, "discarded_tree", report_text(backup ? backup : ""));
        set(root, "notify", notify_object(src));
        if (atomic_load(src->edge)) {
                struct fuse_kernel_features has = fuse_edge_features(atomic_load(src->edge));
                set(root, "kernel", json_pack("{sbsb}", "expire", has.expire, "prune", has.prune));
        }
        set(root, "max_write", number(atomic_load(src->edge) ? fuse_edge_max_write(atomic_load(src->edge)) : 0));
        set(root, "quick_wakeup", json_boolean(options_quick_wakeup(src->options)));
        set(root, "counters", counters(src->metrics));
        write_rate_report(src->write_rate, root);
        set(root, "by_kind", kinds(src->metrics));
        set(root, "latency", report_latency(src->metrics));
        set(root, "errors", report_errors(src->metrics));
        return report_dump(root);
}

/* --- who owns what */

#define USERS_SHOWN 10000u

char *report_usage(struct shared_state *shared) {
        cleanup_free struct tree_user *users = NULL;
        json_t *root = json_object(), *list = json_array();
        const struct state *state = shared_state_read(shared);
        struct settings settings = *tree_settings(state->tree);
        size_t n = tree_users(state->tree, &users), shown = MIN_OF(n, (size_t)USERS_SHOWN);

        shared_state_done_read(shared);
        for (size_t i = 0; i < shown; i++) {
                json_t *u = json_object();
                set(u, "uid", number(users[i].uid));
                set(u, "bytes", number(users[i].bytes));
                set(u, "inodes", number(users[i].inodes));
                (void)json_array_append_new(list, u); /* a new array and a new object */
        }
        set(root, "user_size_max", number(settings.user_size_max));
        set(root, "user_inodes_max", number(settings.user_inodes_max));
        set(root, "users", list);
        set(root, "left_out", number(n - shown));
        return report_dump(root);
}

/* --- virtual files */

static char *report_members(const struct report_sources *src) {
        struct engine_status s;
        char *out = NULL;
        size_t n = 0;
        FILE *f = open_memstream(&out, &n);

        POST(f != NULL);
        engine_status(src->cluster->engine, &s);
        for (size_t i = 0; i < s.repl.n_members; i++) {
                char name[256] = "-";
                (void)src->cluster->net->ops->node_name(src->cluster->net, s.repl.members[i].node, name, sizeof(name)); /* unknown: "-" */
                (void)fprintf(f, "%u %s %s\n", s.repl.members[i].node, name,
                              s.repl.members[i].expelled ? "expelled"
                              : s.repl.members[i].synced ? "synced"
                                                         : "joining");
        }
        int failed = fclose(f);
        POST(failed == 0); /* memory */
        return out;
}

errint_t report_virtual(const struct report_sources *src, const char *name, struct enc *e) {
        cleanup_free char *out = NULL;

        if (strcmp(name, "status") == 0)
                out = report_status(src, true);
        else if (strcmp(name, "metrics") == 0)
                out = report_metrics(src);
        else if (strcmp(name, "members") == 0)
                out = report_members(src);
        else if (strcmp(name, "locks") == 0)
                return report_locks_lines(src->state, src->cluster->net, atomic_load(src->edge), e);
        else
                return -ENOENT;
        enc_raw(e, out, strlen(out));
        if (strcmp(name, "status") == 0)
                enc_u8(e, '\n');
        return e->err;
}
