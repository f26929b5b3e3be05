/* history_skew.c: see history_skew.h. */
#include "history_skew.h"

#include "timeline_private.h"

#include "base/log.h"

#include <stdio.h>

#define SAME_LAG_NS  (SECOND_NS / 2)
#define SMALL_LAG_NS (SECOND_NS * 10 * 60)

struct node_clock {
        int64_t reported;   /* how far it is ahead, as the log says */
        int64_t lag, since; /* of its operations, and when the first with that lag arrived */
};

struct skew_reports {
        GHashTable *nodes; /* id -> struct node_clock */
};

const char *skew_duration_text(int64_t ns, char buf[DURATION_TEXT]) {
        const double s = (double)llabs(ns) / 1e9;

        if (s >= 2 * 86400)
                (void)snprintf(buf, DURATION_TEXT, "%.0f days", s / 86400);
        else if (s >= 120)
                (void)snprintf(buf, DURATION_TEXT, "%.0f minutes", s / 60);
        else
                (void)snprintf(buf, DURATION_TEXT, "%.1f s", s);
        return buf;
}

struct skew_reports *skew_reports_new(void) {
        struct skew_reports *r = NEW(struct skew_reports);

        r->nodes = g_hash_table_new_full(NULL, NULL, NULL, free);
        return r;
}

void skew_reports_free(struct skew_reports *r) {
        if (r)
                g_hash_table_unref(r->nodes);
        free(r);
}

void skew_reports_see(struct skew_reports *r, uint32_t node, int64_t written_ns, int64_t now_ns) {
        struct node_clock *c = g_hash_table_lookup(r->nodes, GUINT_TO_POINTER(node));
        const int64_t ahead = written_ns - now_ns;
        char text[DURATION_TEXT];

        if (!c) {
                c = NEW(struct node_clock);
                g_hash_table_insert(r->nodes, GUINT_TO_POINTER(node), c);
        }
        if (llabs(add_clamped(ahead, c->lag)) > SAME_LAG_NS) {
                c->lag = -ahead;
                c->since = now_ns;
        }
        const int64_t change = add_clamped(ahead, -c->reported);
        if (llabs(change) <= SLACK_NS)
                return;
        if (change < 0 && -change < SMALL_LAG_NS && now_ns - c->since <= SLACK_NS)
                return;
        if (llabs(ahead) <= SLACK_NS) {
                c->reported = 0;
                log_notice("store: the clock of node %u agrees with this node's again", node);
                return;
        }
        c->reported = ahead;
        log_warning("store: clock skew: the clock of node %u is %s %s; synchronize the clocks",
                    node, skew_duration_text(ahead, text),
                    ahead > 0 ? "ahead of this node's"
                              : "behind this node's, or its change was delayed");
}
