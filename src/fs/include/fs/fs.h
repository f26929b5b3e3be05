/* fs.h: the request layer: what a filesystem request means. Permissions that the kernel does not check, open files, write gathering,
 * virtual files. It never heard of FUSE.
 *
 * Each request is one call with a reply object; exactly one function of the reply is called, from this thread before the call returns
 * (reads, lookups: always) or later from another (operations: when they are stable). Requests may come from any thread at once.
 * Locks are inside; no lock is held while a reply is called. A reply object must live until then; all else that is passed in, only
 * until the call returns.
 *
 * The request counters (lookups, getattrs, opens, reads, read_bytes, readdirs, fuse_write_*, fuse_flushes, fuse_getxattr, fuse_forgets) are
 * counted here, the others where they happen.
 *
 * What the executor owes, per operation that was applied, in order of seq:
 *   under the state's write lock, right after the step that applied it:  fs_applied, if it came from submit (local)
 *   after the lock was released, before the kernel's caches are invalidated and before the ACK:  fs_changed
 * and fs_replaced, under the write lock, when another history was taken over. */
#pragma once

#include "base/crash_table.h"
#include "base/metrics.h"
#include "core/close_notice.h"
#include "core/fence.h"
#include "core/state.h"
#include "core/submit.h"
#include "fs/feed.h"
#include "fs/extension.h"
#include <sys/uio.h>
#include <sys/statvfs.h>

/* The state, shared between the executor (writer) and requests (readers). */
struct shared_state;
struct shared_state *shared_state_new(uint64_t hash_seed); /* of its hash tables: random, so that nobody can choose names that collide */
void shared_state_free(struct shared_state *s);
const struct state *shared_state_read(struct shared_state *s); /* read lock; pairs with _done_read */
void shared_state_done_read(struct shared_state *s);
struct state *shared_state_write(struct shared_state *s);
void shared_state_done_write(struct shared_state *s);

struct fs_caller {
        uint32_t uid, gid;
        int32_t pid;
        uint32_t umask; /* where the request carries one */
        bool kill_sgid; /* what it writes takes setgid away also where the group may not execute: it is not of the group */
        bool keeps_setuid; /* fallocate: it has CAP_FSETID */
        bool in_window; /* only the clock says that this node is up to date: see call/admit.h */
        bool as_owner;  /* see op.as_owner */
        uint64_t victim; /* rmdir and rename: see op.victim */
};

/* Who a caller is, for a permission check that the kernel leaves out. */
struct fs_credentials {
        uint32_t uid, gid;
        uint32_t *groups; /* supplementary; malloc'ed */
        size_t n_groups;
        uint64_t capabilities; /* those that apply to the file in question */
};
bool fs_credentials_in_group(const struct fs_credentials *c, uint32_t gid);
static inline bool fs_is_capable(const struct fs_credentials *c, unsigned capability) { return (c->capabilities >> capability & 1) != 0; }

/* Attributes and how long the kernel may keep them. `seq`: the change_seq seen when this was built, for the check after the reply is written. */
struct fs_entry {
        uint64_t ino; /* 0: negative entry */
        struct attr attr;
        bool cacheable; /* false: timeout 0 (virtual files) */
        uint64_t seq;   /* of a negative entry: the parent's */
};
struct fs_open_out {
        uint64_t fh;
        bool keep_cache, direct_io, cache_readdir, noflush;
        bool nonseekable; /* has no position at all: no lseek, no pread, and readers do not wait for one another */
};
struct fs_lock_range {
        uint64_t start, end; /* inclusive */
        uint32_t type, pid;  /* F_RDLCK, F_WRLCK, F_UNLCK */
};

