/* restoration.h: what a revert has to do: renames, and then the states that paths get.
 *
 * Making one reads the history and the mount, and changes nothing. It holds all the contents that
 * it needs. Main thread only. */
#pragma once

#include "core/rule_shape.h"
#include "core/txn.h"
#include "moves.h"

struct restored {
        char *path;
        const char *verb; /* as a plan would print it */
        bool is_directory;
        bool implied;          /* it is deleted with its directory */
        bool gets_content;     /* a file gets another content, which is not empty */
        uint64_t replaced_ino; /* of the file that gives way to one with another content, or 0 */
        struct txn_node node;  /* as the path rules shape it */
        struct txn_node then;  /* as the history has it, without the content */
        void *xattrs, *xattrs_then; /* of these two */
};

struct restoration {
        /* Set and owned by the caller; the rest begins as zeros. */
        struct session *session;
        struct rule_shaper *rules;
        const char *when;
        const GPtrArray *parts; /* NULL, or some paths go back to a later moment (parts.h) */
        GTree *changes;         /* from session_compare */
        bool no_renames;
        /* For a history that lacks something. A path that a rename has brought about may then be
         * all that is left of a file of that time, so it is neither deleted nor displaced. */
        bool cautious;

        struct moves moves;
        GArray *paths;            /* struct restored, parents first; as they are after the moves */
        GPtrArray *missing;       /* paths that cannot be restored */
        size_t links;             /* restored paths that were hard links */
        size_t forced;            /* restored paths to which a rule gives another owner or mode */
        bool skips_locks;         /* a lock directory differs */
        bool skips_id;            /* cluster-id differs */
        uint64_t restored_bytes;  /* of the contents that come back */
        uint64_t displaced_bytes; /* about what the revert adds to the history, uncompressed */
        /* Why it would delete or leave behind something without a history; NULL: it would not. */
        char *obstacle;
        GPtrArray *saves; /* paths whose present content came from an excluded name, and goes */
        GHashTable *directories, *renamed, *stranded, *holders; /* private */
};
void restoration_done(struct restoration *r);

/* Removes cluster-id, lock directories and what is in them from r->changes. */
void restoration_skip_spared(struct restoration *r);
/* Whether a revert must not delete that path: it is a lock or cluster-id, or it has no history. */
bool restoration_keeps(void *restoration, const char *path, bool is_directory);

/* The same, by a session's `exclude`. */
bool restoration_leaves_alone(const char *exclude, const struct rule_shaper *rules,
                              const char *path, bool is_directory);

/* Replaces an earlier result. Returns an exit status, after printing one line if it is not 0. */
int restoration_make(struct restoration *r);
/* Whether the path is a directory that has files now, and had none then. */
bool restoration_empties(const struct restoration *r);
/* Why the result will not be the state of that time; NULL if it will. `listed`: the missing paths
 * were printed before. g_free it. */
char *restoration_shortfall(const struct restoration *r, bool listed);

/* For a result without renames: a path that the mount does not show as the transaction would leave
 * it, or whose earlier state is unknown. NULL: nothing is left to do. */
const char *restoration_first_difference(const struct restoration *r);

struct txn_node restoration_node(const struct path_state *then); /* without its content */
