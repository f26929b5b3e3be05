/* report_metrics.c: counters, gauges and histograms: as Prometheus' text (tests/data/metrics.txt has each of them, which a test compares), and
 * those of them that `coterie status --json` shows. */
#include "report_metrics.h"

#include "admin/report.h"
#include "base/disk_wait.h"
#include "fields.h"
#include "report_refused.h"
#include <jansson.h>
#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>

#define PREFIX "coterie_"

static void head(FILE *f, const char *name, const char *type, const char *help) {
        (void)fprintf(f, "# HELP " PREFIX "%s %s\n# TYPE " PREFIX "%s %s\n", name, help, name, type);
}

static uint64_t get(const _Atomic uint64_t *v) {
        return atomic_load_explicit(v, memory_order_relaxed);
}

/* --- gauges */

struct gauge {
        const char *name, *help;
        uint64_t value;
};

static void print_gauges(FILE *f, const struct gauge *gauges, size_t n) {
        for (size_t i = 0; i < n; i++) {
                head(f, gauges[i].name, "gauge", gauges[i].help);
                (void)fprintf(f, PREFIX "%s %llu\n", gauges[i].name, (unsigned long long)gauges[i].value);
        }
}

static void print_tree(const struct report_sources *src, FILE *f) {
        struct tree_usage usage;
        const struct state *state = shared_state_read(src->state);
        uint64_t seq = state->pos.seq;

        tree_usage(state->tree, &usage);
        shared_state_done_read(src->state);
        const struct gauge gauges[] = {
                {"sequence", "sequence number of the last operation applied", seq},           {"inodes", "inodes in use", usage.inodes},
                {"inodes_limit", "limit on the number of inodes", usage.inodes_max},     {"tree_bytes", "bytes in use, as df counts them", usage.bytes},
                {"tree_bytes_limit", "limit on the size of the tree", usage.bytes_max},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
}

static void print_node(const struct report_sources *src, FILE *f, const struct engine_status *s) {
        const struct gauge gauges[] = {
                {"primary", "1 if this node is in the primary partition", s->repl.primary},
                {"writable", "1 if the mount is writable", report_writable(src)},
                {"fenced_processes", "processes whose changes are refused because they have lost a lock", report_fenced_count(src->fs)},
                {"store_failed", "1 if the database has failed and refuses writes", report_store_failed(src, s)},
                {"stalled", "1 if the corosync ring is stalled and calls fail", s->repl.stalled},
                {"store_waiting", "1 if operations are waiting for the disk", s->stalled},
                {"disk_wait_seconds", "for how long the oldest call to the database's disk has been in progress", disk_wait_oldest_ms() / 1000},
                {"epoch", "epoch of the last operation applied", s->repl.epoch},
                {"stable_sequence", "last operation confirmed by all synced members", s->repl.stable_seq},
                {"written_sequence", "last operation that is as durable on this node as the sync level requires", s->written_seq},
                {"flushed_sequence", "last operation known to be on this node's disk", s->flushed_seq},
                {"requests_waiting", "operations and barriers in progress", s->in_flight},
                {"queue_events", "events queued for replication", s->queued},
                {"queue_messages", "messages queued for corosync", s->unsent},
                {"uptime_seconds", "time since the daemon started", (env_monotonic_ns(env_system()) / 1000000u - src->started_ms) / 1000u},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
}

static void print_notify(const struct report_sources *src, FILE *f) {
        struct herald_status s;

        herald_status(atomic_load(src->herald), &s);
        const struct gauge gauges[] = {
                {"notify_queued", "changes from other nodes queued for inotify watchers", s.queued},
                {"notify_watched", "watched inodes at the last scan", s.watched},
                {"notify_hung", "1 if the herald process is not responding", s.hung},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
}

static void print_conflicts(const struct report_sources *src, FILE *f) {
        struct conflicts_count count;
        struct conflict_holders holders;
        uint64_t everywhere = 0;

        conflicts_count(src->conflicts, &count);
        conflict_alarm_holders(src->alarm, &holders);
        (void)fputs("# HELP coterie_conflict_holder_records open conflict records, by the node that holds them\n"
                    "# TYPE coterie_conflict_holder_records gauge\n",
                    f);
        for (size_t i = 0; i < holders.n; i++) {
                (void)fprintf(f, "coterie_conflict_holder_records{node=\"%u\"} %llu\n", holders.items[i].node,
                              (unsigned long long)holders.items[i].records);
                everywhere += holders.items[i].records;
        }
        (void)fputs("# HELP coterie_conflict_holder_save_failed 1 if the node cannot save its conflict records and stays read-only\n"
                    "# TYPE coterie_conflict_holder_save_failed gauge\n",
                    f);
        for (size_t i = 0; i < holders.n; i++)
                (void)fprintf(f, "coterie_conflict_holder_save_failed{node=\"%u\"} %d\n", holders.items[i].node,
                              holders.items[i].save_failed);
        const struct gauge gauges[] = {
                {"conflict_records", "conflict records not yet applied or dropped", count.records},
                {"conflict_bytes", "size of the open conflict records", count.bytes},
                {"conflict_records_in_memory", "conflict records that could not be written", count.waiting},
                {"conflict_records_in_cluster", "open conflict records on all nodes", everywhere},
                {"kept_versions", "saved versions that raise no alarm", count.kept},
                {"kept_version_bytes", "size of the open conflict records", count.kept_bytes},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
}

static void print_disk(const struct report_sources *src, FILE *f) {
        struct statvfs fs;

        if (statvfs(src->options->db.text, &fs) < 0)
                return;
        const struct gauge gauges[] = {
                {"database_free_bytes", "free space on the filesystem that holds the database", (uint64_t)fs.f_bavail * fs.f_frsize},
                {"database_size_bytes", "size of the filesystem that holds the database", (uint64_t)fs.f_blocks * fs.f_frsize},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
}

static void print_scrub(const struct report_sources *src, FILE *f) {
        const struct scrubber_gauges g = scrubber_gauges(src->scrubber);
        const struct gauge gauges[] = {
                {"scrub_age_seconds", "time since the last scrub, or since the start if there was none", g.age_seconds},
                {"scrub_interval_seconds", "time between background scrubs; 0 if there are none", g.interval_seconds},
                {"scrub_failed", "1 if the last scrub could not verify or repair the database", g.failed},
                {"scrub_damaged_versions", "damaged old versions that the last scrub found in the history", g.damaged_versions},
                {"last_repair_timestamp_seconds", "time of the last repair from memory or peers; 0 if there was none", g.last_repair_time},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
        head(f, "repairs_total", "counter", "repairs of the database from memory or peers, also by earlier daemons");
        (void)fprintf(f, PREFIX "repairs_total %llu\n", (unsigned long long)g.repairs);
}

static void print_progress(FILE *f, const struct repl_progress *p) {
        const struct gauge gauges[] = {
                {"catching_up", "1 if this node is catching up", p->donor != 0},
                {"catching_up_received_bytes", "bytes received in this catch-up", p->received},
                {"catching_up_missing_objects", "objects requested or known to be missing", p->known},
                {"catching_up_target_sequence", "position of the source node; 0 if not known yet", p->to_seq},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
}

/* A label's value may hold anything: backslashes, quotes and line feeds are escaped. */
static void print_label(FILE *f, const char *text) {
        for (; *text; text++)
                if (*text == '\n')
                        (void)fputs("\\n", f);
                else
                        (void)fprintf(f, *text == '"' || *text == '\\' ? "\\%c" : "%c", *text);
}

static void print_member(const struct report_sources *src, FILE *f, const char *metric, uint32_t node, double value, int digits) {
        char name[256] = "";

        (void)src->cluster->net->ops->node_name(src->cluster->net, node, name, sizeof(name)); /* unknown: "" */
        (void)fprintf(f, PREFIX "%s{node=\"%u\",name=\"", metric, node);
        print_label(f, name);
        (void)fprintf(f, "\"} %.*f\n", digits, value);
}

/* Every member has a sample, and so has a slow node that is offline just now. */
static void print_slow(const struct report_sources *src, FILE *f, const struct engine_status *s, const json_t *slow, bool disk) {
        const struct repl_status *r = &s->repl;
        const size_t n_members = s->stepped_out ? s->n_former_members : r->n_members;
        const char *metric = disk ? "member_slow_disk" : "member_slow";
        bool printed[REPL_MEMBERS_MAX] = {0};

        head(f, metric, "gauge", disk ? "1 if the member is slow because of its disk" : "1 if the member holds up writes, or is expelled for that");
        for (size_t i = 0; i < json_array_size(slow); i++) {
                const json_t *item = json_array_get(slow, i);
                uint32_t node = (uint32_t)json_integer_value(json_object_get(item, "node"));
                print_member(src, f, metric, node, !disk || json_is_true(json_object_get(item, "disk")), 0);
                for (size_t j = 0; j < n_members; j++)
                        printed[j] = printed[j] || r->members[j].node == node;
        }
        for (size_t j = 0; j < n_members; j++)
                if (!printed[j])
                        print_member(src, f, metric, r->members[j].node, 0, 0);
}

static void print_members(const struct report_sources *src, FILE *f, const struct engine_status *s) {
        const struct repl_status *r = &s->repl;
        unsigned synced = 0, expelled = 0;

        for (size_t i = 0; i < r->n_slow; i++)
                expelled += r->slow[i].stepped_out;
        for (size_t i = 0; i < r->n_members; i++) {
                synced += r->members[i].synced;
                expelled += r->members[i].expelled;
        }
        const struct gauge gauges[] = {
                {"members", "members that are online", r->n_members},
                {"members_synced", "members that every write waits for", synced},
                {"members_expelled", "members expelled for making no progress", expelled},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
        json_auto_t *slow = slow_status(src->slow);
        print_slow(src, f, s, slow, false);
        print_slow(src, f, s, slow, true);
        head(f, "member_acked_sequence", "gauge", "last operation confirmed by the member");
        for (size_t i = 0; i < r->n_members; i++)
                print_member(src, f, "member_acked_sequence", r->members[i].node, (double)r->members[i].acked_seq, 0);
        if (src->options->standalone.number)
                return;
        head(f, "member_clock_behind_seconds", "gauge", "how far the member's clock is behind, estimated from its last operations");
        for (size_t i = 0; i < r->n_members; i++) {
                int64_t ms;
                if (engine_clock_behind(src->cluster->engine, r->members[i].node, &ms))
                        print_member(src, f, "member_clock_behind_seconds", r->members[i].node, (double)ms / 1000, 3);
        }
}

static void print_cluster(const struct report_sources *src, FILE *f) {
        struct net_cluster_info info;

        if (!cluster_info(src->cluster, &info))
                return;
        const struct gauge gauges[] = {
                {"cluster_connected", "1 if connected to corosync", info.connected},
                {"cluster_quorate", "1 if corosync reports a quorum", info.connected && info.votes.quorate},
                {"cluster_votes", "votes present", info.votes.total_votes},
                {"cluster_votes_expected", "votes of all nodes", info.votes.expected_votes},
                {"cluster_votes_needed", "votes needed for a quorum", info.votes.quorum_votes},
                {"cluster_links_down", "links that are down to nodes that another link still reaches", info.connected ? info.links_down : 0},
                {"cluster_quorum_weak", "1 if two partitions can both have a quorum", info.votes.weakness != WEAKNESS_NONE},
                {"cluster_quorum_lowered", "1 if the quorum was lowered to half of all votes or less", info.votes.forced},
        };
        print_gauges(f, gauges, ARRAY_LEN(gauges));
}

/* --- counters */

static void print_counters(FILE *f, const struct metrics *m) {
        for (int i = 0; i < METRIC_COUNT; i++) {
                const char *name = metric_name((enum metric)i);
                unsigned long long v = metric_get(m, (enum metric)i);
                bool maximum = i == METRIC_FUSE_WRITE_MAX; /* no count */
                char total[64];

                (void)snprintf(total, sizeof(total), "%s%s", name, maximum ? "" : "_total");
                head(f, total, maximum ? "gauge" : "counter", metric_help((enum metric)i));
                (void)fprintf(f, PREFIX "%s %llu\n", total, v);
        }
}

static void print_errors(FILE *f, const struct metrics *m) {
        head(f, "request_errors_total", "counter", "kernel requests that failed");
        for (int e = 1; e < (int)METRIC_ERRNOS; e++)
                if (get(&m->errors[e]) > 0 && strerrorname_np(e))
                        (void)fprintf(f, PREFIX "request_errors_total{errno=\"%s\"} %llu\n", strerrorname_np(e),
                                      (unsigned long long)get(&m->errors[e]));
}

static void print_kinds(FILE *f, const struct metrics *m) {
        static const struct {
                const char *name, *help;
                size_t offset;
        } of[] = {
                {"records_by_kind_total", "operations in the log", offsetof(struct metrics_kind, records)},
                {"record_bytes_by_kind_total", "size of the log records, without padding", offsetof(struct metrics_kind, log_bytes)},
                {"record_content_bytes_by_kind_total", "size of the logged operations' data in the content file", offsetof(struct metrics_kind, content_bytes)},
        };

        for (size_t i = 0; i < ARRAY_LEN(of); i++) {
                head(f, of[i].name, "counter", of[i].help);
                for (unsigned k = 0; k < OP_KIND_COUNT; k++) {
                        const char *kind = (const char *)&m->kinds[k];
                        if (get(&m->kinds[k].records) > 0)
                                (void)fprintf(f, PREFIX "%s{kind=\"%s\"} %llu\n", of[i].name, op_kind_text((enum op_kind)k),
                                              (unsigned long long)get((const _Atomic uint64_t *)(const void *)(kind + of[i].offset)));
                }
        }
}

/* --- histograms. Read while others add: the count is the sum of the buckets as they were read, so that they fit each other. */

static uint64_t read_buckets(const struct histogram *h, uint64_t counts[HISTOGRAM_BUCKETS]) {
        uint64_t all = 0;

        for (unsigned i = 0; i < HISTOGRAM_BUCKETS; i++)
                all += counts[i] = get(&h->counts[i]);
        return all;
}

static void print_histogram(FILE *f, const char *family, const char *label, const char *value, const struct histogram *h) {
        uint64_t counts[HISTOGRAM_BUCKETS], all = read_buckets(h, counts), so_far = 0;
        char labels[96] = "", first[96] = "";

        if (label[0]) {
                (void)snprintf(labels, sizeof(labels), "{%s=\"%s\"}", label, value);
                (void)snprintf(first, sizeof(first), "%s=\"%s\",", label, value);
        }
        for (unsigned i = 0; i + 1 < HISTOGRAM_BUCKETS; i++) {
                so_far += counts[i];
                (void)fprintf(f, PREFIX "%s_bucket{%sle=\"%.6f\"} %llu\n", family, first, (double)(UINT64_C(1) << i) / 1e6,
                              (unsigned long long)so_far);
        }
        (void)fprintf(f, PREFIX "%s_bucket{%sle=\"+Inf\"} %llu\n", family, first, (unsigned long long)all);
        (void)fprintf(f, PREFIX "%s_sum%s %.9f\n" PREFIX "%s_count%s %llu\n", family, labels, (double)get(&h->sum_ns) / 1e9, family, labels,
                      (unsigned long long)all);
}

static void print_histograms(FILE *f, const struct metrics *m) {
        for (int i = 0; i < HISTOGRAM_COUNT; i++) {
                const struct histogram_info *info = histogram_info((enum histogram_id)i);
                if (info->help[0])
                        head(f, info->family, "histogram", info->help);
                print_histogram(f, info->family, info->label, info->value, &m->histograms[i]);
        }
        head(f, "request_seconds", "histogram", "time from reading a kernel request to replying");
        for (int i = 0; i < REQUEST_COUNT; i++) {
                uint64_t counts[HISTOGRAM_BUCKETS];
                if (read_buckets(&m->requests[i], counts) > 0) /* kinds that there were */
                        print_histogram(f, "request_seconds", "kind", request_kind_text((enum request_kind)i), &m->requests[i]);
        }
}

char *report_metrics(const struct report_sources *src) {
        struct engine_status s;
        char *out = NULL;
        size_t n = 0;
        FILE *f = open_memstream(&out, &n);

        POST(f != NULL);
        engine_status(src->cluster->engine, &s);
        head(f, "build_info", "gauge", "version of the daemon");
        (void)fprintf(f, PREFIX "build_info{version=\"%s\"} 1\n", COTERIE_VERSION);
        print_node(src, f, &s);
        print_tree(src, f);
        print_members(src, f, &s);
        print_cluster(src, f);
        print_progress(f, &s.repl.progress);
        print_notify(src, f);
        print_conflicts(src, f);
        print_disk(src, f);
        print_scrub(src, f);
        service_metrics_print(src->services, f);
        print_counters(f, src->metrics);
        print_errors(f, src->metrics);
        print_kinds(f, src->metrics);
        print_histograms(f, src->metrics);
        int failed = fclose(f);
        POST(failed == 0); /* memory */
        return out;
}

/* --- as JSON: what was counted at all */

static void add_histogram(json_t *root, const char *family, const char *value, const struct histogram *h) {
        uint64_t counts[HISTOGRAM_BUCKETS], all = read_buckets(h, counts);
        unsigned used = HISTOGRAM_BUCKETS;

        if (all == 0)
                return;
        json_t *of = json_object_get(root, family), *o = json_object(), *buckets = json_array();
        if (!of) {
                of = json_object();
                set(root, family, of);
        }
        while (counts[used - 1] == 0)
                used--;
        for (unsigned i = 0; i < used; i++)
                (void)json_array_append_new(buckets, number(counts[i])); /* a new array, a new number */
        set(o, "count", number(all));
        set(o, "sum_us", number(get(&h->sum_ns) / 1000u));
        set(o, "p50_us", number(histogram_quantile_us(counts, 0.5)));
        set(o, "p99_us", number(histogram_quantile_us(counts, 0.99)));
        set(o, "buckets", buckets);
        set(of, value, o);
}

json_t *report_latency(const struct metrics *m) {
        json_t *root = json_object();

        for (int i = 0; i < REQUEST_COUNT; i++)
                add_histogram(root, "request", request_kind_text((enum request_kind)i), &m->requests[i]);
        for (int i = 0; i < HISTOGRAM_COUNT; i++) {
                const struct histogram_info *info = histogram_info((enum histogram_id)i);
                char family[64];
                (void)snprintf(family, sizeof(family), "%.*s", (int)(strlen(info->family) - strlen("_seconds")), info->family);
                add_histogram(root, family, info->label[0] ? info->value : "all", &m->histograms[i]);
        }
        return root;
}

json_t *report_errors(const struct metrics *m) {
        json_t *root = json_object();

        for (int e = 1; e < (int)METRIC_ERRNOS; e++)
                if (get(&m->errors[e]) > 0 && strerrorname_np(e))
                        set(root, strerrorname_np(e), number(get(&m->errors[e])));
        return root;
}