struct fs_reply {
        const struct fs_reply_ops *ops;
        uint64_t unique;
        void *ctx;
};
struct fs_reply_ops {
        void (*err)(struct fs_reply *r, int error); /* 0 or negative errno */
        void (*entry)(struct fs_reply *r, const struct fs_entry *e);
        void (*attr)(struct fs_reply *r, const struct fs_entry *e);
        void (*open)(struct fs_reply *r, const struct fs_open_out *o);
        void (*create)(struct fs_reply *r, const struct fs_entry *e, const struct fs_open_out *o);
        void (*write)(struct fs_reply *r, size_t n);
        void (*data)(struct fs_reply *r, const struct iovec *iov, int n_iov); /* read, readlink, readdir, getxattr, listxattr */
        void (*size)(struct fs_reply *r, size_t n);                           /* getxattr, listxattr with size 0 */
        void (*statfs)(struct fs_reply *r, const struct statvfs *st);
        void (*offset)(struct fs_reply *r, uint64_t offset); /* lseek */
        void (*lock)(struct fs_reply *r, const struct fs_lock_range *range);
        void (*poll)(struct fs_reply *r, unsigned events); /* POLLIN … */
        /* NULL: nobody wants to know. Before one of the others, and perhaps several times, of which the last counts: its operation was applied as
         * one of those up to `pos`, and in that epoch the answer waits for nothing that comes after it. Locks are held. */
        void (*placed)(struct fs_reply *r, struct position pos);
        /* NULL, or called before the `entry` of a lookup, under the state's read lock: a removal that follows can ask kernel_knows. */
        void (*found)(struct fs_reply *r, uint64_t ino);
        bool (*credentials)(const struct fs_caller *c, uint32_t file_uid, struct fs_credentials *ret); /* false or NULL: unknown. Not a reply; no lock is held */
};
/* Somebody polls a file that has nothing for him. One of the two is called, once, from any thread; the waker is gone then. */
struct fs_waker {
        void (*wake)(struct fs_waker *w); /* look again */
        void (*drop)(struct fs_waker *w); /* nobody has to */
};

#define FS_MEMBERS_MAX 64u
struct fs_member {
        uint32_t node;
        bool self;
        char name[64]; /* can stand in a path; each another */
};

struct fs_process {
        int32_t id, parent; /* of the process, not of a thread; parent 0: unknown */
        bool exited;
};

#define FS_LEASE UINT64_C(0xffffffff00000000) /* with the number of its connection, in place of an inode */
#define FS_NO_CONNECTION UINT32_MAX
struct fs_holder { /* who was granted a lock */
        uint64_t ino;  /* 0, or from FS_LEASE on: a lease */
        int32_t locker, opener; /* processes; 0: none */
        bool has_range;         /* false: version 0.3.0 has recorded it, and the rest is unknown */
        bool flock, exclusive;
        uint64_t start, end;
};

/* How far this node's copy can be trusted. If the node is primary in an epoch and nobody else answers early, it has every change that was
 * answered in that epoch. Whether a later epoch has begun without it shows only when an operation of its own, or an echo, is answered. */
struct fs_standing {
        uint64_t epoch; /* in which this node is primary; 0: it is not */
        unsigned early; /* enum early_answers */
        bool patient;   /* it is read-only, but requests with SUBMIT_PATIENT still wait for the quorum */
        bool hides_adoptions; /* a member would not tell its watchers that a published file was written */
};

