/* history_reads.c: what reads may show. */
#include "history_private.h"

/* A member of S in truth: a stopped, expelled or cut-off node goes on believing that it is one until it learns of the newer epoch. */
bool history_synced(const struct node *x) {
        return node_synced(x) && x->epoch == x->sim->history->epoch;
}

uint64_t history_must_see(const struct sim *s, uint64_t ino) {
        const uint64_t *seq = g_hash_table_lookup(s->history->acked, &ino);

        return seq ? *seq : 0;
}

/* Where a value was written: in the acknowledged history when it is there, else on whatever tail. */
static struct record *value_record(const struct history *h, uint64_t value) {
        struct record *any = value ? g_hash_table_lookup(h->values, &value) : NULL;

        if (!any || history_ancestor(h->frontier, any->seq) == any)
                return any;
        for (struct record *r = h->frontier; r; r = r->parent)
                if (r->value == value)
                        return r;
        return any;
}

void history_wrote(struct sim *s, uint64_t ino, uint64_t value) {
        struct record *r = value_record(s->history, value);

        if (r && r->early)
                return;
        if (!r)
                return; /* gathered with a later write of the same node */
        if (history_ancestor(s->history->frontier, r->seq) != r)
                sim_violation(s, VERDICT_SAFETY, "close", "a write returned before its operation was acknowledged, at %" G_GUINT64_FORMAT,
                              r->seq);
        PRE(r->ino == ino);
        history_shown(s, r);
}

void history_shown(struct sim *s, const struct record *r) {
        uint64_t *seq = g_hash_table_lookup(s->history->acked, &r->ino);

        if (seq) {
                *seq = MAX_OF(*seq, r->seq);
                return;
        }
        seq = g_new(uint64_t, 1);
        *seq = r->seq;
        g_hash_table_insert(s->history->acked, g_memdup2(&r->ino, 8), seq);
}

void history_read(struct node *x, uint64_t ino, uint64_t value, bool synced, uint64_t must_see, uint64_t last_value) {
        struct sim *s = x->sim;
        struct record *r = value_record(s->history, value), *last = value_record(s->history, last_value);
        uint64_t seen = r ? r->seq : 0;

        if (value && !r)
                return; /* gathered here, not an operation yet */
        if (r && r->ino != ino)
                sim_violation(s, VERDICT_SAFETY, "reads", "node %u reads a value of another file", x->i + 1);
        if (!synced) {
                if (seen < must_see)
                        sim_probe(s, PROBE_STALE_ALLOWED);
                return;
        }
        if (seen < must_see)
                sim_violation(s, VERDICT_SAFETY, "reads",
                              "node %u, a member of S, reads the state of %" G_GUINT64_FORMAT " of inode %" G_GUINT64_FORMAT
                              ", but a write at %" G_GUINT64_FORMAT " had returned before the read began",
                              x->i + 1, seen, ino, must_see);
        if (last && seen < last->seq && history_ancestor(s->history->frontier, last->seq) == last) /* what a fault took away may be gone */
                sim_violation(s, VERDICT_SAFETY, "reads", "node %u goes back from %" G_GUINT64_FORMAT " to %" G_GUINT64_FORMAT, x->i + 1,
                              last->seq, seen);
}

/* Inside a lock that nobody took away: what the last holder wrote, which is stable, unless there is a writer who does not know that he lost
 * it. */
void history_locked_read(struct node *x, uint64_t ino, uint64_t value, uint64_t must_see, bool disputed) {
        struct sim *s = x->sim;
        struct record *r = value_record(s->history, value);
        uint64_t seen = r ? r->seq : 0;

        for (const struct record *w = x->record; s->config.local && !disputed && w && w->seq > must_see; w = w->parent)
                if (w->early && w->ino == ino)
                        must_see = w->seq;
        if (value && !r)
                sim_violation(s, VERDICT_SAFETY, "locked-reads", "node %u reads inside its lock what was not written inside one", x->i + 1);
        else if (seen < must_see)
                sim_violation(s, VERDICT_SAFETY, "locked-reads",
                              "node %u reads the state of %" G_GUINT64_FORMAT " of inode %" G_GUINT64_FORMAT
                              " inside its lock, but a write at %" G_GUINT64_FORMAT " had returned before it got it",
                              x->i + 1, seen, ino, must_see);
        else if (r && !r->early && !disputed && history_ancestor(s->history->frontier, seen) != r)
                sim_violation(s, VERDICT_SAFETY, "locked-reads",
                              "node %u reads inside its lock what is not acknowledged, at %" G_GUINT64_FORMAT, x->i + 1, seen);
}
