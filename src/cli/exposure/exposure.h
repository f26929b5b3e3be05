/* exposure.h: the check that comes before a command writes modes or owners. It finds the paths that
 * somebody could read, write or enter afterwards who cannot now, or whom a directory kept from them
 * where they come from, and those that get a new owner. gain.h decides that for each path.
 *
 * The caller adds the states that it is about to write, in any order, and then asks. Paths are
 * "/a/b", below the directory that is written to. Main thread only. */
#pragma once

#include "cli.h"
#include "core/txn.h"

#define EXPOSE_HELP "go on even if other users gain access, or a path gets a new owner"

struct exposure_options {
        const char *shown_top; /* the directory's name in messages */
        const char *origin;    /* completes "it was more private", as "then" does; or NULL */
        const char *remedy;    /* a safe way around the harm */
        bool dry_run;
        bool origin_entitles; /* for a revert: access that users had then is no gain */
        /* TXN_SET_UID, TXN_SET_GID: the user has named that part of each path's new owner. */
        unsigned named;
};

struct exposure;
/* Borrows the descriptor and the texts. */
struct exposure *exposure_new(const struct cli *cli, int top, struct exposure_options options);
/* The same for paths that the inode writer will fill from an archive or a backup. They are subject
 * to the caller's rights, and in the tree to the path rules. An empty directory that is the top, or
 * is open to all, may take any attributes, and so may what an interrupted run has left. */
struct exposure *exposure_new_extraction(const struct cli *cli, int top,
                                         struct exposure_options options);
void exposure_free(struct exposure *x);
DEFINE_FREEP(exposure_free, struct exposure)

struct exposure_change {
        const char *path;
        struct txn_node node; /* only its mode, owner and ACL count; mode 0 deletes the path */
        bool brings_content;  /* a file gets bytes that it does not have now */
        /* Without an ACL of its own, a directory keeps the one that it has. */
        bool keeps_acl;
        bool inherits_acl;        /* likewise, anything new gets the default ACL */
        const char *link_to;      /* it is a hard link, and so gets the rights of that path */
        const char *present_path; /* if it is yet to be renamed; else NULL */
        const char *source;       /* tells apart several origins; may be NULL */
        /* Its own state at the origin; NULL: `node`. Mode 0: it was not there. */
        const struct txn_node *original;
};
/* Copies what it needs. A later change of a path replaces the earlier one. */
void exposure_add(struct exposure *x, struct exposure_change change);
/* What a path has now, if the caller has read that anyway. It is then not read again. */
void exposure_add_present(struct exposure *x, const char *path, const struct txn_node *node);
/* A directory's state at the origin. Give at least those that will have another state here. */
void exposure_add_origin(struct exposure *x, const char *source, const char *directory,
                         const struct txn_node *node);

/* For files that are not known yet: one in the top directory, which only that protects. */
#define EXPOSURE_ANY_FILE "/*"
void exposure_add_any_file(struct exposure *x);

/* Whether somebody gains access to a path that was added. Ask after adding its directories. */
bool exposure_opens(struct exposure *x, const char *path);
/* The same, but even if they had that access at the origin. */
bool exposure_widens(struct exposure *x, const char *path);

/* Names the harm, if there is any, and asks for consent with --expose, which the running command
 * must have. Returns 0 if it may go on, and else an exit status. */
int exposure_ask(struct exposure *x);