/* What the request layer needs of the rest. */
struct fs_backend {
        /* Hands over an operation: encodes it under the next origin, steps the machine. The op and all it points to are copied before
         * the call returns. done is called once, from any thread, without locks, when it is stable or refused (possibly before submit
         * returns). token names it for withdraw, which knows only those that wait and ignores others. Calls in order are applied in
         * order. submit reserves the room in the store that the operation needs by itself; `reserved`, which the request layer reserved
         * for gathered writes, passes to it. When the operation has been applied, and before done, fs_applied is called with done_ctx.
         * fence: may be NULL; -ENOLCK if it is closed before the operation is sent, -ESTALE if it does not allow the epoch.
         * flags: enum submit_flag, of which some let done come before the operation is stable. */
        void (*submit)(void *ctx, struct op *op, struct fence *fence, unsigned flags, uint64_t reserved,
                       void (*done)(void *done_ctx, const struct op_result *result), void *done_ctx, uint64_t *ret_token);
        /* For the operations up to `upto` if its epoch is still the current one, otherwise for all that have been applied.
         * ordered: one of them was submitted after the caller began, and so follows all that other nodes had answered by then. */
        void (*barrier)(void *ctx, struct position upto, bool ordered, void (*done)(void *done_ctx, const struct op_result *result), void *done_ctx);
        /* Only with `standing`. done is called as for submit, once this node and its kernel have every change that was answered anywhere
         * before. Nothing is written. is_member: the others cannot have gone on without this node, which halves the wait. */
        void (*echo)(void *ctx, bool is_member, unsigned flags, void (*done)(void *done_ctx, const struct op_result *result), void *done_ctx);
        void (*keep_lost)(void *ctx, const struct op *op); /* saves one that was never sent as a conflict record; may be NULL */
        bool (*is_lazy)(void *ctx, const struct op *op); /* a WRITE or ADOPT would reach the disk late; without locks; may be NULL */
        void (*withdraw)(void *ctx, uint64_t token);
        errint_t (*reserve)(void *ctx, uint64_t bytes, bool frees); /* room in the store; -ENOSPC, -EROFS when not primary or failed */
        void (*release)(void *ctx, uint64_t bytes);
        errint_t (*writable)(void *ctx); /* 0, or -EROFS: no quorum, store failed */
        struct fs_standing (*standing)(void *ctx); /* under any lock; NULL: this node has the only copy */
        bool (*restriction)(void *ctx, char *buf, size_t size); /* for fs_restriction; may be NULL */
        const char *(*forbids)(void *ctx, const struct op *op); /* for fs_forbids; may be NULL */
        void (*before_rmdir)(void *ctx, const char *name); /* without locks; may wait; may be NULL */
        bool (*has_tree)(void *ctx);     /* under any lock; NULL: always. Without one the root answers EIO instead of looking empty */
        /* Tells the kernel to forget pages (and attributes) of an inode: an append that landed elsewhere, an orphan … Queued. */
        void (*invalidate_inode)(void *ctx, uint64_t ino);
        void (*arm)(void *ctx, uint64_t at_ms); /* fs_tick wanted at this monotonic time */
        void (*realtime)(void *ctx, struct timestamp *ret);
        uint64_t (*monotonic_ms)(void *ctx);
        void (*identify)(struct op_caller *caller); /* turns its pid from a thread into the process, and adds what is known of that */
        /* Text of virtual files and commands behind them: appended to e. name as in "status". */
        errint_t (*virtual_text)(void *ctx, const char *name, struct enc *e);
        void *ctx;
        /* Has the kernel been told of this inode, and not forgotten it? Then it lives on without a name until fs_forget, as O_PATH descriptors,
         * working directories and calls that found it by its path expect. NULL: there is no kernel. */
        bool (*kernel_knows)(void *ctx, uint64_t ino);
        /* Says n bytes in the cluster log. 0: done will be called, once, from any thread, without locks; an error: it will not. */
        errint_t (*say)(void *ctx, const struct op_caller *caller, uint8_t severity, const void *text, size_t n,
                        void (*done)(void *done_ctx, const struct op_result *result), void *done_ctx);
        /* Members, this node first; 0 (or NULL here): not known yet. What one of them says of itself (core/nodestatus.h); -ENOENT: no member. This node's own: value
         * NULL removes the key; errors as nodestatus_set. */
        size_t (*members)(void *ctx, struct fs_member *list);
        errint_t (*node_get)(void *ctx, uint32_t node, struct enc *e);
        errint_t (*node_set)(void *ctx, const char *key, const void *value, size_t n);
        void (*self)(void *ctx, uint32_t *ret_node, uint64_t *ret_incarnation); /* who this node is; NULL: locks do not come here */
        struct fs_process (*process)(int32_t pid); /* that this thread belongs to; NULL: each is a process without a parent */
        bool (*has_threads)(int32_t pid);          /* several, or it is unknown; NULL: each has one */
        /* Keeps a holder for the next daemon in `slot`, or in a new one if that is 0, and returns the slot. holder NULL frees it. Called
         * under a lock of fs, which serializes the calls. May be NULL. */
        unsigned (*record_holder)(void *ctx, unsigned slot, const struct fs_holder *holder);
        /* True only if the process and its descendants surely no longer have fs_holder.ino open on an earlier mount, or that lease's
         * connection. this_mount: nor on the present one. Without locks. May be NULL. */
        bool (*holder_has_closed)(void *ctx, int32_t pid, uint64_t ino, bool this_mount);
        /* The rest is used only with fs_config.clustered. */
        void (*close_notice)(void *ctx, const struct close_notice *notice); /* sends it to the other nodes */
        /* As invalidate_inode, but done is called, from any thread, once the kernel has dropped the pages. */
        void (*drop_pages)(void *ctx, uint64_t ino, void (*done)(void *done_ctx), void *done_ctx);
        bool (*is_shell)(int32_t pid);
};
struct fs_config {
        struct shared_state *state;
        struct fs_backend backend;
        struct metrics *metrics;
        uint64_t gather_ms;       /* 1000; fs_set_gather changes it */
        uint64_t gather_bytes_max; /* of one inode before it is flushed early; the file size limit bounds it anyway */
        bool posix_locks_local;   /* the kernel keeps locks by itself: noflush allowed */
        bool clustered;           /* other nodes may mount the tree */
        /* Regular files of a damaged database whose content is lost, ascending; stays the caller's until fs_free. Opening one answers EIO: an
         * empty file would be taken for the content by the next backup. */
        const uint64_t *damaged;
        size_t n_damaged;
        struct feed *feed; /* what FS_VIRTUAL_DIR/events shows; stays the caller's until fs_free. NULL: there is none */
        struct crash_table *crash_table; /* see fs/crash.h; stays the caller's until fs_free. NULL: there is none */
        struct crash_table *incomplete_table; /* likewise, for fs_inherit_incomplete. NULL: crash_table has those records */
        struct fs_root_files root_files; /* stay the caller's until fs_free */
};
struct fs;
struct fs *fs_new(const struct fs_config *config);
void fs_free(struct fs *fs); /* after fs_shutdown, when the backend has answered everything */
void fs_set_gather(struct fs *fs, uint64_t ms); /* also what is gathered already waits no longer than that */
void fs_tick(struct fs *fs, uint64_t now_ms);  /* flushes what has been gathered for gather_ms */
errint_t fs_limit(struct fs *fs, const char *setting, errint_t error); /* it refused a request: logs that soon, and returns error */
errint_t fs_writable(struct fs *fs); /* 0, -EROFS, or -ENOSPC if a full disk keeps the node from starting */
void fs_node_renamed(struct fs *fs); /* the symlinks `self` and `local` have new targets */
void fs_flush_all(struct fs *fs, void (*done)(void *ctx), void *ctx); /* everything gathered, unless that waits for a quorum */
void fs_shutdown(struct fs *fs, void (*done)(void *ctx), void *ctx);  /* the same, and whoever waits for a lock gets EINTR */
/* A local operation was applied (also when it was refused: result says so), state write lock held by the caller, before fs_changed of the same
 * seq: gathered bytes that it carried now come from the tree, new files are pinned before anybody can remove them, an operation that
 * came too late for an inode which lives on here as an orphan is applied to the orphan. done_ctx: as given to submit. */
