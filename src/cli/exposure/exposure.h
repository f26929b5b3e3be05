/* exposure.h: finds the paths of a change that somebody could read, write or enter afterwards who
 * cannot now, the contents that somebody could read who cannot where they come from, and the paths
 * that get a new owner. gain.h decides that for each path.
 *
 * plan/review.h adds the results that a command is about to write, in any order, and then asks.
 * Paths are "/a/b", below the directory that is written to. Main thread only. */
#pragma once

#include "cli.h"
#include "present.h"

struct exposure_options {
        const char *directory; /* its real path */
        const char *shown_top; /* the directory's name in messages */
        const char *origin;    /* completes "it was more private", as "then" does; or NULL */
        bool origin_entitles;  /* access that users have at the origin is no gain */
        /* The directories above this path protect nothing, as it is copied elsewhere; or NULL. */
        const char *copied;
};

struct exposure;
/* Borrows `present` and the texts. */
struct exposure *exposure_new(struct present *present, struct exposure_options options);
void exposure_free(struct exposure *x);

/* Of the states, only the rights count, and the content of a symlink `after`. */
struct exposure_change {
        const char *path;
        const char *present_path; /* it differs if the path is yet to be renamed */
        const char *origin_key;   /* tells apart several origins; may be NULL */
        /* The present state, with that part of the change made which needs no consent. */
        struct txn_node before;
        struct txn_node after;                 /* mode 0 deletes the path */
        struct txn_node origin;                /* mode 0: it was not there */
        bool brings_content;                   /* a file gets bytes that it does not have now */
        bool owner_is_forced, group_is_forced; /* as in struct gain_case */
        const char *way_in;                    /* from way_in_find; may be NULL */
        uint32_t taken_from;                   /* the user who has that way in */
        const char *target;                    /* set by exposure; NULL: as it is now */
};
/* Copies what it needs. A later change of a path replaces the earlier one. */
void exposure_add(struct exposure *x, const struct exposure_change *change);
bool exposure_has(const struct exposure *x, const char *path); /* whether it was added */
/* What a path has once the changes so far are made. */
const struct txn_node *exposure_result(struct exposure *x, const char *path);

/* Makes a hard link share the symlink at `from`, with its way in. */
void exposure_share_link(struct exposure *x, const char *from, struct exposure_change *c);
/* The rights that a path which was added gets need no consent. */
void exposure_excuse(struct exposure *x, const char *path);

/* A rule takes that directory from the user, whose symlinks may then lead into it. */
void exposure_add_taken(struct exposure *x, const char *directory, uint32_t uid);
/* A directory's state at the origin. Give at least those that will have another state here. */
void exposure_add_origin(struct exposure *x, const char *key, const char *directory,
                         const struct txn_node *node);
/* A directory that protects all of that origin, and has no counterpart here. */
void exposure_add_barrier(struct exposure *x, const char *key, const char *name,
                          const struct txn_node *node);

/* Whether somebody gains access to a path that was added. Ask after adding its directories. */
bool exposure_opens(struct exposure *x, const char *path);
/* The same, but even if they had that access at the origin. */
bool exposure_widens(struct exposure *x, const char *path);
/* Counts the paths to which somebody gains access, and adds a line for the first `shown`. */
size_t exposure_list(struct exposure *x, size_t shown, GPtrArray *lines);

/* Whether somebody who can reach the path now could read or enter it with the rights of `wider`,
 * and not with those of `narrower`. Without a path, no directory keeps anybody out.
 * *ret_line says who, to g_free; it may be NULL. */
bool exposure_shuts_out(struct exposure *x, const char *path, const struct txn_node *wider,
                        const struct txn_node *narrower, char **ret_line);
