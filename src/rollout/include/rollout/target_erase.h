/* target_erase.h: removes this node's copies of what `coterie history forget` has removed.
 *
 * These are the stored contents that are no longer installed, and the saved files of the forgotten
 * paths. What is installed stays, since a failed turn goes back to it; the next turn that succeeds
 * removes what it has replaced. Problems are as in target.h. Main thread only. */
#pragma once

#include "rollout/target.h"

struct target_forgetting {
        /* The time up to which the saved files of a path of the tree go; 0: it is not forgotten. */
        int64_t (*until_us)(void *ctx, const char *source);
        void *ctx;
        const char *mountpoint;
};

GPtrArray *target_services_with_records(void);
/* *ret_outdated: a forgotten path is installed with a content that the tree does not have there,
 * or an open turn may go back to one. */
char *target_erase(const char *service, const struct target_forgetting *f, bool *ret_outdated);
