/* notify_internal.h: what the parts of the notification pool share. Private to notify*.c and moved.c. */
#pragma once

#include "notify.h"

#include "deferred.h"
#include "expired.h"
#include "known.h"
#include "pause.h"
#include "refresh.h"
#include "revalidate.h"

#include <glib.h>

#define INODE_THREADS REFRESH_THREADS
#define NAME_THREADS 4u
#define NOTIFY_NAME_WAIT_NS UINT64_C(5000000) /* a name that takes longer may be held up: see notify.h */
#define NOTIFY_ROUNDABOUT_NS UINT64_C(100000000) /* one that takes longer may be held up by way of several locks */
#define NOTIFY_PATIENCE_NS UINT64_C(500000000) /* nothing waits longer for a process that does not run, whatever notify_set_ack_timeout says */
#define NOTIFY_VEXED_NS UINT64_C(5000000000) /* when that was in vain, nothing waits for one for so long */
#define NOTIFY_REPLAY_NS UINT64_C(2000000000) /* how long a moved directory waits for an idle herald */

enum name_job {
        NAME_CHANGED, /* another node changed the name: invalidate it if it differs from the tree */
        NAME_COMPARE, /* the same, when it is not known what changed */
        NAME_EXPIRE,  /* make the kernel ask again even if the name is right */
        NAME_RELEASE, /* the name is expired, but keeps a removed inode in the kernel */
        NAME_EVICT,   /* make room in the table of names */
        NAME_BARRIER, /* only wait for the directory's lock */
};
struct task;
struct queue {
        struct task *head, **tail;
};
struct batch { /* a change set on its way */
        uint64_t seq, generation;
        struct queue inodes; /* run by one task, behind the fence */
        struct task **part;  /* while `inodes` is filled: where the tasks of the current part of the change set begin */
        bool everything;     /* that task forgets all inodes instead */
        size_t remaining;    /* tasks: that one, and its names */
        bool ready;
        bool transaction; /* replies wait for it (deferred.h) */
        void (*done)(void *ctx, uint64_t seq);
        void *ctx;
        struct batch *next;
};
struct task {
        uint64_t ino; /* of a name: its directory; 0: all of the batch's inodes */
        int64_t offset, length;
        uint64_t queued_ns; /* a name, or an inode in doubt: by notify_watched_ns */
        uint64_t lookups;   /* an inode in doubt: its known_count at that time */
        struct batch *batch; /* NULL: nobody waits; or the name's directory is paused instead */
        void (*done)(void *ctx); /* an inode without a batch: called afterwards, if not NULL */
        void *ctx;
        struct task *next;
        enum name_job job;
        uint64_t removed;    /* the inode that has lost the name; 0: none */
        uint64_t replay_seq; /* the name is left alone until replays have got this far */
        uint64_t replay_ns;  /* or until replay_clock_ns has got this far */
        bool pauses;         /* pause its directory at once */
        struct revalidation *revalidation; /* NULL: not tried */
        uint64_t stamp;                    /* of the name when that began */
        bool paused;         /* it holds a pause of its directory */
        bool content; /* an inode: until it is notified, its content is shown as it was before */
        bool grows;   /* and that content is shorter */
        bool rights;  /* an inode: the kernel has to fetch its attributes (refresh.h) */
        uint8_t name_len;
        char name[];
};
struct slot { /* a thread that expires names, and what it is at */
        uint64_t started_ns;  /* by notify_watched_ns */
        uint64_t since;       /* dentries_clock before it looked at its name */
        _Atomic bool sending; /* it is in the kernel, or about to be */
        int stat_fd;          /* tells whether it runs; -1: nothing tells */
};
struct lane { /* the name tasks of one directory, in order */
        uint64_t dir;
        struct queue tasks;
        struct slot *slot;      /* the thread that serves it; NULL: none */
        size_t awaited, paused; /* tasks with a batch; with a pause */
        uint64_t applied_stamp; /* the kernel has applied the replies up to this stamp of dentries.h */
        bool wants_pause;
        bool probe; /* take the directory's lock once, even if no task is ready */
        GList link;
};
struct notify {
        struct fuse_edge *edge;
        struct known *known;
        struct expired *expired;
        _Atomic uint64_t generation, seq;
        _Atomic uint64_t ack_timeout_ms;
        _Atomic bool recovering;   /* from a crash: no request is answered yet, and all inodes are invalidated afterwards */
        _Atomic uint64_t vexed_ns; /* when somebody was waited for in vain; 0: never */
        _Atomic uint64_t lost_ns;  /* for so long the monitor did not get to look */
        uint64_t request_seen_ns;  /* the monitor's: when it last saw a request that holds a lock */
        pthread_mutex_t lock; /* guards all that follows */
        pthread_cond_t inode_work, name_work, monitor_work;
        struct queue inodes, doubts;
        GHashTable *lanes; /* by directory; a lane has tasks or a thread */
        GQueue lane_order;
        size_t evicting; /* tasks of NAME_EVICT */
        bool replays;    /* see fuse_replay_enable */
        uint64_t replayed_seq;
        uint64_t replay_clock_ns; /* runs slowly while the herald is at work, or held up by a lock */
        struct slot slots[NAME_THREADS];
        unsigned next_slot;
        struct batch *first, **last; /* in order of seq */
        bool transaction_begun;      /* by notify_transaction, and notify_changes has not followed yet */
        bool draining, stopping, monitor_sleeps, monitor_hurries;
        uint64_t woken_ns; /* while the monitor sleeps: when it was told not to; 0: it was not */
        pthread_t threads[INODE_THREADS + NAME_THREADS + 1];
        unsigned n_threads;
};

