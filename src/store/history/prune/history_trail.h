/* history_trail.h (private to store): what the versions of a forgotten file under its other names
 * hold besides contents. The caller holds home_lock. */
#pragma once

#include "history_prune.h"

/* Whether the version is of a forgotten file, and not from after it has lost the forgotten name. */
typedef bool (*trail_test)(void *ctx, const struct history_row *row);

/* Removes the user's and the trusted xattrs from those versions. Appends a request for each of the
 * nearest names that these files had before, as struct forget_request, unless `earlier` is NULL.
 * The node that runs the command asks for those too, but its history may begin after a rename. */
errint_t trail_forget(struct pruning *p, const char *request, trail_test is_forgotten, void *ctx,
                      GArray *earlier);
