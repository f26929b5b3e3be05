/* fork.h (private to repl): where two histories part, and which inodes each has changed since.
 *
 * Nobody keeps the tree as it was at the fork. Instead, the lineage tells between which times each
 * writer made the changes that the other side lacks, and an inode's ctime is the time of its last
 * change. Both come from the writer's clock, so wrong clocks can add an inode but never hide one.
 *
 * Where a lineage is missing, the cluster log and the recorded results serve as evidence, and the
 * result is an estimate. A fork borrows both states. Pure. */
#pragma once

#include "core/discarded.h"
#include "core/state.h"

#define FIRST_COOKIE 2u /* of tree_readdir, behind "." and ".." */

/* Changes of one writer that the other side lacks. */
struct fork_span {
        uint64_t from_ns, to_ns;
        uint64_t unstamped; /* as in struct lineage_mark */
        struct position pos;
        uint32_t node;
        bool overlay; /* see fork_add_overlays; pos is its beginning */
        bool single;  /* one known operation, described below */
        enum op_kind operation;
        struct op_caller caller;
};

struct fork_side {
        const struct state *state;
        struct fork_span *spans; /* oldest first */
        size_t n_spans;
        uint64_t first_ino;  /* of the first mark that the other side lacks */
        bool estimated;      /* the spans may be incomplete */
        bool omits_unmarked; /* no span covers the changes that are older than the marks */
};

struct fork {
        struct fork_side ours, theirs;
        uint64_t shared_seq; /* the histories are the same at least up to here */
        uint64_t shared_ino; /* lower inode numbers mean the same file on both sides */
        uint64_t unsure_ino; /* lower ones may, if the fork lies within an epoch; else 0 */
        bool diverged;       /* their history provably does not continue ours */
};

/* incomplete: ours was read from a damaged database, so a gap in its cluster log proves nothing. */
void fork_find(const struct state *ours, const struct state *theirs, bool incomplete,
               struct fork *ret);
void fork_done(struct fork *f);

/* Whether their history has a change of ours. */
enum lineage_answer fork_lookup(const struct fork *f, const struct change_id *id);
void fork_add_span(struct fork_side *side, const struct fork_span *span);
/* When a ring breaks, the other side may lack a change of `node`, and yet have a later change by
 * somebody else, whose ctime hides it. This adds those later changes, which prove nothing.
 * stable: a change that was acknowledged on our side. */
void fork_add_overlays(struct fork *f, uint32_t node, struct change_id stable);
/* The span in which this side last changed the inode, or NULL. */
const struct fork_span *fork_changed(const struct fork_side *side, const struct attr *attr);
/* Whether both lineages reach back to the fork. Only then do spans and touches prove anything. */
bool fork_is_exact(const struct fork *f);
/* Whether this time is that of a change of ours, and cannot be that of a shared one. */
bool fork_stamped(const struct fork *f, struct timestamp time);
/* Whether they are known to have changed this inode or name since the fork. */
bool fork_they_touched(const struct fork *f, uint64_t key);
/* Whether they surely have neither given this name to the inode nor taken it away. */
bool fork_they_left_name(const struct fork *f, uint64_t key, const struct attr *attr);
/* Whether we touched this name or inode since the fork (core/touches.h). */
bool fork_touched(const struct fork *f, uint64_t key);
/* Whether both sides touched this name or inode. If one has forgotten some of its touches, those of
 * the other are enough. */
bool fork_both_may_have_touched(const struct fork *f, uint64_t key);
/* Whether fork_touched knows all that we did to this inode and its names. */
bool fork_tracks(const struct fork *f, const struct attr *attr);
/* Whether an inode of theirs may be older than the fork. Unlike shared_ino, this needs no shared
 * mark, but it includes numbers that we reserved between the fork and our first change. */
bool fork_may_share(const struct fork *f, uint64_t ino);
/* The lowest of our inode numbers that may mean another file on their side. */
uint64_t fork_first_reused_ino(const struct fork *f);

/* losses.c. What our side changed since the fork and their side does not have. If our changes are
 * only estimated, every other path that we may have changed or removed is listed as a precaution.
 * An item is CERTAINTY_KNOWN only if something proves that we changed its path.
 * The caller owns the list, which may be empty. */
struct discarded *losses_find(const struct fork *f);