void fs_applied(struct fs *fs, void *done_ctx, const struct op_result *result);
/* A barrier waits for what has been applied up to here, and for nothing that comes later. Not told of: it may wait for more. done_ctx: as given
 * to barrier; before its done. */
void fs_barrier_placed(struct fs *fs, void *done_ctx, struct position pos);
/* Another history has been taken over: the shared state is the new one, `old` the one before. State write lock held by the caller. Open
 * files keep what they can: their inodes are pinned in the new tree, or live on as orphans with the old content. Must come before `old` is freed.
 * Not so those whose numbers are lost_ino or above: the new history may have given them to other files. They are gone (-ESTALE). */
void fs_replaced(struct fs *fs, struct state *old, uint64_t lost_ino);
/* Right after that, under the same lock: changes that may have been answered early are not in the new history. */
void fs_lost_changes(struct fs *fs, const struct lost_change *lost, size_t n);
#define FS_WHOLE_TREE 0u
bool fs_take_loss(struct fs *fs, uint64_t ino); /* after a barrier for this inode, or FS_WHOLE_TREE: it has to report them */
void fs_forget_losses(struct fs *fs);           /* an administrator has applied or dropped their records */
/* The kernel has an inode of this number that is not the one it means now: nothing but forgetting it is asked rightly. Any thread, often. */
bool fs_is_gone(struct fs *fs, uint64_t ino);
/* Tells inodes apart that had one number, one after the other. The kernel is about to learn of the present one: fs_is_gone is false from now on. */
uint64_t fs_generation(struct fs *fs, uint64_t ino);
/* After an apply (any origin), without locks: open files and gathers learn of it. `local`: our own operation. Called in order of seq. */
void fs_changed(struct fs *fs, const struct change_set *changes, uint64_t seq, bool local);

