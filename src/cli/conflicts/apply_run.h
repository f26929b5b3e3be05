/* apply_run.h: one run of `conflicts apply`, which the files apply*.c share. Main thread only.
 *
 * apply_policy.c decides what may be applied, before any change. apply_keep.c saves what will be
 * replaced. apply.c then goes through the records in order, and hands them to apply_parts.c. */
#pragma once

#include "apply.h"
#include "plan/review.h"

struct run {
        const struct apply_target *target;
        const struct conflict_dir *dir;
        struct conflict_dir *kept; /* a later snapshot, with the versions kept in advance */
        GPtrArray *records;        /* chosen, in path order */
        GHashTable *chosen;        /* the same as a set */
        GHashTable *tried, *done;  /* sets of records */
        GHashTable *deferred;      /* entries that wait for a directory to be emptied */
        GHashTable *entries;       /* inode key or name key -> array of open entries */
        GHashTable *links;         /* inode key -> the path where this run restored it */
        GHashTable *replaced;      /* path -> later_state of its previous version, which is kept */
        GHashTable *looks;         /* in bulk: record -> struct later_look, before any change */
        GHashTable *seen;          /* likewise -> struct discarded_item, as far as memory allows */
        struct unique_names *unique;
        struct review *review;
        const struct stored_conflict *putting;
        bool keep_failed;
        int exit;
};

/* The record's state with its content, as the path rules shape it. Free it also after an error. */
errint_t apply_read_wanted(const struct run *run, const struct stored_conflict *s,
                           struct discarded_item *ret);

/* --- apply_policy.c */

/* Looks at the tree, and refuses or asks. In bulk, it takes locks and cluster-id out of the chosen
 * records, and adds them to `spared`. Returns 0 if the run may go on, and else an exit status. */
int policy_check(struct run *run, GPtrArray *spared);
bool policy_holds_back(const struct run *run, const struct stored_conflict *s);
void policy_report(struct run *run, const struct stored_conflict *s); /* why it is held back */
/* In bulk, only the state that was found to be unchanged may be replaced. Otherwise -EEXIST. */
errint_t policy_check_replaceable(const struct run *run, const struct stored_conflict *s,
                                  const struct discarded_item *old);
/* The record's path as the look found it, if that is still in memory, and else as it is now. Reads
 * of the mount are most of what a record costs. */
errint_t policy_read_seen(const struct run *run, const struct stored_conflict *s,
                          struct discarded_item *ret);
/* The open record that removes the path, or NULL. */
struct stored_conflict *policy_removal_of(const struct run *run, const char *path);
bool policy_is_due(const struct run *run,
                   const struct stored_conflict *s); /* this run applies it */

/* --- apply_keep.c */

/* Keeps all versions in a few files, which saves keep_one two flushes per path. Errors are left
 * for keep_one to meet again and report. */
void keep_in_advance(const struct run *run);
errint_t keep_one(struct run *run, const struct discarded_item *old);

/* --- apply_source.c */

/* Tells the review about the record of a path, and about the directories above it that are not in
 * that set yet. False: the path has to stay as it is, and that was said. */
bool source_add(const struct run *run, const struct stored_conflict *s, GHashTable *directories);

/* --- apply_parts.c */

bool txn_can_put(const struct discarded_item *x); /* a transaction makes no hard links */
/* One transaction for the record. If its unique name is at another path, that is removed in the
 * same transaction. -ECANCELED: the daemon's refusal was printed. */
errint_t txn_put(struct run *run, struct stored_conflict *s, const struct discarded_item *wanted,
                 const struct discarded_item *old);
/* Applies as many of the records as it can, in large transactions and in this order, and marks
 * those as done. It prints nothing: applying the others one by one tells why they have failed. */
void txn_put_many(struct run *run, const GPtrArray *records);
