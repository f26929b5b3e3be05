/* folding.h: folds version 1 records, one per operation, into the final state of each path.
 *
 * The daemon writes such a record for a request that failed and was never applied, unless that is a
 * transaction (core/conflict.h). It writes all other conflicts as version 2, one record per path.
 *
 * A version 1 record names an inode by its *final* path, and a directory entry by the final path
 * of its directory plus the name at the time. So the operations on names are replayed first, which
 * tells where each file came from, and the edits then go to whichever file ends up at their path
 * (folding.c). What the operations leave unchanged is read from the mount (folding_state.c).
 *
 * A struct folding owns all that it points to. Main thread only. */
#pragma once

#include "cli.h"
#include "core/conflict.h"
#include "store/conflict_dir.h"

/* One version 1 record. */
struct saved_op {
        char *name, *path, *new_path;
        char *bytes;
        void *scratch;
        struct conflict record; /* points into bytes */
        struct op op;           /* points into bytes and scratch */
};

/* A file of any type, followed from name to name. */
struct folded_file {
        struct folded_path *origin;     /* where it was at first; NULL if an operation made it */
        const struct saved_op *maker;   /* CREATE, ADOPT or LINK */
        struct folded_path *place;      /* where it was last */
        const struct saved_op *remover; /* NULL if it is still there */
        struct folded_file *linked;     /* LINK: the file that this is another name of, if known */
        unsigned links;                 /* how many have this one as `linked` */
        GPtrArray *ops;
        GSList *overwritten; /* paths where its renames replaced the first file, if there was one */
};

struct folded_path {
        struct folding *folding;
        char *key;                /* the path; "#INODE/name" in a directory that was removed */
        struct folded_file *file; /* the last one here; it may have moved on or been removed */
        bool vacated;             /* the file that was here at first was removed or renamed */
        /* Of a listed path: */
        GPtrArray *files, *ops;
        const char *id, *renamed_from;
        struct conflict_record summary; /* what can be told without the mount */
};

/* The records of one takeover. */
struct folding {
        GPtrArray *ops, *files;
        GHashTable *paths; /* by key */
        GPtrArray *listed; /* struct folded_path; each operation belongs to one of them */
        bool entangled;    /* applying one path would change what another one is derived from */
        GHashTable *names; /* inode -> its paths in the mount; built on demand */
};

/* An array of struct folding, oldest first. Prints unreadable files, and adds their number to
 * *unreadable. */
GPtrArray *folding_load(const struct cli *cli, const struct conflict_dir *dir, size_t *unreadable);
/* The file that ends up at the path, or NULL. */
struct folded_file *folded_final_file(const struct folded_path *p);
/* Appends the version 2 records, with contents, that stand for a listed path: its own, if any, and
 * then those that a rename or a hard link implies. `root` is the mount, or -1. */
errint_t folded_states(const struct folded_path *p, const struct conflict_dir *dir, int root,
                       GArray *records);

/* These two print their errors and return the exit code. */

/* Stores the states of the chosen paths (a set), and of all others if they are entangled. This
 * comes before any change to the tree, so that applying can be interrupted and repeated. */
int folding_convert(const struct cli *cli, const struct conflict_dir *dir, int root,
                    const struct folding *l, GHashTable *chosen, bool keep);
int folded_drop(const struct cli *cli, const struct conflict_dir *dir, const struct folded_path *p);
