/* dentries.h: the name cache: which names the kernel may use without asking.
 *
 * The kernel caches a name, or its absence, until the daemon invalidates it. Another node's change
 * is acknowledged only when no new path walk on this node can see the old name.
 *
 * The ordinary path:
 * 1. Every reply that gives a name a lifetime goes through dentries_grant, which enters it here.
 * 2. Every change by another node goes through dentries_changed. One lock orders the two: either
 *    the change finds the name here, or the reply gets no lifetime.
 * 3. notify_plan.c queues a task for each name that was found. Other names cost nothing.
 * 4. A thread of notify_name.c invalidates the name, for which the kernel takes the directory's
 *    lock. When all its tasks are done, the change is acknowledged.
 *
 * What can fail:
 * - A local call holds that lock while its answer waits for the acknowledgement: a deadlock.
 *   notify_monitor.c then pauses path walks through the directory (pause.h), and the change is
 *   acknowledged with the name still cached. The pause ends when the name has been invalidated.
 * - A paused request may itself hold the lock. The daemon then makes the kernel revalidate the name
 *   without it (revalidate.h), or else answers the request with ESTALE. The kernel repeats the call
 *   only once (retries.h), so a program can see the second ESTALE.
 * - A directory in which local and remote changes collide is contended for a while: only its
 *   established (older) subdirectories are cached, which keeps pauses rare.
 * - Invalidating or revalidating the old name of a moved directory would detach the mounts below
 *   it. So both parents are paused until the herald has repeated the move in this kernel (moved.h).
 *   If the herald does not do so in time, the name is invalidated anyway.
 * - When the table is full, the oldest names other than directories are invalidated and evicted.
 *
 * docs/internals/decisions/0015-name-cache.md has the argument. Private to src/fuse. Any thread;
 * under the lock, only the crash table's is taken. */
#pragma once

#include "base/codec.h"
#include "base/crash_table.h"
#include "core/limits.h"

#include <string.h>

#define DENTRIES_BYTES_MAX ((size_t)16 * MIB) /* of names other than directories */
/* How long after the last collision a directory counts as contended. */
#define DENTRIES_CONTENDED_MS 2000u

struct dentry_name {
        uint64_t dir;
        const char *text;
        size_t len;
};
static inline struct dentry_name dentry_name(uint64_t dir, const char *text) {
        return (struct dentry_name){.dir = dir, .text = text, .len = strlen(text)};
}
/* Stands for a listing that the kernel may be putting into its cache. No file has this name, so
 * invalidating it only waits for the directory's lock. */
static inline struct dentry_name dentry_listing(uint64_t dir) {
        return dentry_name(dir, "/");
}
static inline bool dentry_name_equal(struct dentry_name a, struct dentry_name b) {
        return a.dir == b.dir && a.len == b.len && memcmp(a.text, b.text, a.len) == 0;
}

struct dentry_value {
        uint64_t ino; /* 0: the name does not exist */
        bool is_dir;
        bool unsure;    /* the kernel may have another inode under this name */
        uint64_t stamp; /* changes whenever the name may have got a new lifetime */
        int32_t pid;    /* the thread whose request did that; 0: unknown */
};

struct dentries;
/* `shared`: other nodes change the tree. Without it, only failed requests and transactions
 * are recorded. `crash_table` may be NULL. */
struct dentries *dentries_new(bool shared, size_t bytes_max, struct crash_table *crash_table);
void dentries_free(struct dentries *d);

/* Read this before the tree, and pass it to dentries_grant as `since`. */
uint64_t dentries_clock(const struct dentries *d);
/* A reply is about to be written. Returns whether the kernel may cache the name. */
bool dentries_grant(struct dentries *d, struct dentry_name name, struct dentry_value value,
                    uint64_t since);
/* The same for a reply that gets no lifetime. A directory is recorded nevertheless: the kernel
 * moves its one entry to the name, and may have mounts on it. */
void dentries_withhold(struct dentries *d, struct dentry_name name, struct dentry_value value);
bool dentries_get(struct dentries *d, struct dentry_name name, struct dentry_value *ret);
uint64_t dentries_last_stamp(struct dentries *d);
/* The name was invalidated, as it was at `stamp`. */
void dentries_remove(struct dentries *d, struct dentry_name name, uint64_t stamp);

/* The old name of the moved directory `ino` was invalidated. The kernel may have kept it, and
 * replies under way must not renew it. */
void dentries_mark_unsure(struct dentries *d, struct dentry_name name, uint64_t ino);

