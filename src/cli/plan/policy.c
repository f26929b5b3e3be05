/* policy.c: see policy.h. Each exemption has its reason here. */
#include "policy.h"

/* The user has named that very path. So one can put a file into a lock that one holds, and prepare
 * the next corosync.conf. A change of cluster-id is refused by the daemon. */
constexpr unsigned NAMED = CHECK_LOCKS | CHECK_RING_REPLACE | CHECK_RING_DELETE | CHECK_ID;
/* A deployment may bring the next corosync.conf, which `cluster conf apply` then installs. */
constexpr unsigned NEXT_RING = CHECK_RING_REPLACE;
/* Bringing an earlier state back must work while a service is broken. The runners check it. */
constexpr unsigned RESTORES = CHECK_SERVICES;
/* Every node tries the result out before the plan is submitted (adopt_trial.h). */
constexpr unsigned TRIED_OUT = CHECK_SERVICES;
/* Others write these paths, and the review only foresees who could read them. */
constexpr unsigned FORESEEN = ~(unsigned)CHECK_EXPOSURE;

constexpr char APPLY_REMEDY[] = "correct the modes in the source or with --chmod, name the owner "
                                "with --owner, or leave paths out with --exclude";
constexpr char CONFLICT_REMEDY[] = "`coterie conflicts show --content` prints a saved file";
constexpr char LOCAL_REMEDY[] = "run `chmod go=` on the local files or on their directory in the "
                                "tree, and see that the service can still read them";

static const struct plan_policy policies[] = {
        [PLAN_PUT] = {.skips = NAMED,
                      .origin_entitles = true,
                      .origin = "with that --mode",
                      .remedy = "a path rule overrides --mode or the owner; name the rule's owner "
                                "with --owner, or choose another path"},
        [PLAN_APPLY] = {.skips = NEXT_RING,
                        .deploys = true,
                        .takes_rights = true,
                        .inheritance = INHERITS_AS_OPEN,
                        .origin = "in the source",
                        .remedy = APPLY_REMEDY},
        [PLAN_APPLY_EXACT] = {.skips = NEXT_RING,
                              .takes_rights = true,
                              .origin = "in the source",
                              .remedy = APPLY_REMEDY},
        [PLAN_LOAD] = {.skips = RESTORES,
                       .deploys = true,
                       .takes_rights = true,
                       .inheritance = INHERITS_AS_CHMOD,
                       .extracts = true,
                       .origin = "in the archive",
                       .remedy = "load the archive --into an empty, private directory instead"},
        [PLAN_RESTORE] = {.skips = RESTORES,
                          .extracts = true,
                          .origin = "in the backup",
                          .remedy = "restore --to a private directory outside the tree instead, as "
                                    "from `mktemp -d`"},
        [PLAN_RESTORE_EXACT] = {.skips = RESTORES,
                                .origin = "in the backup",
                                .remedy = "leave those paths out with --exclude, or restore --to a "
                                          "new directory outside the tree"},
        [PLAN_REVERT] = {.skips = RESTORES,
                         .origin_entitles = true,
                         .origin = "then",
                         .remedy = "make the files or their directory private first; `coterie "
                                   "show` prints an old version"},
        [PLAN_ROLLBACK] = {.skips = RESTORES,
                           .origin_entitles = true,
                           .is_unattended = true,
                           .origin = "then",
                           .remedy = "`coterie revert` names them"},
        [PLAN_CONFLICT] = {.skips = RESTORES | NAMED,
                           .origin = "on the discarded side",
                           .remedy = CONFLICT_REMEDY},
        [PLAN_CONFLICTS] = {.skips = RESTORES,
                            .origin = "on the discarded side",
                            .remedy = CONFLICT_REMEDY},
        [PLAN_PUBLISH] = {.skips = NEXT_RING,
                          .origin_entitles = true,
                          .origin = "on this node",
                          .remedy = LOCAL_REMEDY},
        [PLAN_ADOPT] = {.skips = TRIED_OUT, .origin = "on this node", .remedy = LOCAL_REMEDY},
        [PLAN_RULE] =
                {.skips = FORESEEN,
                 .is_foreseen = true,
                 .remedy = "move the private files out first, or choose a narrower pattern; for "
                           "a whole directory, --take-back removes the symlinks that lead outside"},
        [PLAN_REPOSITORY] = {.skips = FORESEEN,
                             .is_foreseen = true,
                             .remedy = "the filesystem does not let the directory be made "
                                       "private; mount it with private modes, or below a private "
                                       "directory"},
};

const struct plan_policy *plan_policy_of(enum plan_command command) {
        PRE(command < _Countof(policies));
        return &policies[command];
}
