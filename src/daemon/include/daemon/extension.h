/* extension.h: lets a program of its own add features to the daemon.
 *
 * Such a program passes a struct extension to daemon_program; coteried passes none. The daemon
 * creates one instance and calls it as described below. Every function is required. */
#pragma once

#include "admin/cluster.h"
#include "config/options.h"

/* Borrowed until the instance is stopped. */
struct extension_host {
        const struct options *options;
        struct shared_state *state;
        const struct cluster *cluster; /* the engine and the transport */
        int wake;                      /* waker_wake makes the main thread call tick */
};

#define EXTENSION_REASON 512u

struct extension {
        /* Files in the root of the mount. Their functions get the instance as their context. */
        const struct fs_root_file *files;
        size_t n_files;
        const char *const *old_copies; /* see admin/eraser.h */
        bool plain_mount;              /* see fuse_edge_config.plain */

        /* --- On the main thread, in this order. */

        /* The tree is loaded, and the engine does not run yet. */
        void *(*create)(const struct extension_host *host);
        /* Only after `coterie restart`: takes what save has written. Reports errors in d.
         * `continues`: the node was writable, and nobody can have written without it since. */
        void (*load)(void *self, struct dec *d, bool continues);
        /* The engine runs, and no request has been served yet. After a restart, the node is
         * connected to the cluster again if it was before. An error ends the daemon. */
        errint_t (*start)(void *self, char reason[EXTENSION_REASON]);
        /* Returns the milliseconds until the next call is due, or -1 for never. Only this and start
         * may submit operations: a restart waits for those that are under way. */
        int (*tick)(void *self);
        /* Between ticks: this node reports a new alarm for conflict records to the cluster
         * (admin/conflict_alarm.h). */
        void (*alarm)(void *self, const char *text);
        /* Ends the instance's threads. Also called if start has failed or was never called. The
         * functions for other threads are still called afterwards. */
        void (*stop)(void *self, bool restarting);
        /* Only for `coterie restart`, after stop. */
        void (*save)(void *self, struct enc *e);
        void (*free)(void *self);

        /* --- On any thread, from create to free. They must not wait. */

        /* Under the state's write lock, so before any later operation has an effect on this node:
         * an operation was applied, or the whole tree was replaced. */
        void (*applied)(void *self, const struct engine_operation *o);
        void (*replaced)(void *self, const struct tree *tree);
        /* Returns the error for a change through the mount, FS_ONLY_REMOVALS (fs/extension.h),
         * or 0. verdict is the daemon's own. */
        errint_t (*writable)(void *self, errint_t verdict);
        /* Why this node never sends that operation, and the remedy; or NULL. The text is static,
         * and the operation fails with EACCES. It is also asked in advance, so it has no effects.
         */
        const char *(*forbids)(void *self, const struct op *op);

        /* --- On any thread, with no lock held. */

        /* Returns the error for an operation that this node is about to send, or 0. */
        errint_t (*admit)(void *self, const struct op *op);
        /* May keep the caller of rmdir(2) waiting, for less than ack_timeout. */
        void (*before_rmdir)(void *self, const char *name);
        /* For `coterie status`: why writable refuses, and the remedy. buf starts as "".
         * Returns whether the cause is a node that runs another program in place of Coterie. */
        bool (*restriction)(void *self, errint_t verdict, char *buf, size_t size);
        /* Likewise: why the tree's corosync.conf is not in force, and the remedy. */
        void (*conf_fault)(void *self, char *buf, size_t size);
};
