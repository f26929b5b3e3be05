/* selection.h: the local changes that the operands NAME [FILE…] of a command select. Functions that
 * return int return an exit status, after printing one line if it is not 0. Main thread only. */
#pragma once

#include "cli.h"
#include "rollout/target.h"

/* The new files that count, besides those that are named or lie in a named new directory. */
enum selection_new {
        SELECT_NO_NEW, /* not even those */
        SELECT_NAMED_NEW,
        SELECT_SHARED_NEW, /* all that are not excluded */
        SELECT_ALL_NEW,    /* and `run` is called even if nothing is selected */
};

struct selection {
        const struct cli *cli;
        const struct definition *definition;
        GPtrArray *named; /* the files, resolved */
        struct target_changes all;
        GTree *chosen; /* path -> struct target_change; with the new directories above each */

        GTree *ahead; /* see selection_choose; borrowed */
        GPtrArray *definitions;
        char *problem; /* why `all` may be incomplete */
};
void selection_done(struct selection *s);
#define SELECTION(name) CLEANUP(selection_done) struct selection name = {0}

#define FOR_CHOSEN(c, s)                                                                           \
        for (GTreeNode *c##_at = g_tree_node_first((s)->chosen); c##_at;                           \
             c##_at = g_tree_node_next(c##_at))                                                    \
                for (const struct target_change *c = g_tree_node_value(c##_at); c; c = NULL)

/* Calls `run`, or says that nothing is selected. */
int selection_run(const struct cli *cli, enum selection_new with_new,
                  int (*run)(const struct selection *s));
/* Its steps. `ahead`, which may be NULL, counts as installed (target_changes_rebase). */
int selection_open(struct selection *s, const struct cli *cli);
int selection_choose(struct selection *s, enum selection_new with_new, GTree *ahead);
int selection_say_empty(const struct selection *s);
json_t *
selection_to_json(const struct selection *s); /* {"changes": [...]}, without excluded files */
extern const char *const change_names[];      /* by enum target_change_kind */
/* Mentions the new files that are neither chosen nor excluded, unless files were named. */
void selection_note_new(const struct selection *s);

int service_fail(const struct cli *cli, char *owned_problem); /* 0 for NULL */
