/* revert_state.c: see revert_state.h. */
#include "revert_state.h"

void revert_done(struct revert *r) {
        restoration_done(&r->restoration);
        g_clear_pointer(&r->restoration.changes, g_tree_unref);
        g_clear_pointer(&r->above, g_hash_table_unref);
        plan_free(r->plan);
        g_free(r->incomplete);
}

guint revert_count_moves(const struct revert *r) {
        return r->restoration.moves.steps ? r->restoration.moves.steps->len : 0;
}

const struct move *revert_move_at(const struct revert *r, guint i) {
        return &g_array_index(r->restoration.moves.steps, struct move, i);
}

bool revert_has_several_steps(const struct revert *r) {
        return revert_count_moves(r) + (r->restoration.paths->len > 0) > 1;
}
