/* differences.h: how the files of this node differ from what the tree gave it. Reports, metrics and
 * all commands get their answer here; cli/service/findings.h adds what only the cluster knows.
 *
 * A file below STATE/saved/TIME is a replaced local change, unless TIME has a suffix, which says
 * that the user has asked for the replacement. Once the node has had that content again, an empty
 * file in STATE/regained says so, or the next change would revive the difference. Main thread only.
 */
#pragma once

#include "rollout/report.h"
#include "rollout/target.h"

struct difference {
        enum difference_kind kind;
        char *path, *detail; /* the local path; how its access differs, its saved copy, or "" */
        /* What would replace it: a change to the path of the tree with this g_str_hash, or with 0
         * any change, unless that brings the content with this difference_mark. */
        uint32_t source, content;
};
#define FOR_DIFFERENCES(x, list)                                                                   \
        for (const struct difference *x = (const void *)(list)->data,                              \
                                     *x##_end = x ? x + (list)->len : NULL;                        \
             x != x##_end; x++)

/* `changes` includes the new files. A new directory counts only if it is empty. Only the runner may
 * give `remembers`, because in a turn a file is saved before it is replaced. */
GArray *differences_find(const struct definition *d, const struct target_changes *changes,
                         bool remembers);
/* Reads the targets, and sums their differences up in *f. */
GArray *differences_survey(const struct definition *d, bool remembers, struct findings *f);
GArray *differences_named(const struct findings *f); /* those that fitted */

uint32_t difference_mark(struct target_digest digest);
char *owner_text(uint32_t uid, uint32_t gid); /* "root:bind"; g_free it */
