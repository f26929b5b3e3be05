/* folding.h: folds version 1 records, one per operation, into the final state of each path.
 *
 * A version 1 record names an inode by its *final* path, and a directory entry by the final path
 * of its directory plus the name at the time. So the operations on names are replayed first, which
 * tells where each file came from, and the edits then go to whichever file ends up at their path
 * (folding.c). What the operations leave unchanged is read from the mount (folding_state.c).
 *
 * A struct legacy owns all that it points to. Main thread only. */
#pragma once

#include "cli.h"
#include "core/conflict.h"
#include "store/conflict_dir.h"

struct legacy_op {
        char *name, *path, *new_path;
        char *bytes;
        void *scratch;
        struct conflict record; /* points into bytes */
        struct op op;           /* points into bytes and scratch */
};

/* A file of any type, followed from name to name. */
struct legacy_file {
        struct legacy_path *origin;      /* where it was at first; NULL if an operation made it */
        const struct legacy_op *maker;   /* CREATE, ADOPT or LINK */
        struct legacy_path *place;       /* where it was last */
        const struct legacy_op *remover; /* NULL if it is still there */
        struct legacy_file *linked;      /* LINK: the file that this is another name of, if known */
        unsigned links;                  /* how many have this one as `linked` */
        GPtrArray *ops;
        GSList *overwritten; /* paths where its renames replaced the first file, if there was one */
};

struct legacy_path {
        struct legacy *legacy;
        char *key;                /* the path; "#INODE/name" in a directory that was removed */
        struct legacy_file *file; /* the last one here; it may have moved on or been removed */
        bool vacated;             /* the file that was here at first was removed or renamed */
        /* Of a listed path: */
        GPtrArray *files, *ops;
        const char *id, *renamed_from;
        struct conflict_record summary; /* what can be told without the mount */
};

/* The records of one takeover. */
struct legacy {
        GPtrArray *ops, *files;
        GHashTable *paths; /* by key */
        GPtrArray *listed; /* struct legacy_path; each operation belongs to one of them */
        bool entangled;    /* applying one path would change what another one is derived from */
        GHashTable *names; /* inode -> its paths in the mount; built on demand */
};

/* An array of struct legacy, oldest first. Prints unreadable files and adds them to *unreadable. */
GPtrArray *legacy_load(const struct cli *cli, const struct conflict_dir *dir, size_t *unreadable);
/* The file that ends up at the path, or NULL. */
struct legacy_file *legacy_final_file(const struct legacy_path *p);
/* Appends the version 2 records, with contents, that stand for a listed path: its own, if any, and
 * then those that a rename or a hard link implies. `root` is the mount, or -1. */
errint_t legacy_states(const struct legacy_path *p, const struct conflict_dir *dir, int root,
                       GArray *records);

/* These two print their errors and return the exit code. */

/* Stores the states of the chosen paths (a set), and of all others if they are entangled. This
 * comes before any change to the tree, so that applying can be interrupted and repeated. */
int legacy_convert(const struct cli *cli, const struct conflict_dir *dir, int root,
                   const struct legacy *l, GHashTable *chosen, bool keep);
int legacy_drop(const struct cli *cli, const struct conflict_dir *dir, const struct legacy_path *p);
