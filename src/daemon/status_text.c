/* status_text.c: see status_text.h. */
#include "status_text.h"

#include "admin/awaited.h"
#include "base/log.h"
#include "fs/extension.h"
#include "service.h"

#include <glib.h>
#include <string.h>

static bool is_present(const struct repl_status *s, uint32_t node) {
        for (size_t i = 0; i < s->n_members; i++)
                if (s->members[i].node == node)
                        return !s->members[i].expelled;
        return false;
}

static bool needs_no_daemon(const struct listed_node *node) {
        return node->in_ring && node->witness == WITNESS_TREELESS && !node->foreign;
}

static void append_missing(GString *line, const struct cluster *cluster,
                           const struct repl_status *s) {
        cleanup_free struct nodelist *nodes = NEW(struct nodelist);
        const char *separator = "; missing: ";
        char label[CLUSTER_LABEL_SIZE];

        if (cluster->standalone || cluster->net->ops->nodelist(cluster->net, nodes) < 0)
                return;
        for (size_t i = 0; i < nodes->n; i++) {
                uint32_t node = nodes->node[i].id;
                if (node == cluster->net->ops->node_id(cluster->net) || is_present(s, node) ||
                    needs_no_daemon(&nodes->node[i]))
                        continue;
                g_string_append_printf(line, "%s%s", separator,
                                       cluster_label(cluster, node, label));
                separator = ", ";
        }
}

static void log_wait(struct status_text *text, const struct cluster *cluster,
                     const struct engine_status *s) {
        char names[AWAITED_NAMES_SIZE], line[sizeof(text->logged)] = "";
        struct awaited awaited;

        awaited_find(cluster, s, &awaited);
        /* The replication logs the wait for a newer node in full. */
        if (awaited.nodes.n > 0 && !s->repl.stale)
                (void)g_snprintf(line, sizeof(line), "waiting for %s%s",
                                 awaited_names(cluster, &awaited, names), awaited_remedy(&awaited));
        if (line[0] && strcmp(line, text->logged) != 0)
                log_notice("%s", line);
        (void)g_strlcpy(text->logged, line, sizeof(text->logged));
}

void status_text_update(struct status_text *text, const struct cluster *cluster, struct fs *fs) {
        struct engine_status s;
        char reason[512];
        char restriction[512];

        engine_status(cluster->engine, &s);
        log_wait(text, cluster, &s);
        if (service_manager() == 0)
                return;
        cluster_reason(cluster, &s, REASON_FULL, reason, sizeof(reason));
        fs_restriction(fs, restriction, sizeof(restriction));
        g_autoptr(GString) line = g_string_new("writable");
        if (!s.repl.primary || restriction[0] || store_is_full(engine_store(cluster->engine)))
                g_string_printf(line, "read-only%s%s", reason[0] ? ": " : "", reason);
        if (restriction[0])
                g_string_append_printf(line, "%s%s", reason[0] ? "; " : ": ", restriction);
        append_missing(line, cluster, &s.repl);
        g_string_truncate(line, sizeof(text->sent) - 1);
        if (strcmp(line->str, text->sent) == 0)
                return;
        (void)g_strlcpy(text->sent, line->str, sizeof(text->sent));
        g_autofree char *valid = g_utf8_make_valid(g_strdelimit(line->str, "\n", ' '), -1);
        service_notify("STATUS=%s", valid);
}
