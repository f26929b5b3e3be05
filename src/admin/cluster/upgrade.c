/* upgrade.c: `coterie cluster upgrade`, which raises the feature level. */
#include "admin/cluster.h"

#include "admin/caller.h"
#include <glib.h>
#include <stdio.h>

struct upgrade {
        const struct cluster *cluster;
        struct ctl_call *call;
        unsigned from;
};

static void reply_level(struct ctl_call *c, unsigned from) {
        char body[80];
        int n = snprintf(body, sizeof(body), "{\"previous\": %u, \"feature_level\": %u}", from,
                         FEATURE_LEVEL_NEWEST);

        ctl_call_reply(c, CTL_OK, "", body, (size_t)n);
}

/* Why the node cannot follow, or NULL. */
static const char *upgrade_blocker(const struct repl_status *s, uint32_t node) {
        for (size_t i = 0; i < s->n_members; i++) {
                unsigned level = s->members[i].feature_level_max;
                if (s->members[i].node != node)
                        continue;
                if (level > 0 && level < FEATURE_LEVEL_NEWEST)
                        return "runs an older version";
                return s->members[i].synced ? NULL : "is not in sync";
        }
        return "is offline";
}

/* Fails the call unless every configured node is in sync and knows the newest level. */
static bool all_can_follow(const struct cluster *cluster, const struct repl_status *s,
                           struct ctl_call *c) {
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        g_autoptr(GString) names = g_string_new("");

        if (cluster->net->ops->nodelist(cluster->net, nodes) < 0 || nodes->n == 0) {
                ctl_call_fail(c, CTL_FAILED,
                              "cannot read corosync's nodelist; check that corosync is running "
                              "and that corosync.conf has one");
                return false;
        }
        for (size_t i = 0; i < nodes->n; i++) {
                const char *why = upgrade_blocker(s, nodes->node[i].id);
                char label[CLUSTER_LABEL_SIZE];
                if (why)
                        g_string_append_printf(names, "%s%s %s", names->len ? ", " : "",
                                               cluster_label(cluster, nodes->node[i].id, label),
                                               why);
        }
        if (names->len > 0)
                ctl_call_fail(c, CTL_FAILED,
                              "cannot raise the feature level to %u: %s; run the new coteried on "
                              "every node, or remove nodes that are gone from corosync.conf",
                              FEATURE_LEVEL_NEWEST, names->str);
        return names->len == 0;
}

static void flushed(void *ctx, const struct op_result *result) {
        cleanup_free struct upgrade *u = ctx;

        if (result->error == -EOPNOTSUPP)
                ctl_call_fail(u->call, CTL_FAILED,
                              "a node with an older version has joined; upgrade it and try again");
        else if (result->error < 0)
                cluster_fail_call(u->cluster, u->call, result->error, "");
        else
                reply_level(u->call, u->from);
}

static void raised(void *ctx, const struct op_result *result) {
        const struct upgrade *u = ctx;

        if (result->error < 0)
                flushed(ctx, result);
        else
                engine_barrier(u->cluster->engine, flushed, ctx);
}

void upgrade_command(const struct cluster *cluster, struct ctl_call *c) {
        struct engine_status s;
        char text[FEATURE_LEVEL_TEXT];

        engine_status(cluster->engine, &s);
        if (!s.repl.primary) {
                cluster_fail_call(cluster, c, -EROFS, "");
                return;
        }
        if (s.repl.feature_level >= FEATURE_LEVEL_NEWEST) { /* perhaps not on all members yet */
                struct upgrade *same = NEW(struct upgrade);
                *same = (struct upgrade){
                        .cluster = cluster, .call = c, .from = s.repl.feature_level};
                engine_barrier(cluster->engine, flushed, same);
                return;
        }
        if (!cluster->standalone && !all_can_follow(cluster, &s.repl, c))
                return;
        struct op op = feature_level_operation(FEATURE_LEVEL_NEWEST, text);
        struct upgrade *u = NEW(struct upgrade);

        *u = (struct upgrade){.cluster = cluster, .call = c, .from = s.repl.feature_level};
        op.caller = caller_of(c);
        env_system()->realtime(NULL, &op.time.sec, &op.time.nsec);
        engine_submit(cluster->engine, &op, raised, u, NULL);
}
