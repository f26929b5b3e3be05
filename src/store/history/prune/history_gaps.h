/* history_gaps.h (private to store): removes versions from the middle of a path's history.
 *
 * The last step of such a gap becomes a placeholder, as for a damaged version, so every release
 * refuses the positions in the gap. The step before the gap may need a content from within it, as
 * after an append. It becomes a borrower, and history_contents.h then holds what it needs.
 *
 * The caller holds home_lock. */
#pragma once

#include "history_prune.h"
#include "history_thin.h"

struct history_version gaps_placeholder(const struct history_version *v);
static inline bool gaps_is_placeholder(const struct history_version *v) {
        return v->what == VERSION_LOST && v->was.size > 0; /* that for damage has no size */
}

/* After a checkpoint's choice: it is stored with its state. */
static inline bool pending_is_kept(const struct pending *v) {
        return v->ref.id != 0 && v->fate == THIN_KEPT;
}

/* Sets `fate` in the versions of one path that wait for a checkpoint. */
void gaps_choose_pending(struct pending *const *versions, size_t n, uint64_t versions_max);
/* Thins p->entry, which the caller then writes. Its rows must be flushed, except for the newest.
 * `bytes` has what each of them would free; NULL unless the goal is in bytes. */
errint_t gaps_thin(struct pruning *p, struct thin_goal goal, const uint64_t *bytes);
/* Likewise, for a caller that has chosen the fates. `was_gap`: the step ends a gap already. */
errint_t gaps_make(struct pruning *p, const struct thin_step *steps, const bool *was_gap);