/* The kernel is about to be told that the content of an inode was changed by seq; it has been. Till then it is shown the content and the size
 * from before. fs_telling: true when some of that was shown: answers that may be under way have to be waited for. fs_told: false when some
 * was shown since, so that it must be told once more, of all of the file; `last`: and what is shown from now on is new. */
bool fs_telling(struct fs *fs, uint64_t ino, uint64_t seq);
bool fs_told(struct fs *fs, uint64_t ino, uint64_t seq, bool last);
/* A reference to the content that a READ would show now, which counts as shown. NULL if there is none, or if a process of this node has the
 * file open for writing or has writes to it that are not applied yet. */
struct blob *fs_settled_content(struct fs *fs, uint64_t ino);

/* Another node asks whether a file that was written here has been closed. Without locks. */
void fs_close_asked(struct fs *fs, const struct close_notice *question);
void fs_claim_releasing(struct fs *fs, uint64_t ino); /* a notice with CLOSE_NOTICE_RELEASING has come */
void fs_release_idle_claims(struct fs *fs);           /* the mapping claims of files that are closed here */

/* All up to seq is stable, and it holds locks that were waited for, or this node has become primary. Without locks. */
void fs_locks_stable(struct fs *fs, uint64_t seq);

/* For a change that process pid asks for: its fence closes when a lock or lease that it is made under is lost. NULL if there is none.
 * Free it when the change has been answered. Without locks. */
struct fs_guard;
struct fs_guard *fs_guard_new(struct fs *fs, int32_t pid);
struct fence *fs_guard_fence(const struct fs_guard *g);
void fs_guard_free(struct fs_guard *g);
DEFINE_FREEP(fs_guard_free, struct fs_guard)
/* Between these two, process pid and its descendants make their changes under the lease of this owner. Without locks. */
void fs_lease_taken(struct fs *fs, uint64_t owner, int32_t pid, uint32_t connection);
void fs_lease_ended(struct fs *fs, uint64_t owner);
/* The process `locker` held the lock when the previous daemon ended. It is fenced until it closes the lock's descriptor. */
void fs_inherit_holder(struct fs *fs, const struct fs_holder *holder);
void fs_locks_stalled(struct fs *fs); /* the ring makes no progress: whoever waits for a lock gets ENOLCK */

