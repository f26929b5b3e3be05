/* counters.c: see counters.h. */
#include "counters.h"

#include "json.h"
#include "stored.h"

/* As of pve-cluster 9.1.17. Clients do not cache a file that is missing here. */
static const char *const paths[] = {
        "corosync.conf",
        "corosync.conf.new",
        "cluster-id",
        "storage.cfg",
        "user.cfg",
        "domains.cfg",
        "notifications.cfg",
        "priv/notifications.cfg",
        "priv/shadow.cfg",
        "priv/acme/plugins.cfg",
        "priv/tfa.cfg",
        "priv/token.cfg",
        "priv/wg-keys.cfg",
        "datacenter.cfg",
        "vzdump.cron",
        "vzdump.conf",
        "jobs.cfg",
        "ha/crm_commands",
        "ha/manager_status",
        "ha/resources.cfg",
        "ha/rules.cfg",
        "ha/groups.cfg",
        "ha/fence.cfg",
        "status.cfg",
        "replication.cfg",
        "ceph.conf",
        "multipath.cfg",
        "multipath-overrides.conf",
        "sdn/vnets.cfg",
        "sdn/zones.cfg",
        "sdn/controllers.cfg",
        "sdn/subnets.cfg",
        "sdn/ipams.cfg",
        "sdn/mac-cache.json",
        "sdn/pve-ipam-state.json",
        "sdn/dns.cfg",
        "sdn/fabrics.cfg",
        "sdn/route-maps.cfg",
        "sdn/prefix-lists.cfg",
        "sdn/.running-config",
        "virtual-guest/cpu-models.conf",
        "virtual-guest/profiles.cfg",
        "virtual-guest/used-guest-ids",
        "firewall/cluster.fw",
        "mapping/directory.cfg",
        "mapping/pci.cfg",
        "mapping/usb.cfg",
};

struct counters {
        struct counter {
                uint64_t version;
                struct attr file; /* as last seen */
        } of[ARRAY_LEN(paths)];
};

static void update(struct counters *c, const struct tree *t, bool all) {
        for (size_t i = 0; i < ARRAY_LEN(paths); i++)
                if (stored_changed(t, paths[i], &c->of[i].file) || all)
                        c->of[i].version++;
}

struct counters *counters_new(const struct tree *t) {
        struct counters *c = NEW(struct counters);

        update(c, t, true);
        return c;
}

void counters_free(struct counters *c) {
        free(c);
}

void counters_update(struct counters *c, const struct tree *t) {
        update(c, t, false);
}

void counters_replaced(struct counters *c, const struct tree *t) {
        update(c, t, true);
}

void counters_json(const struct counters *c, struct enc *out) {
        for (size_t i = 0; i < ARRAY_LEN(paths); i++) {
                json_text(out, paths[i]);
                json_number(out, ": ", c->of[i].version);
                json_raw(out, ",\n");
        }
}