/* A call that began at `stamp` has found the directory `ino` under `name`. So the kernel has it
 * under no other name that is older; those become unsure. */
void dentries_confirm(struct dentries *d, struct dentry_name name, uint64_t ino, uint64_t stamp);

/* Callbacks run under the table's lock. */
typedef void (*dentries_fn)(void *ctx, struct dentry_name name, struct dentry_value value);
/* Before dentries_changed. A table that is not shared has no record of what is cached, so it
 * assumes that the name and the listing are. `removed`: what has lost the name; zeros if nothing.
 */
void dentries_assume(struct dentries *d, struct dentry_name name, struct dentry_value removed);
/* The tree has changed without the kernel. Calls `stale` for each name that may be wrong now: this
 * one, and the other name of a local rename that it is part of. */
void dentries_changed(struct dentries *d, struct dentry_name name, dentries_fn stale, void *ctx);
/* Any name may have changed. Calls `stale` for all of them. */
void dentries_changed_all(struct dentries *d, dentries_fn stale, void *ctx);
void dentries_each(struct dentries *d, dentries_fn fn, void *ctx);
/* Calls `evict` for the oldest names while the table is over its size. The caller invalidates and
 * removes each; one that it leaves is offered again later. */
void dentries_trim(struct dentries *d, dentries_fn evict, void *ctx);
bool dentries_over_limit(const struct dentries *d);

/* A request of the kernel's that adds, removes or renames a name. The kernel updates its own cache
 * when it succeeds. */
enum dentry_op_kind { DENTRY_ADD, DENTRY_REMOVE, DENTRY_RENAME, DENTRY_EXCHANGE };
struct dentry_op;
/* `to` is used by the last two kinds. The names are copied. */
struct dentry_op *dentries_op_begin(struct dentries *d, enum dentry_op_kind kind,
                                    struct dentry_name name, struct dentry_name to, int32_t pid);
bool dentries_is_renamed(struct dentries *d, struct dentry_name name); /* by such a request */
/* Calls `fn` with the old name of the directory `ino`, if such a request renames it. */
void dentries_old_name(struct dentries *d, uint64_t ino, dentries_fn fn, void *ctx);
/* The clock when the last such request that involved a directory ended. */
uint64_t dentries_directory_renamed(struct dentries *d);
struct dentry_name dentries_op_name(const struct dentry_op *op);
/* Both end the request, before its reply is written, and free `op`. */
void dentries_op_end(struct dentry_op *op, errint_t error);
bool dentries_op_grant(struct dentry_op *op, struct dentry_value value);

/* An invalidation waits in the kernel for the directory's lock, and cannot be taken back. It would
 * hit a directory that a local rename moves to the name meanwhile. So none begins while a rename
 * involves both the name and a directory.
 * `since`: the clock before the decision to invalidate. False: wait for the lock, and decide again.
 * Otherwise `send` must stay valid until dentries_send_end. */
struct dentry_send {
        struct dentry_name name;
        struct dentry_send *next;
};
bool dentries_send_begin(struct dentries *d, struct dentry_send *send, uint64_t since);
void dentries_send_end(struct dentries *d, struct dentry_send *send);
/* Whether one under way would hit a directory that the rename `op` moves. A table that is not
 * shared does not know directories, and says so of any rename. */
bool dentries_op_would_be_hit(const struct dentry_op *op);

/* Returns whether this handle of a directory may cache the listing. */
bool dentries_opendir(struct dentries *d, uint64_t dir, uint64_t fh);
void dentries_releasedir(struct dentries *d, uint64_t fh);
/* Before the tree is read for a listing. */
void dentries_readdir(struct dentries *d, uint64_t dir, uint64_t fh);

/* A local request and another node's change have met in this directory. */
void dentries_collided(struct dentries *d, uint64_t dir);
bool dentries_contended(struct dentries *d, uint64_t dir);
/* A directory was moved. Its parents may be new, so all that exist now count as established. */
void dentries_establish(struct dentries *d);
void dentries_inode_created(struct dentries *d, uint64_t ino);

/* For the next daemon on the same connection: a varint count, then per name a varint directory,
 * the name as bytes, a varint inode and a byte of flags (1: directory, 2: unsure). */
void dentries_save(struct dentries *d, struct enc *e);
/* The same for a daemon that has crashed. */
void dentries_save_crashed(const struct crash_view *v, struct enc *e);
errint_t dentries_load(struct dentries *d, struct dec *in);