/* An attribute that every inode has and no listing shows: "EPOCH SEQUENCE" of the last change of it or, of a directory, of anything below. The same as
 * before: nothing has changed. Another after every change, and perhaps when the daemon began anew or took another history over. */
#define FS_VERSION_XATTR "coterie.version"
#define FS_RESERVE_UNIT 4096u /* the backend rounds each reserve and release up to this, and ignores smaller ones */
#define FS_VIRTUAL_DIR ".coterie" /* in the root: hidden from readdir, reserved */
bool fs_is_virtual(uint64_t ino);

/* --- readers of the change feed who wait: from the thread that feed_on_wake wakes. */
bool fs_events_waiting(struct fs *fs); /* for something that is new */
void fs_events_serve(struct fs *fs);   /* answers those for whom there is */
void fs_events_end(struct fs *fs);     /* the mount is about to end: they are at the end of the file, now and from now on */

/* --- names */
void fs_lookup(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, struct fs_reply *r);
void fs_forget(struct fs *fs, uint64_t ino, uint64_t n);
void fs_create(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, uint32_t mode, int flags, struct fs_reply *r);
void fs_tmpfile(struct fs *fs, const struct fs_caller *c, uint64_t parent, uint32_t mode, int flags, struct fs_reply *r); /* reply: create */
void fs_mknod(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, uint32_t mode, uint32_t rdev, struct fs_reply *r);
void fs_mkdir(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, uint32_t mode, struct fs_reply *r);
void fs_symlink(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, const char *target, struct fs_reply *r);
void fs_link(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t parent, const char *name, struct fs_reply *r);
void fs_unlink(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, struct fs_reply *r);
void fs_rmdir(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, struct fs_reply *r);
void fs_rename(struct fs *fs, const struct fs_caller *c, uint64_t parent, const char *name, uint64_t new_parent, const char *new_name, unsigned flags, struct fs_reply *r);
void fs_readlink(struct fs *fs, const struct fs_caller *c, uint64_t ino, struct fs_reply *r);

/* --- attributes. set: which of the fields count (FS_SET_*). fh: 0 or an open file. */
enum { FS_SET_MODE = 1, FS_SET_UID = 2, FS_SET_GID = 4, FS_SET_SIZE = 8, FS_SET_ATIME = 16, FS_SET_MTIME = 32, FS_SET_ATIME_NOW = 64,
       FS_SET_MTIME_NOW = 128, FS_SET_KILL_SUID = 256, FS_SET_CTIME = 512 };
struct fs_set {
        unsigned set;
        uint32_t mode, uid, gid;
        uint64_t size;
        struct timestamp atime, mtime, ctime;
};
void fs_getattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, struct fs_reply *r);
void fs_setattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, const struct fs_set *s, uint64_t fh, struct fs_reply *r);
void fs_setxattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, const char *name, const void *value, size_t len, int flags, bool kill_sgid, struct fs_reply *r);
void fs_getxattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, const char *name, size_t size, struct fs_reply *r);
void fs_listxattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, size_t size, struct fs_reply *r);
void fs_removexattr(struct fs *fs, const struct fs_caller *c, uint64_t ino, const char *name, struct fs_reply *r);
void fs_statfs(struct fs *fs, struct fs_reply *r);

