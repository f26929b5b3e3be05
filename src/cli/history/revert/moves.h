/* moves.h: the renames that take files and directories back to the paths that they had.
 *
 * A transaction cannot rename, so a revert makes these steps first, through the mount, and leaves
 * the remaining differences to a plan. No step destroys an inode that the earlier state has.
 * Main thread only. */
#pragma once

#include "history/session.h"

enum move_kind {
        MOVE_MKDIR,    /* restores the directory that a later step moves something into */
        MOVE_RENAME,   /* to a free name, or over a file that the earlier state lacks */
        MOVE_EXCHANGE, /* what is in the way takes the source's name */
        MOVE_LINK,     /* a rename that keeps the source's name until the plan replaces it */
};

/* The paths are those after the steps before it. */
struct move {
        enum move_kind kind;
        char *from, *to;                  /* MOVE_MKDIR has no `from` */
        const struct path_state *source;  /* MOVE_MKDIR: the directory to restore */
        const struct path_state *blocker; /* what is at `to`; NULL: nothing */
};

struct moves_options {
        bool displace; /* a step may take a name that is in use */
        /* Whether something below that directory has to stay at its path. */
        bool (*is_pinned)(void *ctx, const char *path);
        void *ctx;
};

struct moves {
        GArray *steps; /* struct move */
        /* NULL without steps. Else `changes` as they are after the steps, except that the `path`
         * field, unlike the key, says where to find the `to` side before them. */
        GTree *rest;
        GHashTable *departed; /* the paths, before the steps, of what they rename */
};

/* `changes` is from session_compare, and must outlive the result. Reads nothing else. */
void moves_find(GTree *changes, struct moves_options options, struct moves *ret);
void moves_done(struct moves *m);

/* Makes a step other than MOVE_MKDIR. -ESTALE: a path no longer has the expected inode. Other
 * errors are those of rename(2) and link(2). */
errint_t move_make(int root, const struct move *m);
