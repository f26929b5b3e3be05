/* policy.h: how the commands that change the tree differ from each other. Whatever the table in
 * policy.c does not say about a command is the same for all, so a new check covers every command
 * until somebody exempts it there. Pure, any thread. */
#pragma once

#include "base/base.h"

enum plan_command {
        PLAN_PUT, /* and edit */
        PLAN_APPLY,
        PLAN_APPLY_EXACT, /* with --delete and --times */
        PLAN_LOAD,
        PLAN_RESTORE,
        PLAN_RESTORE_EXACT,
        PLAN_REVERT,    /* and undo */
        PLAN_ROLLBACK,  /* by the runner of a service */
        PLAN_CONFLICT,  /* records that the user has named */
        PLAN_CONFLICTS, /* all of them */
        PLAN_PUBLISH,
        PLAN_ADOPT,
        PLAN_RULE,       /* what --fix corrects */
        PLAN_REPOSITORY, /* the files that a new repository will get */
};

enum plan_check {
        CHECK_LOCKS = 1 << 0,        /* lock directories are neither made nor removed */
        CHECK_RING_REPLACE = 1 << 1, /* the corosync.conf in force keeps its content */
        CHECK_RING_DELETE = 1 << 2,  /* and is not deleted */
        CHECK_READ_ONLY = 1 << 3,    /* no path is on a read-only mount */
        CHECK_EXPOSURE = 1 << 4,
        CHECK_SERVICES = 1 << 5, /* the services that use the paths pass their own checks */
        CHECK_ID = 1 << 6,       /* the profile's cluster-id is left out */
};

enum plan_inheritance {
        INHERITS_NOTHING,
        INHERITS_AS_OPEN,  /* a default ACL also limits the mode of a new path */
        INHERITS_AS_CHMOD, /* the mode stays, and becomes the mask, as with tar -p */
};

struct plan_policy {
        unsigned skips; /* enum plan_check */
        /* An existing path keeps its rights (deployment.h). */
        bool deploys;
        bool takes_rights; /* the command has the options of DEPLOYMENT_OPTIONS */
        enum plan_inheritance inheritance;
        /* It writes through the kernel, with no more than the caller's rights. */
        bool extracts;
        /* The user asks for the rights that the origin has, so these are no exposure. */
        bool origin_entitles;
        /* Others write the paths. The source brings their results, with the rules applied. */
        bool is_foreseen;
        bool is_unattended; /* nobody can consent, and the command has no --expose */
        const char *origin; /* completes "it was more private"; may be NULL */
        const char *remedy; /* a safe way around an exposure */
};

const struct plan_policy *plan_policy_of(enum plan_command command);
