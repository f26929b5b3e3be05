/* holds.c: see holds.h. */
#include "holds.h"

#include "history.h"

#define MARGIN(ms) ((ms)*7 / 10) /* clocks differ by a tenth and a fiftieth; what is said takes time */

struct locked_write {
        uint64_t value;
        const struct hold *hold;
};
struct holds {
        GPtrArray *all;       /* struct hold, for the rest of the run */
        GPtrArray *writers;   /* those among them that are exclusive flocks, while their daemon lives */
        GHashTable *tokens;   /* lease -> the highest token that was granted */
        uint32_t away;        /* nodes that the newest epoch began without: what they are told comes from before */
        GHashTable *writes;   /* struct locked_write, by value */
        GHashTable *disputed; /* ino: somebody writes on who lost the lock without knowing it, or whose write has an unknown outcome */
};

struct holds *holds_new(void) {
        struct holds *h = NEW(struct holds);

        h->all = g_ptr_array_new_with_free_func(free);
        h->writers = g_ptr_array_new();
        h->tokens = g_hash_table_new_full(g_direct_hash, g_direct_equal, NULL, g_free);
        h->writes = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        h->disputed = g_hash_table_new_full(g_int64_hash, g_int64_equal, g_free, NULL);
        return h;
}
void holds_free(struct holds *h) {
        if (!h)
                return;
        g_ptr_array_free(h->writers, TRUE);
        g_ptr_array_free(h->all, TRUE);
        g_hash_table_destroy(h->tokens);
        g_hash_table_destroy(h->writes);
        g_hash_table_destroy(h->disputed);
        free(h);
}

bool holds_valid(const struct sim *s, const struct hold *h) {
        (void)s;
        return h->valid && (h->ttl_ms == 0 || node_now_ms(h->x) < h->until_ms);
}

void holds_kept(struct hold *h, uint64_t asked_ms) {
        if (h->ttl_ms)
                h->until_ms = asked_ms + MARGIN(h->ttl_ms);
}

static bool against(const struct hold *a, const struct hold *b) {
        if (a->kind != b->kind || (a->x == b->x && a->client == b->client) || !(a->write || b->write))
                return false;
        if (a->kind == HOLD_LEASE)
                return a->name == b->name;
        return a->ino == b->ino && (a->kind == HOLD_FLOCK || (a->start <= b->end && b->start <= a->end));
}

static void check_token(struct sim *s, const struct hold *h) {
        uint64_t *last = g_hash_table_lookup(s->holds->tokens, GUINT_TO_POINTER(h->name));

        if (last && h->token <= *last)
                sim_violation(s, VERDICT_SAFETY, "locks",
                              "lease %u is granted to node %u with token %" G_GUINT64_FORMAT ", but there was %" G_GUINT64_FORMAT " before",
                              h->name, h->x->i + 1, h->token, *last);
        g_hash_table_replace(s->holds->tokens, GUINT_TO_POINTER(h->name), g_memdup2(&h->token, sizeof h->token));
}

struct hold *holds_granted(struct sim *s, const struct hold *want) {
        static const enum probe probes[] = {PROBE_FLOCK, PROBE_RANGE, PROBE_LEASE};
        struct hold *h = NEW(struct hold);

        *h = *want;
        h->valid = h->ttl_ms || !(s->holds->away & (1u << h->x->i));
        h->must_see = history_must_see(s, h->ino);
        holds_kept(h, h->asked_ms);
        h->valid = h->valid && holds_valid(s, h); /* told too late: its time has passed */
        sim_probe(s, probes[h->kind]);
        for (guint k = 0; k < s->holds->all->len; k++) {
                struct hold *o = s->holds->all->pdata[k];

                if (o->valid && o->ttl_ms && against(h, o) && !holds_valid(s, o)) {
                        sim_probe(s, PROBE_LEASE_RAN_OUT);
                        o->valid = false;
                }
                if (h->valid && against(h, o) && holds_valid(s, o))
                        sim_violation(s, VERDICT_SAFETY, "locks",
                                      "node %u client %u is told that it holds %s %" G_GUINT64_FORMAT " (%" G_GUINT64_FORMAT
                                      " to %" G_GUINT64_FORMAT "), which node %u client %u holds",
                                      h->x->i + 1, h->client, h->kind == HOLD_LEASE ? "lease" : "a lock of inode",
                                      h->kind == HOLD_LEASE ? (uint64_t)h->name : h->ino, h->start, h->end, o->x->i + 1, o->client);
        }
        if (!h->valid && h->kind == HOLD_FLOCK && h->write)
                holds_wrote(s, h, -EIO);
        if (h->kind == HOLD_LEASE && h->valid)
                check_token(s, h);
        g_ptr_array_add(s->holds->all, h);
        if (h->kind == HOLD_FLOCK && h->write)
                g_ptr_array_add(s->holds->writers, h);
        return h;
}

