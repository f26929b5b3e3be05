/* review_private.h: the state that review.c, which works out the results, shares with
 * review_checks.c. */
#pragma once

#include "deployment.h"
#include "review.h"
#include "unfinished.h"

struct review {
        const struct cli *cli;
        int top;
        struct review_options options;
        const struct plan_policy *policy;
        char *directory;   /* the path of `top` */
        char *top_in_tree; /* NULL: it is in no tree */
        /* Directory below such a top -> its path in the tree, or NULL. */
        GHashTable *entrances;
        struct rule_shaper *rules;
        struct present *present;
        struct exposure *exposure;
        struct unfinished *unfinished;
        struct deployment deployment;
        GStringChunk *arena;    /* the xattrs of the latest result */
        GStringChunk *bytes;    /* what the tables below point to */
        GHashTable *bequests;   /* directory -> struct txn_node with what its entries inherit */
        GHashTable *local_keys; /* set of the local directories that were added as origins */
        GPtrArray *announced;   /* the paths that change, but have no entry yet */
        struct blob *ring_conf; /* the content in force, or NULL */
        size_t ruled;           /* for review_count_ruled */
        bool ring_conf_is_read, told_of_locks, told_of_id;
        bool has_news; /* something was added since the last check */
        bool has_warned, has_passed;
};

/* review_rules.c */
struct cli_problem review_find_rules(struct review *r);
/* NULL: it is outside; else g_free it. An extraction may lead from another filesystem into the
 * tree. r->rules is replaced when the first such path is found. */
char *review_path_in_tree(struct review *r, const char *path);

static inline bool review_runs(const struct review *r, enum plan_check check) {
        return !(r->policy->skips & check);
}
