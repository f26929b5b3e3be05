/* definition_digest.h: digests by which nodes compare their definitions without publishing them.
 * Pure, any thread. */
#pragma once

#include "rollout/paths.h"

struct definition_digests {
        char targets[STATE_TEXT];  /* where and how the files are installed; "" without targets */
        char commands[STATE_TEXT]; /* that, and the commands */
};
/* Runners of different versions compare these, so they must not change. */
struct definition_digests definition_digests_of(const struct definition *d);
/* Whether a node that reports these `targets` installs the files where `d` does, in any mode. */
bool definition_has_targets(const struct definition *d, const char *targets);

/* Covers all that the file means. Comments, layout and the node's mount point do not count. */
struct definition_id {
        char keys[STATE_TEXT]; /* all but `exclude`; "" in the report of an invalid definition */
        char exclusions[STATE_TEXT];
};
struct definition_id definition_id_of(const struct definition *d, const char *mountpoint);
bool definition_ids_differ(struct definition_id a, struct definition_id b);

/* What has become of a definition's file since a runner has read it. Reports carry the numbers. */
enum definition_edit {
        DEFINITION_UNEDITED,
        DEFINITION_CHANGED,
        DEFINITION_BROKEN, /* it could be used then, and cannot now */
        DEFINITION_REMOVED,
};
/* `then` is the runner's, as in its report. `now` is NULL if the file is gone. */
enum definition_edit definition_edit_of(struct definition_id then, const struct definition *now,
                                        const char *mountpoint);