/* --- open files. fh is never 0. */
void fs_open(struct fs *fs, const struct fs_caller *c, uint64_t ino, int flags, bool kill_suid, struct fs_reply *r);
void fs_read(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, size_t n, struct fs_reply *r);
/* Of a virtual file, with the flags that the open file has now: where it has no end and nothing to read yet, this is answered later, or with -EAGAIN. */
void fs_read_virtual(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, size_t n, int flags, struct fs_reply *r);
void fs_poll(struct fs *fs, uint64_t ino, uint64_t fh, struct fs_waker *waker, struct fs_reply *r); /* waker: NULL: nobody will wait. Answered at once */
void fs_write(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t offset, const void *p, size_t n, int flags, bool kill_suid, bool writeback, struct fs_reply *r);
void fs_flush(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t lock_owner, struct fs_reply *r);
bool fs_handle_writes(uint64_t fh);
void fs_release(struct fs *fs, uint64_t ino, uint64_t fh, struct fs_reply *r);
void fs_fsync(struct fs *fs, uint64_t ino, uint64_t fh, bool datasync, struct fs_reply *r);
void fs_fallocate(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, int mode, uint64_t offset, uint64_t length, struct fs_reply *r);
void fs_lseek(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, int whence, struct fs_reply *r);

/* --- locks, where they hold on all nodes. Ranges are inclusive, type F_RDLCK, F_WRLCK or F_UNLCK; owner: the kernel's number for who has
 * it. Waiting ends with the lock, or EINTR. -EAGAIN, -EDEADLK; -ENOLCK also without a primary view. */
void fs_getlk(struct fs *fs, uint64_t ino, uint64_t owner, const struct fs_lock_range *range, struct fs_reply *r); /* reply: lock */
void fs_setlk(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t owner, const struct fs_lock_range *range, bool wait, struct fs_reply *r);
void fs_flock(struct fs *fs, const struct fs_caller *c, uint64_t ino, uint64_t fh, uint64_t owner, uint32_t type, bool wait, struct fs_reply *r);

/* --- directories. The filler packs one entry; false: full. `plus` entries carry attributes and count as lookups, except "." and "..", whose
 * e->ino is 0 (attr is filled). The filler is called under the state's read lock: it copies and returns. */
void fs_opendir(struct fs *fs, const struct fs_caller *c, uint64_t ino, struct fs_reply *r);
void fs_releasedir(struct fs *fs, uint64_t ino, uint64_t fh, struct fs_reply *r);
void fs_fsyncdir(struct fs *fs, uint64_t ino, struct fs_reply *r); /* the full barrier */
typedef bool (*fs_fill_fn)(void *ctx, const char *name, size_t len, uint64_t cookie, uint32_t mode, const struct fs_entry *e /* NULL without plus */, uint64_t ino);
errint_t fs_readdir(struct fs *fs, uint64_t ino, uint64_t fh, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx); /* answered at once */

/* Barrier and waiting. fs_interrupt: the caller of request `unique` was signalled; if it still waits a moment later, it is answered. */
void fs_interrupt(struct fs *fs, uint64_t unique);
/* After the reply was written to the kernel: true when the inode changed since it was built (seq), so that it must be invalidated again. */
bool fs_changed_since(struct fs *fs, uint64_t ino, uint64_t seq);
errint_t fs_path_now(struct fs *fs, uint64_t ino, char *ret_path, size_t size); /* one of its paths in the tree */
errint_t fs_name_of(struct fs *fs, uint64_t ino, uint64_t *ret_dir, char ret_name[LIMIT_NAME + 1]); /* likewise */
/* If a caller has reached the inode by a path that leads elsewhere by now, replaces *path by that; both malloc'ed. Under any lock. */
void fs_stale_path(struct fs *fs, uint64_t ino, char **path);
/* Regular files of the tree that a process of this node has open, also those without a name. No lock is held while `fn` runs. */
bool fs_is_open_file(struct fs *fs, uint64_t ino);
void fs_each_open_file(struct fs *fs, void (*fn)(void *ctx, uint64_t ino), void *ctx);
bool fs_is_linked(struct fs *fs, uint64_t ino); /* the inode has a name in the tree */
/* What a name leads to right now; 0: it is not there. Open: by a process of this node. */
uint64_t fs_name_now(struct fs *fs, uint64_t dir, const char *name, size_t len, bool *ret_is_dir, bool *ret_is_open);
