/* review.h: the half of a plan that comes before anything is written. Every command that changes
 * the tree goes through it.
 *
 * A command says what its source has for each path. The review works out the result: the rights
 * that a deployment keeps, the ACLs that are inherited, and what the path rules force. Then it runs
 * all checks on that result, in this order:
 *
 * 1. Locks, the corosync.conf in force and cluster-id are left out (spared.h).
 * 2. No path is on a read-only mount.
 * 3. Deletions that the user may not mean need --yes.
 * 4. A deployment from a more private source needs a decision (deployment.h).
 * 5. An exposure needs --expose (exposure/exposure.h).
 * 6. The services that use the paths pass their own checks (service_check.h).
 *
 * policy.c says which command skips which check. plan.h then writes by transactions, and
 * extract/extractor.h through the kernel. Paths are "/a/b", below the directory that is written to,
 * which is the mount unless the command extracts. Main thread only. */
#pragma once

#include "cli.h"
#include "core/rule_shape.h"
#include "policy.h"

#define OPTION_EXPOSE                                                                              \
        OPTION("--expose", "go on even if other users gain access, or a path gets a new owner")
#define OPTION_NO_CHECK OPTION("--no-check", "skip the checks of the services that use these paths")
#define DEPLOYMENT_OPTIONS                                                                         \
        OPTION("--owner USER[:GROUP]", "give all paths this owner"),                               \
                OPTION("--chmod MODES", "change the source's modes, as in rsync: D755,go+rX"),     \
                OPTION("--keep-rights", "existing paths keep their rights, whatever the source "   \
                                        "has"),                                                    \
                OPTION("--restrict", "existing paths take the source's rights where these are "    \
                                     "narrower"),                                                  \
                OPTION("--expose", "copy wider rights and other owners too, and go on even if "    \
                                   "other users gain access")

struct review_options {
        enum plan_command command;
        bool dry_run;          /* harms are only named */
        bool will_run;         /* the dry run is a list before a question */
        bool keeps_top;        /* it keeps its rights like any other path, even if it is empty */
        const char *shown_top; /* the directory's name in messages; NULL: its path */
        /* The path that the user gave; NULL: the top. Locks at or above it are meant. */
        const char *given;
        const char *copied;             /* as in struct exposure_options */
        const char *doubt_of_deletions; /* why the user may not mean any; else NULL */
        /* Runs once, before the checks of the services; may be NULL. */
        void (*warn)(const struct cli *cli, int root, const struct txn_entry *entries, size_t n);
};

/* Refuses wrong values of DEPLOYMENT_OPTIONS, before the command asks the daemon anything. */
struct cli_problem review_check_options(const struct cli *cli);

struct review;
/* Borrows the descriptor and the texts. It reads the options that the command's policy names. */
struct cli_problem review_open(const struct cli *cli, int top, struct review_options options,
                               struct review **ret);
void review_free(struct review *r);
DEFINE_FREEP(review_free, struct review)

const struct cli *review_cli(const struct review *r);
int review_top(const struct review *r);
/* Those of the tree, or none if the directory is in no tree. A source may shape with them too. */
struct rule_shaper *review_rules(const struct review *r);
/* The rights that a path had when the review first looked; mode 0 if it was not there. */
const struct txn_node *review_present(struct review *r, const char *path);
/* Saves a request for each path of review_present, at the cost of one for the whole tree. The top
 * must be the mount. Call it at most once. */
void review_expect_many(struct review *r);
/* Whether no path can do harm: the directory is empty, and nothing changes the source's rights. A
 * source that cannot be read twice may then be written as it comes, without review_add. */
bool review_is_trivial(struct review *r);

/* --- the source */

struct wanted_path {
        const char *path;
        struct txn_node node; /* as the source has it; mode 0 deletes the path */
        /* With it, the review sees whether the path changes at all. Without it, the contents are
         * not looked at, and `brings_content` says whether a file gets new bytes. */
        const struct txn_node *now;
        bool brings_content;
        bool stays;               /* it is not written, but its directories may change */
        const char *link_to;      /* it is a hard link, and so gets the rights of that path */
        const char *present_path; /* if it is yet to be renamed; else NULL */
        const char *origin_key;   /* tells apart several origins; may be NULL */
        /* Its own state at the origin, if that is not `node`. Mode 0: it was not there. */
        const struct txn_node *original;
};

/* Whether the path must be left out, which it says once. `node` needs its type, and its content if
 * review_needs_content. */
bool review_spares(struct review *r, const char *path, const struct txn_node *node);
bool review_needs_content(struct review *r, const char *path);
/* Whether an existing path must not be deleted along with others. Prints nothing. */
bool review_protects(struct review *r, const char *path, bool is_directory);

/* Returns the state to write. Its xattrs are valid until the next call of this or review_shape.
 * Directories come before their entries, and a later state of a path replaces the earlier one. */
struct txn_node review_add(struct review *r, struct wanted_path wanted);
/* The same result once more, for a source that is read a second time. */
struct txn_node review_shape(struct review *r, const char *path, const struct txn_node *node);
/* A directory of the source that keeps the state that it has here. */
void review_add_origin(struct review *r, const char *key, const char *directory,
                       const struct txn_node *node);
/* The same for the top of a deployment, whose entries then inherit nothing if it has an ACL. */
void review_skip_top(struct review *r, const struct txn_node *node);
/* The directories that protect a local file, from `top` down; those that also hold the tree do not
 * count. Returns the `origin_key` for the files of that directory. */
const char *review_add_local_origin(struct review *r, const char *directory, const char *top);
/* For files that are not known yet: one in the top directory, which only that protects. */
#define REVIEW_ANY_FILE "/*"
void review_add_any_file(struct review *r);

/* How many of the added paths get other rights because of a path rule, or have them already. */
size_t review_count_ruled(const struct review *r);
/* Whether somebody gains access to a path that was added. Ask after adding its directories. */
bool review_opens(struct review *r, const char *path);
bool review_widens(struct review *r, const char *path); /* also if they had it at the origin */

/* --- the checks */

/* Names each harm on standard error, and asks if a person can answer. `entries` are those of the
 * transaction, if they are known. A further call does not ask about the same paths again. */
struct cli_problem review_check(struct review *r, const struct txn_entry *entries, size_t n);
bool review_has_passed(const struct review *r);
