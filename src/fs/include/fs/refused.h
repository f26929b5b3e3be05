/* refused.h: lists what this node refuses although it is writable: the changes of fenced processes,
 * and new names for incomplete files.
 *
 * Any thread, with no lock held unless stated. The caller frees the lists. Making one waits for
 * neither a disk nor a process. */
#pragma once

#include "fs/fs.h"

struct fs_fenced {
        int32_t pid;
        uint64_t ino; /* 0: a lease */
        bool claim;   /* it has lost no lock, but the node's claim on a file that it has open */
};

/* An entry for each lost lock and its holder, ordered by process. */
size_t fs_list_fenced(struct fs *fs, struct fs_fenced **ret);
/* Ends the fences of those that have closed a lock of an earlier daemon. This reads their open
 * files from /proc, which can take long. Returns whether any such lock is left. */
bool fs_review_fenced(struct fs *fs);

enum incomplete_cause {
        INCOMPLETE_LOST_WRITE,  /* or an older daemon has not recorded the cause */
        INCOMPLETE_INTERRUPTED, /* its writer had it open when a daemon ended */
        INCOMPLETE_DISCARDED,   /* it lacks a change that was answered early */
};

struct fs_incomplete {
        uint64_t ino;
        enum incomplete_cause cause;
};

/* Ordered by inode. Includes files that have no name. */
size_t fs_list_incomplete(struct fs *fs, struct fs_incomplete **ret);

/* As tree_path, but also for a temporary name; -ENOENT if the file has no name. The caller holds
 * the state's lock. */
errint_t fs_local_path(struct fs *fs, const struct tree *t, uint64_t ino, char *ret, size_t size);
