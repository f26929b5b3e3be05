/* target_plan.h: decides what an installation does, from three listings (target_files.h).
 *
 *   installed  what the tree held when this node last installed it
 *   wanted     what the tree holds now
 *   local      what this node has at the paths of the other two; also the entries of each local
 *              directory that is not wanted as one, and all below it if target_plan_clears says so
 *
 * The preview, the installation, going back, and the commands that show local changes all use
 * this. docs/reference/targets.md gives the rules. Pure, any thread. */
#pragma once

#include "rollout/target_files.h"

struct target_step {
        const char *path;
        const struct target_file *before; /* in `local`; NULL if the path is missing */
        const struct target_file *after;  /* in `wanted`; NULL removes the path */
        bool saves;    /* `before` is a file that is neither the installed nor the wanted one */
        bool conflict; /* the tree's change overrides a local change, which may be a removal */
        bool narrows;  /* the tree has restricted the file, so a local ACL is dropped */
};

struct target_plan {
        GTree *installed, *wanted, *local;
        /* In the order of their paths. Make the removals backward, and then the others forward. */
        struct target_step *steps;
        size_t n_steps;
        /* A directory with local files where a file is wanted. If set, make none of the steps. */
        const char *obstacle;
};
#define TARGET_PLAN(name) CLEANUP(target_plan_done) struct target_plan name = {0}
#define FOR_STEPS(s, plan)                                                                         \
        for (const struct target_step *s = (plan)->steps; s != (plan)->steps + (plan)->n_steps; s++)

/* The plan holds references to the listings, which must not change. */
struct target_plan target_plan_make(GTree *installed, GTree *wanted, GTree *local);
void target_plan_done(struct target_plan *plan);
/* Whether the plan needs the digest of the local file at their path. One may be NULL. */
bool target_plan_reads(const struct target_file *installed, const struct target_file *wanted);
/* Whether `wanted` replaces a local directory with all that is in it. Both may be NULL. */
bool target_plan_clears(const struct target_file *installed, const struct target_file *wanted);

/* What the steps replace, with a mode of 0 for a missing path, and the directories above. */
GTree *target_plan_found(const struct target_plan *plan);
/* The first two listings of the plan that takes the steps back, however many of them were made.
 * `found` and `wanted` are those of the first plan. */
void target_plan_reverse(GTree *found, GTree *wanted, GTree **ret_installed, GTree **ret_wanted);

enum target_change_kind { TARGET_CHANGED, TARGET_REMOVED, TARGET_NEW };
struct target_change {
        const char *path;
        enum target_change_kind kind;
        const struct target_file *installed, *local; /* NULL if new, and if removed */
        bool excluded; /* new, and meant to stay local; only target_changes_read sets it */
};
/* How `local` differs from `installed`, as struct target_change in the order of their paths. It
 * borrows from the listings. */
GArray *target_plan_changes(GTree *installed, GTree *local);
