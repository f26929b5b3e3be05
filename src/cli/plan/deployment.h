/* deployment.h: which rights a path gets from `apply` and `load`.
 *
 * The modes and owners of a checkout are those of whoever made it. So a path that exists keeps its
 * own, apart from the execute bits and what the user names with --owner or takes away with --chmod
 * or --restrict. Only --expose copies wider rights. A source that is more private may be meant so,
 * or come from a strict umask, and the user has to say which: --restrict, or --keep-rights.
 *
 * Private to plan. States with new xattrs point into the arena. Main thread only. */
#pragma once

#include "cli.h"
#include "exposure/exposure.h"

struct deployment {
        /* The options. */
        unsigned named; /* TXN_SET_UID, TXN_SET_GID */
        uint32_t uid, gid;
        char *chmod; /* may be NULL */
        bool exposes, restricts, keeps;

        struct exposure *exposure;
        GStringChunk *arena;

        /* What the decisions so far have met. */
        GPtrArray *losses; /* lines for the first paths whose source is more private */
        size_t n_losses;
        char *loss_by_link; /* the line for the first such hard link; else NULL */
        char *first_kept;   /* of the following */
        size_t n_kept;      /* paths that --expose would give other rights */
        size_t n_copied;    /* paths that get the source's rights without it */
};

struct cli_problem deployment_take_options(struct deployment *d, const struct cli *cli);
void deployment_done(struct deployment *d);

/* Applies --owner and --chmod to a state of the source. */
void deployment_adjust(const struct deployment *d, struct txn_node *source);
/* Whether the user has asked for that permission, and not only the source has it. */
bool deployment_lets_group_write(const struct deployment *d, const struct txn_node *source);
/* The source's state with the rights of `now`, as far as it keeps them. */
struct txn_node deployment_keep(const struct deployment *d, const struct txn_node *source,
                                const struct txn_node *now);

enum deployment_verdict {
        DEPLOYMENT_KEEPS,
        DEPLOYMENT_OVERRIDES, /* it keeps them, whoever could read the path in the source */
        DEPLOYMENT_COPIES,
        DEPLOYMENT_RESTRICTS, /* it copies them, and nothing of the tree's may stay */
};
/* For a path that exists with the source's type. The path rules have shaped all three states.
 * With `holds_acls`, a directory that has a default ACL keeps its rights even with --expose. */
enum deployment_verdict deployment_decide(struct deployment *d, const char *path,
                                          const struct txn_node *now, const struct txn_node *kept,
                                          const struct txn_node *source, bool holds_acls);
/* For a path that exists, and becomes a hard link. It cannot keep rights of its own. */
void deployment_link(struct deployment *d, const char *path, const struct txn_node *now,
                     const struct txn_node *result);