uint64_t notify_now_ns(void);
/* The clock by which names are late: it stands still while the monitor does not get to look, as on a machine that was stopped. */
uint64_t notify_watched_ns(const struct notify *n);
/* How long a process that does not run is waited for: `usual_ns` when that was in vain lately. */
uint64_t notify_patience_ns(const struct notify *n, uint64_t usual_ns);
uint64_t notify_full_patience_ns(const struct notify *n); /* as if no wait had been in vain */
void notify_vexed(struct notify *n, uint64_t waited_ns); /* it was in vain */
void queue_init(struct queue *q);
void queue_add(struct queue *q, struct task *t);
struct task *queue_take(struct queue *q, struct task **link); /* NULL when there is none at link */
void queue_clear(struct queue *q);
struct task *task_new(uint64_t ino, struct batch *b, const char *name, size_t len);

/* With the lock held: a task of the batch is done; the monitor has something to look at; call what is done, in order (the lock is released
 * around each call). */
void batch_settle(struct notify *n, struct batch *b);
void monitor_wake(struct notify *n, bool hurry);
void batches_drain(struct notify *n);

/* Threads; argument: the struct notify. */
void *notify_inode_main(void *n);
void *notify_name_main(void *n);
void *notify_monitor_main(void *n);

/* notify_inode.c */
bool workers_passed(const struct fuse_edge *e, uint64_t generation); /* none builds or writes an answer that began before the change set */
/* If patience ends, `b` waits for the inode's names instead. It may be NULL. */
void notify_inode_surely(struct notify *n, struct batch *b, uint64_t ino, int64_t offset, int64_t length);
void notify_inode_once(struct notify *n, uint64_t ino, int64_t offset, int64_t length); /* never waits */
/* Tries inodes in doubt once more. The lock is held, and released while sending. */
void notify_doubts(struct notify *n);

/* notify_name.c */
static inline struct dentry_name task_name(const struct task *t) {
        return (struct dentry_name){.dir = t->ino, .text = t->name, .len = t->name_len};
}
bool name_is_current(struct fs *fs, struct dentry_name name, struct dentry_value cached); /* without the lock */
/* With the lock held. */
struct task *name_task(struct dentry_name name, struct batch *b, enum name_job job);
void name_queue(struct notify *n, struct task *t);
bool name_is_ready(const struct notify *n, const struct task *t);
struct lane *lane_find(const struct notify *n, uint64_t dir);
void names_clear(struct notify *n); /* after the threads have ended */

/* moved.c. With the lock held: the first replay that the directory waits for; 0: none. */
uint64_t moved_next_replay(const struct notify *n, uint64_t ino);

/* notify_plan.c. With the lock held: */
/* Returns whether a queued task will also invalidate the directory's attributes and listing. */
bool plan_entry(struct notify *n, struct batch *b, const struct change_set *s, const struct change *c);
void plan_rename(struct notify *n, struct batch *b, struct dentry_name from, struct dentry_name to);
/* Without it: every cached name that differs from the tree; every cached name of an inode. */
void plan_all(struct notify *n, struct batch *b);
void plan_inode(struct notify *n, struct batch *b, uint64_t ino);
void plan_lookup(struct notify *n, struct batch *b, uint64_t ino); /* expires one name of it, without a search */
