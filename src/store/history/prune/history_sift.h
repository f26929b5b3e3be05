/* history_sift.h (private to store): tells temporary names from all others among the oldest small
 * versions.
 *
 * A name is temporary if it ceased to exist within an hour of its creation, whatever happened in
 * between. Its versions go, and all others are promoted. This is decided as late as possible, when
 * the versions are about to be pruned, so it depends neither on checkpoints nor on their writer.
 *
 * A temporary name takes nothing else with it. If its path has older versions that stay, it leaves
 * a gap (history_gaps.h). A content that another name needs, as that of an editor's backup, is held
 * (history_contents.h).
 *
 * The caller holds home_lock, and has begun a transaction. */
#pragma once

#include "history_prune.h"

/* Takes about so many bytes out of a queue of small versions, which holds at least that many.
 * Taking a part of a segment (history_segments.h) dirties all its pages, so it goes on to the end
 * of one, up to bytes_max. */
errint_t sift_oldest(struct pruning *p, struct history_queue *q, uint64_t bytes,
                     uint64_t bytes_max);
