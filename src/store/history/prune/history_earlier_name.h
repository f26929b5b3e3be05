/* history_earlier_name.h (private to store): which versions a request to forget an earlier name
 * covers (core/history_settings.h).
 *
 * Those are the versions of the file that was renamed, and of the files that it had replaced. Files
 * that had the name afterwards keep their contents, and so do those that had left it for another
 * one before, or were deleted. A node that has missed the rename has the file in the version that
 * ends its gap.
 *
 * The caller holds home_lock. */
#pragma once

#include "history_prune.h"

/* Appends their ids, and sorts `ids`. */
errint_t earlier_name_versions(struct pruning *p, const char *request, GArray *ids);
