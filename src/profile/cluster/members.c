/* members.c: see members.h. */
#include "members.h"

#include "base/hold.h"
#include "json.h"

struct members {
        const char *self;
        const struct cluster *cluster;
        struct peers *peers;
        struct status *status;
        pthread_mutex_t lock; /* before those of the parts above */
        /* All below is protected by lock. The configuration is kept while corosync is away. */
        struct net_cluster_info info;
        struct nodelist nodes;
        struct enc details; /* what follows the version */
        uint64_t version;
};

struct members *members_new(const char *self, const struct cluster *cluster, struct peers *peers,
                            struct status *status) {
        struct members *m = NEW(struct members);

        m->self = self;
        m->cluster = cluster;
        m->peers = peers;
        m->status = status;
        (void)pthread_mutex_init(&m->lock, NULL);
        return m;
}

void members_free(struct members *m) {
        enc_done(&m->details);
        (void)pthread_mutex_destroy(&m->lock);
        free(m);
}

static void node_json(const struct members *m, const struct listed_node *node, struct enc *out) {
        char address[NAME_SIZE];

        json_raw(out, "  ");
        if (node->name[0]) {
                json_text(out, node->name);
        } else {
                json_number(out, "\"", node->id);
                json_raw(out, "\"");
        }
        json_number(out, ": { \"id\": ", node->id);
        json_number(out, ", \"online\": ", peers_online(m->peers, node->id));
        if (node->name[0] && status_address(m->status, node->name, address)) {
                json_raw(out, ", \"ip\": ");
                json_text(out, address);
        }
        json_raw(out, "}");
}

static void details_json(const struct members *m, bool quorate, struct enc *out) {
        json_raw(out, ",\n\"cluster\": { \"name\": ");
        json_text(out, m->info.cluster_name);
        json_number(out, ", \"version\": ", m->info.config_version);
        json_number(out, ", \"nodes\": ", m->nodes.n);
        json_number(out, ", \"quorate\": ", quorate);
        json_raw(out, " },\n\"nodelist\": {");
        for (size_t i = 0; i < m->nodes.n; i++) {
                json_raw(out, i > 0 ? ",\n" : "\n");
                node_json(m, &m->nodes.node[i], out);
        }
        json_raw(out, "\n  }");
}

static void refresh(struct members *m, bool quorate) {
        struct net *net = m->cluster->net;
        struct net_cluster_info info;
        CLEANUP(enc_done) struct enc now;

        enc_init(&now, MIB);
        if (cluster_info(m->cluster, &info) && info.connected &&
            net->ops->nodelist(net, &m->nodes) == 0)
                m->info = info;
        if (!m->info.connected)
                return;
        details_json(m, quorate, &now);
        if (now.len == m->details.len && memcmp(now.data, m->details.data, now.len) == 0)
                return;
        struct enc old = m->details;
        m->details = now;
        now = old;
        m->version++;
}

uint64_t members_version(struct members *m, bool quorate) {
        HOLD(&m->lock);
        refresh(m, quorate);
        return m->version;
}

void members_json(struct members *m, bool quorate, struct enc *out) {
        json_raw(out, "{\n\"nodename\": ");
        json_text(out, m->self);
        json_raw(out, ",\n\"version\": ");
        (void)pthread_mutex_lock(&m->lock);
        refresh(m, quorate);
        enc_decimal(out, m->version);
        enc_raw(out, m->details.data, m->details.len);
        (void)pthread_mutex_unlock(&m->lock);
        json_raw(out, "\n}\n");
}
