/* notify_internal.h: what the parts of the notification pool share. Private to notify*.c. */
#pragma once

#include "notify.h"

#include "known.h"

#define INODE_THREADS 2u
#define NAME_THREADS 4u
#define NOTIFY_NAME_WAIT_NS UINT64_C(5000000) /* a name that takes longer may be held up: see notify.h */
#define NOTIFY_ROUNDABOUT_NS UINT64_C(100000000) /* one that takes longer may be held up by way of several locks */
#define NOTIFY_PATIENCE_NS UINT64_C(500000000) /* nothing waits longer for a process that does not run, whatever notify_set_patience says */
#define NOTIFY_VEXED_NS UINT64_C(5000000000) /* when that was in vain, nothing waits for one for so long */

struct task;
struct queue {
        struct task *head, **tail;
};
struct batch { /* a change set on its way */
        uint64_t seq, generation;
        struct queue inodes; /* run by one task, behind the fence */
        bool everything;     /* that task forgets all inodes instead */
        size_t remaining;    /* tasks: that one, and its names */
        bool ready;
        void (*done)(void *ctx, uint64_t seq);
        void *ctx;
        struct batch *next;
};
struct task {
        uint64_t ino; /* of a name: its directory; 0: all of the batch's inodes */
        int64_t offset, length;
        uint64_t queued_ns; /* a name: by notify_watched_ns */
        struct batch *batch; /* NULL: nobody waits; of a running name: an epoch has settled it */
        void (*done)(void *ctx); /* an inode without a batch: called afterwards, if not NULL */
        void *ctx;
        struct task *next;
        bool drop;    /* a name: not only asked for again */
        bool content; /* an inode: until it is notified, its content is shown as it was before */
        uint8_t name_len;
        char name[];
};
struct slot { /* a thread that expires names, and what it is at */
        struct task *task;
        uint64_t started_ns;  /* by notify_watched_ns */
        _Atomic bool sending; /* it is in the kernel, or about to be */
        int stat_fd;          /* tells whether it runs; -1: nothing tells */
};
struct notify {
        struct fuse_edge *edge;
        struct known *known;
        _Atomic uint64_t generation, seq;
        _Atomic uint64_t patience_ns;
        _Atomic uint64_t vexed_ns; /* when somebody was waited for in vain; 0: never */
        _Atomic uint64_t lost_ns;  /* for so long the monitor did not get to look */
        pthread_mutex_t lock; /* guards all that follows */
        pthread_cond_t inode_work, name_work, monitor_work;
        struct queue inodes, names, doubts;
        struct slot slots[NAME_THREADS];
        unsigned next_slot;
        struct batch *first, **last; /* in order of seq */
        bool draining, stopping, monitor_sleeps;
        uint64_t woken_ns; /* while the monitor sleeps: when it was told not to; 0: it was not */
        pthread_t threads[INODE_THREADS + NAME_THREADS + 1];
        unsigned n_threads;
};

uint64_t notify_now_ns(void);
/* The clock by which names are late: it stands still while the monitor does not get to look, as on a machine that was stopped. */
uint64_t notify_watched_ns(const struct notify *n);
/* How long a process that does not run is waited for: `usual_ns` when that was in vain lately. */
uint64_t notify_patience_ns(const struct notify *n, uint64_t usual_ns);
void notify_vexed(struct notify *n, uint64_t waited_ns); /* it was in vain */
void queue_init(struct queue *q);
void queue_add(struct queue *q, struct task *t);
struct task *queue_take(struct queue *q, struct task **link); /* NULL when there is none at link */
void queue_clear(struct queue *q);
struct task *task_new(uint64_t ino, struct batch *b, const char *name, size_t len);

/* With the lock held: a task of the batch is done; the monitor has something to look at; call what is done, in order (the lock is released
 * around each call). */
void batch_settle(struct notify *n, struct batch *b);
void monitor_wake(struct notify *n);
void batches_drain(struct notify *n);

/* Threads; argument: the struct notify. */
void *notify_inode_main(void *n);
void *notify_name_main(void *n);
void *notify_monitor_main(void *n);

/* notify_inode.c */
bool workers_passed(const struct fuse_edge *e, uint64_t generation); /* none builds or writes an answer that began before the change set */
void notify_inode_surely(struct notify *n, uint64_t ino, int64_t offset, int64_t length);
void notify_inode_once(struct notify *n, uint64_t ino, int64_t offset, int64_t length); /* likewise, after an epoch was raised: never waits */
/* Tries inodes in doubt once more. The lock is held, and released while sending. */
void notify_doubts(struct notify *n);
/* notify_name.c */
bool names_waiting(const struct notify *n);
