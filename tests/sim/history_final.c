/* history_final.c: when everything has come to rest: convergence, and the whole history against the references. */
#include "history_private.h"

#include "client.h"
#include "holds.h"
#include "paths.h"
#include "reflocks.h"
#include "reftree.h"
#include "takeovers.h"

static void check_reference(struct sim *s, const struct node *x) {
        struct reftree *ref = paths_empty_tree(s);
        struct reflocks *locks = reflocks_new();
        GPtrArray *chain = g_ptr_array_new();
        GHashTable *applied = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        char what[256];

        for (struct record *r = x->record; r; r = r->parent)
                if (!r->is_leap)
                        g_ptr_array_add(chain, r);
        for (guint k = chain->len; k-- > 0 && s->verdict == VERDICT_OK;) {
                const struct record *r = chain->pdata[k];
                cleanup_free void *scratch = NULL;
                struct op op;
                struct op_result result = {0};
                char *key = history_request_key(&r->origin);

                if (g_hash_table_contains(applied, key)) {
                        if (r->changed)
                                sim_violation(s, VERDICT_SAFETY, "once", "request %s is applied twice, again at %" G_GUINT64_FORMAT, key,
                                              r->seq);
                        g_free(key);
                        continue;
                }
                g_hash_table_add(applied, key);
                if ((r->changed || (op_is_lock(r->kind) && r->result.error == 0)) && g_hash_table_contains(s->history->refused, key))
                        sim_violation(s, VERDICT_SAFETY, "refused",
                                      "request %s was answered that it did not happen, and is in the history at %" G_GUINT64_FORMAT, key,
                                      r->seq);
                if (op_decode(r->head, r->head_len, r->payload, r->payload_len, &op, &scratch) < 0) {
                        sim_violation(s, VERDICT_SAFETY, "reference", "an applied operation does not decode");
                        break;
                }
                if (!reftree_level_allows(ref, &op))
                        result.error = -EOPNOTSUPP;
                else if (op_is_lock(op.kind))
                        reflocks_apply(locks, &op, r->epoch, r->seq, &result);
                else
                        reftree_apply(ref, &op, &result);
                if (result.error != r->result.error || result.ino != r->result.ino || result.offset != r->result.offset)
                        sim_violation(s, VERDICT_SAFETY, "reference",
                                      "%s at %" G_GUINT64_FORMAT " was answered %d, the reference tree says %d", op_kind_text(op.kind),
                                      r->seq, r->result.error, result.error);
        }
        takeovers_final(s, applied);
        if (s->verdict == VERDICT_OK && !reftree_equal(ref, x->state->tree, what, sizeof what))
                sim_violation(s, VERDICT_SAFETY, "reference", "the tree is not what its history makes: %s", what);
        if (s->verdict == VERDICT_OK && !reflocks_equal(locks, x->state->locks, what, sizeof what))
                sim_violation(s, VERDICT_SAFETY, "reference", "the locks are not what their history makes: %s", what);
        g_hash_table_destroy(applied);
        g_ptr_array_free(chain, TRUE);
        reftree_free(ref);
        reflocks_free(locks);
}

static void check_store(struct sim *s, struct node *x) {
        struct hash128 before = state_digest(x->state);
        struct position pos = x->state->pos;

        node_daemon_kill(x);
        node_daemon_start(x);
        if (s->verdict == VERDICT_OK && (!hash128_equal(before, state_digest(x->state)) || position_cmp(pos, x->state->pos) != 0))
                sim_violation(s, VERDICT_SAFETY, "restart", "node %u has another state after a restart at rest", x->i + 1);
}

void history_final(struct sim *s) {
        const struct node *first = &s->nodes[0];
        char what[256];

        for (unsigned i = 0; i < s->n; i++) {
                const struct node *x = &s->nodes[i];

                if (!x->up || !node_synced(x)) {
                        sim_violation(s, VERDICT_LIVENESS, "convergence",
                                      "node %u is not a member of the synced set 80 s after the last fault", i + 1);
                        return;
                }
                if (!hash128_equal(state_digest(x->state), state_digest(first->state)))
                        sim_violation(s, VERDICT_LIVENESS, "convergence",
                                      "node %u is at %" G_GUINT64_FORMAT ", node 1 at %" G_GUINT64_FORMAT, i + 1, x->state->pos.seq,
                                      first->state->pos.seq);
                if (g_hash_table_size(x->requests) > 0)
                        sim_violation(s, VERDICT_LIVENESS, "requests", "node %u still owes %u answers", i + 1,
                                      g_hash_table_size(x->requests));
                if (!hash128_equal(tree_digest(x->state->tree), tree_digest_recompute(x->state->tree)))
                        sim_violation(s, VERDICT_SAFETY, "rolling", "node %u: the rolling digest differs from the recomputed one", i + 1);
                if (tree_check(x->state->tree, what, sizeof what) < 0)
                        sim_violation(s, VERDICT_SAFETY, "tree", "node %u: %s", i + 1, what);
        }
        if (s->history->frontier && history_ancestor(first->record, s->history->frontier->seq) != s->history->frontier)
                sim_violation(s, VERDICT_SAFETY, "acknowledged", "the final history lacks the acknowledged %" G_GUINT64_FORMAT,
                              s->history->frontier->seq);
        if (s->history->shared && history_ancestor(first->record, s->history->shared->seq) != s->history->shared)
                sim_violation(s, VERDICT_SAFETY, "shared", "the final history lacks %" G_GUINT64_FORMAT ", which a majority of daemons acknowledged",
                              s->history->shared->seq);
        if (s->verdict == VERDICT_OK)
                check_reference(s, first);
        if (s->verdict == VERDICT_OK)
                holds_final(s);
        if (s->verdict == VERDICT_OK)
                temp_clients_final(s);
        for (unsigned i = 0; i < s->n && s->verdict == VERDICT_OK; i++)
                check_store(s, &s->nodes[i]);
}