void holds_given_up(struct hold *h) {
        h->valid = false;
}

void holds_node_died(struct node *x) {
        for (guint k = x->sim->holds->writers->len; k-- > 0;)
                if (((const struct hold *)x->sim->holds->writers->pdata[k])->x == x)
                        g_ptr_array_remove_index_fast(x->sim->holds->writers, k);
        for (guint k = 0; k < x->sim->holds->all->len; k++) {
                struct hold *h = x->sim->holds->all->pdata[k];

                if (h->x == x && h->ttl_ms == 0) /* a lease with a time to live is its holder's, whatever becomes of the daemon */
                        h->valid = false;
        }
}

void holds_epoch(struct node *x) {
        struct sim *s = x->sim;
        struct repl_status st;

        repl_status(x->repl, &st);
        s->holds->away = UINT32_MAX;
        for (size_t k = 0; k < st.n_members; k++)
                if (!st.members[k].expelled)
                        s->holds->away &= ~(1u << (st.members[k].node - 1));
        for (guint k = 0; k < s->holds->all->len; k++) {
                struct hold *h = s->holds->all->pdata[k];

                if (!h->valid || !(s->holds->away & (1u << h->x->i)) || h->ttl_ms)
                        continue;
                sim_probe(s, PROBE_LOCK_TAKEN_AWAY);
                if (h->kind == HOLD_FLOCK && h->write)
                        holds_wrote(s, h, -EIO);
                h->valid = false;
        }
}

/* --- what locks are there for */

static bool disputed(const struct sim *s, uint64_t ino) {
        return g_hash_table_contains(s->holds->disputed, &ino);
}

void holds_read(struct sim *s, struct hold *h, uint64_t value) {
        if (!holds_valid(s, h))
                return;
        sim_probe(s, PROBE_LOCKED_READ);
        history_locked_read(h->x, h->ino, value, h->must_see, disputed(s, h->ino));
}

void holds_writing(struct sim *s, const struct hold *h, uint64_t value) {
        struct locked_write w = {value, h};

        g_hash_table_add(s->holds->writes, g_memdup2(&w, sizeof w));
}

void holds_review(struct node *x, bool replaced) {
        GPtrArray *writers = x->sim->holds->writers;

        for (guint k = writers->len; k-- > 0;) {
                struct hold *h = writers->pdata[k];
                const struct lock_owner o = {x->i + 1, x->repl_config.incarnation, h->owner};

                if (h->x != x || locks_held(x->state->locks, h->ino, &o, true))
                        continue;
                h->released = true;
                h->overtaken = replaced || locks_oppose(x->state->locks, h->ino, &o, LOCK_WHOLE | LOCK_EXCLUSIVE, 0, UINT64_MAX);
                if (h->overtaken)
                        g_ptr_array_remove_index_fast(writers, k);
        }
}

void holds_applied(struct node *x, uint64_t value, const struct op_origin *origin) {
        const struct locked_write *w = g_hash_table_lookup(x->sim->holds->writes, &value);

        if (!w)
                return;
        if (!locks_held(x->state->locks, w->hold->ino, &(struct lock_owner){origin->node, origin->incarnation, w->hold->owner}, true))
                sim_violation(x->sim, VERDICT_SAFETY, "fenced", "a write of node %u is applied at %" G_GUINT64_FORMAT " without its lock",
                              origin->node, x->state->pos.seq);
        else if (w->hold->overtaken)
                sim_violation(x->sim, VERDICT_SAFETY, "fenced",
                              "a write of node %u is applied at %" G_GUINT64_FORMAT " under a lock that came back after somebody else had it",
                              origin->node, x->state->pos.seq);
        else if (w->hold->released)
                sim_probe(x->sim, PROBE_LOCK_CAME_BACK);
}

void holds_wrote(struct sim *s, const struct hold *h, int error) {
        if (error == 0 && holds_valid(s, h))
                return;
        g_hash_table_add(s->holds->disputed, g_memdup2(&h->ino, sizeof h->ino));
}

/* --- the end */

struct leftover {
        struct sim *s;
        unsigned node;
};
static bool left_over(void *ctx, uint32_t node, uint64_t incarnation) {
        const struct leftover *o = ctx;
        const struct node *x = &o->s->nodes[node - 1];

        sim_violation(o->s, VERDICT_LIVENESS, "locks", "at rest node %u knows a lock or a wait of node %u, %s", o->node + 1, node,
                      x->repl_config.incarnation == incarnation ? "which gave all up" : "of an earlier life");
        return false;
}

void holds_final(struct sim *s) {
        for (unsigned i = 0; i < s->n; i++) {
                struct leftover o = {s, i};

                locks_each_member(s->nodes[i].state->locks, left_over, &o);
        }
}
