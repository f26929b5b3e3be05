/* edge.h: what the parts of the kernel edge share. Private to src/fuse.
 *
 * Threads: workers block in read(2) of /dev/fuse and run one request each; replies come from them or from whoever finishes an
 * operation; the notification pool (notify.h) talks to the kernel on its own. Lock order: under the pool's lock those of
 * known.h, dentries.h, pause.h, deferred.h, parking and the request layer's past (fs_told), and under parking that of dentries.h; else none is taken under another. */
#pragma once

#include "base/crash_table.h"
#include "crew.h"
#include "cache/dentries.h"
#include "fuse/replay.h"

#define FUSE_USE_VERSION 314
#include <fuse_lowlevel.h>
#include <linux/fuse.h>
#include <pthread.h>
#include <stdatomic.h>

/* What linux/fuse.h of protocol 7.38 does not know yet. */
#define INIT2_HAS_EXPIRE_ONLY (1u << 3)
#define EXPIRE_ONLY_MINOR 38u
#define NOTIFY_PRUNE 9
#define NOTIFY_PRUNE_MINOR 45u

#define EDGE_THREADS_MAX 16u
#define EDGE_READERS 1u /* workers that never wait for the disk: see hold.h */
#define EDGE_MAX_WRITE (1024u * 1024u)
#define EDGE_MAX_PAGES_OLD 32u            /* of a request, in kernels without FUSE_MAX_PAGES */
#define EDGE_HEADROOM 64u                 /* in front of a request: room to move its header up */
#define EDGE_REQUEST_HEAD 4096u           /* headers and names in front of a WRITE's payload; READDIR fills what lies behind */
#define REPLAY_FORMERS 4u
#define EDGE_FOREVER_S UINT64_C(1000000000)

struct deferred;
struct notify;
struct hold;
struct pauses;
struct retries;
struct revalidator;
struct mount_id { /* tells a mount from another at the same place */
        unsigned dev_major, dev_minor;
};

/* What a reply tells its caller about the tree: see cache/deferred.h. */
struct shown {
        enum { SHOWN_NOTHING, SHOWN_INODE, SHOWN_LISTING, SHOWN_ABSENCE, SHOWN_VERSION } kind;
        uint64_t ino;     /* of an absence: the directory */
        const char *name; /* of an absence */
};

/* A request under way. The request layer holds on to `reply`; everything else is the edge's. What says "parking" is protected by
 * the lock of that name in reply.c, except in the submitting thread while it submits. */
struct edge_req {
        struct fs_reply reply;
        struct fs *fs;
        struct fuse_edge *edge; /* parking: NULL when the edge has stopped and given the answer itself */
        fuse_req_t req;         /* parking: NULL as well then */
        uint64_t ino;           /* of the request */
        bool is_dir;            /* an OPENDIR: what to undo when nobody waits for the answer any more */
        bool loses_setuid;      /* a WRITE that changes the mode */
        bool fleeting;          /* the kernel must not keep the attributes of its answer */
        struct shown shown;     /* only of a request that does not wait */
        const char *name;       /* of a LOOKUP */
        bool counted;           /* a LOOKUP whose inode is known already (known.h) */
        bool names_directory;   /* a RENAME: the kernel has a directory under one of its names */
        uint64_t since;         /* of a LOOKUP: dentries_clock before it began */
        struct dentry_op *op;   /* the change of a name that it asks for; NULL: none */
        struct crash_record *record, *name_records[2]; /* until the answer is written */
        bool waits;             /* may be answered later: on the heap */
        bool answered;          /* parking */
        bool parked;            /* parking: in edge->parked, answered from another thread */
        bool elsewhere;         /* in the copy that is answered: by a thread that edge->replying counts */
        enum request_kind kind;
        uint64_t taken_ns; /* when it was read */
        uint64_t locks[2]; /* inodes whose locks the kernel keeps until the answer, and may keep others; 0, 0: it keeps none */
        /* The operation's place in the order, epoch 0: not known; written by the executor. Read where being wrong once does no harm. */
        _Atomic uint64_t placed_epoch, placed_seq;
        struct edge_req *next, *prev;
};

struct worker {
        struct fuse_edge *edge;
        pthread_t thread;
        bool started;
        char *memory; /* EDGE_HEADROOM, then the request */
        size_t allocated; /* of `memory`: whole pages of this machine, which it shares with nothing */
        size_t size;
        struct fuse_in_header *header; /* in the crash table, where the kernel writes it; NULL: there is none */
        const struct fuse_in_header *raw; /* the request that is being handled, as the kernel sent it */
        uint32_t setxattr_flags;          /* of a SETXATTR with the extended header */
        bool tmpfile;                     /* it is a TMPFILE, told to libfuse as a CREATE of the same layout */
        struct edge_req *submitting;      /* being handed to the request layer by this thread right now */
        struct edge_req *spare;           /* for the next one: most are answered at once */
        enum request_kind kind;           /* of the request that is being handled */
        uint64_t taken_ns;                /* when it was read */
        _Atomic uint64_t busy_ns;         /* the same for other threads; 0: it has no request */
        uint64_t warm_until_ns;           /* 0: `memory` holds no pages of a large request */
        bool elsewhere;                   /* it is answered, and measured, by another thread */
        /* 0, or the generation of change sets when this thread began a request whose reply the kernel will keep: see notify.h. */
        _Alignas(64) _Atomic uint64_t active;
};
extern _Thread_local struct worker *worker_self; /* NULL in threads that are not workers */

/* See fuse/replay.h and replay.c. */
struct replay_held {
        uint64_t dir, ino; /* ino: the decoy's, or of REPLAY_INODE */
        char name[LIMIT_NAME + 1];
        size_t len;
        enum replay_face face;
        uint64_t seq;
        bool asked; /* by others, since it was known not to be cached */
};
struct replay {
        _Atomic int32_t caller;
        _Atomic bool active;
        _Atomic uint64_t breaking; /* see fuse_replay_breaking */
        _Atomic uint64_t asked_ns; /* when the caller sent its last request */
        pthread_mutex_t lock; /* all that follows. A leaf */
        pthread_cond_t idle;
        int caller_pidfd;
        struct crash_record *caller_record;
        struct {
                int32_t pid;
                int pidfd;
        } formers[REPLAY_FORMERS]; /* callers of daemons that crashed; set before the workers start */
        size_t n_formers;
        struct replay_held names[REPLAY_NAMES];
        size_t n;
        uint64_t decoys; /* numbers given out */
        uint64_t made;   /* the decoy that was created; 0: none */
        bool granted;    /* the inode that moves has got a lifetime */
        bool patient, answered, again, stopping;
        unsigned telling; /* threads that talk to the kernel for a replay */
};

struct fuse_edge {
        struct fuse_edge_config config; /* strings are our own */
        char *mountpoint;               /* resolved */
        struct mount_id mount;
        bool mounted;
        _Atomic bool aborted; /* the connection has ended, but the mount is still there */
        int fd; /* the session's, which closes it */
        struct fuse_session *session;

        /* Settled while INIT is answered, before any other request. */
        unsigned max_write;
        bool setxattr_ext;
        bool expire, prune; /* names can be expired, not only dropped; what nobody uses can be dropped */
        uint64_t entry_valid_s, attr_valid_s;

        struct worker *workers;
        unsigned n_workers; /* the last one has no thread: see worker_feed */
        _Atomic bool dismissed; /* the workers are to end */
        struct crew crew;
        struct notify *notify;
        struct dentries *dentries;
        struct pauses *pauses;
        struct deferred *deferred;
        struct retries *retries;
        struct revalidator *revalidator;
        struct refresher *refresher;
        struct replay replay;
        struct hold *hold;
        struct enc init; /* the kernel's INIT request, for a successor */
        bool adopted;    /* an earlier daemon has answered it */
        bool caches_stale; /* a notification was dropped during a restart */

        pthread_mutex_t lock;
        pthread_cond_t changed;
        bool ready, ended, stopping; /* protected by lock */
        errint_t end_error;          /* protected by lock */
        unsigned running;            /* protected by lock: workers */
        struct edge_req *parked;     /* parking */
        unsigned replying;           /* parking: answers being written by threads that are not workers */
        bool refusing;               /* parking: what cannot be answered at once gets EIO */
};

/* mount.c */
/* As fuse_mount_check, but dead mounts are detached. ret_path: absolute, without symlinks. */
errint_t edge_mount_prepare(const char *mountpoint, char **ret_path, char *reason, size_t reason_size);
errint_t edge_mount(const struct fuse_edge_config *config, const char *path, int *ret_fd, struct mount_id *ret_id, char *reason, size_t reason_size);
/* Writes back mapped pages and unmounts, lazily when busy: false then, for somebody goes on using it. Does nothing when another mount is
 * there by now. */
bool edge_unmount(const char *path, struct mount_id id);
/* And is the topmost at this resolved path. It does not look the path up, which would make an automounter start the next daemon. */
bool edge_is_mounted(const char *path, struct mount_id id);
bool edge_leads_to_mount(const char *mountpoint, struct mount_id id); /* the same for any path; asks no filesystem */
/* A file is read in as few requests as it is written in. After INIT. */
void edge_readahead(struct mount_id id);
/* Ends the connection, whoever uses it: their calls fail with ENOTCONN from now on. */
errint_t edge_abort(int session_fd, struct mount_id id); /* session_fd -1: the caller knows that the session lives */

/* handover.c */
void edge_feed_held(struct fuse_edge *e, bool may_hold); /* see worker_feed */

/* crash.c */
void edge_record_mount(struct fuse_edge *e); /* once INIT is answered */
/* The caller removes these when it has written the answer. */
struct crash_record *edge_record_request(struct crash_table *t, const struct fuse_in_header *in);
struct crash_record *edge_record_name(struct crash_table *t, struct dentry_name name);

/* init.c */
void edge_init(void *userdata, struct fuse_conn_info *conn); /* fuse_lowlevel_ops.init */
void edge_init_patch(struct fuse_edge *e, const struct fuse_init_in *in, size_t in_len, struct fuse_init_out *out, size_t out_len);

/* edge.c */
struct fuse_edge *edge_new(const struct fuse_edge_config *config);
errint_t edge_session_adopt(struct fuse_edge *e); /* for e->fd and e->init; starts no worker */
errint_t edge_workers_start(struct fuse_edge *e);
void edge_workers_dismiss(struct fuse_edge *e); /* ends them; the connection stays, and no request is lost */

/* worker.c */
#define WORKER_SIGNAL SIGURG /* interrupts a worker's read(2) */
/* Handles a request that was read earlier, on the calling thread. One thread at a time. `may_hold`: as if it were read now. */
void worker_feed(struct fuse_edge *e, const void *request, size_t n, bool may_hold);
void *worker_main(void *worker);
void worker_end(struct fuse_edge *e, errint_t error);

/* measure.c */
enum request_kind edge_request_kind(uint32_t opcode);
void edge_measure(struct fuse_edge *e, enum request_kind kind, uint64_t unique, uint64_t ns); /* ns: from being read to its answer */

/* request.c */
extern const struct fuse_lowlevel_ops edge_ops;
/* dir.c */
void edge_op_readdir(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);
void edge_op_readdirplus(fuse_req_t req, fuse_ino_t ino, size_t size, off_t off, struct fuse_file_info *fi);

/* reply.c */
extern const struct fs_reply_ops edge_reply_ops, edge_self_ops;
void edge_sync_begin(struct edge_req *q, fuse_req_t req); /* answered before the call returns: may lie on the stack */
struct edge_req *edge_req_begin(fuse_req_t req);          /* may be answered later */
void edge_req_end(struct edge_req *q);                    /* after it was handed to the request layer */
bool edge_req_interrupt(struct fuse_edge *e, uint64_t unique); /* false: no such request waits */
void edge_req_wait_all(struct fuse_edge *e, const struct timespec *until); /* CLOCK_MONOTONIC */
/* Whether a request that keeps this directory's lock, or keeps any and has waited since then, may be answered only when the kernel was told
 * of the change set. */
bool edge_req_needs(struct fuse_edge *e, uint64_t seq, uint64_t dir, uint64_t since_ns);
bool edge_req_holds(struct fuse_edge *e, uint64_t dir); /* a waiting request holds this directory's lock; 0: any lock */
/* Answers the GETATTR of thread `pid` that a pause has held, or defers the answer. */
void edge_end_paused_getattr(struct fuse_edge *e, struct edge_req *q, int32_t pid);
void edge_req_orphan_all(struct fuse_edge *e);            /* answers EIO to all that wait, and waits for answers under way */
/* `cache_name`: the name was granted by the table of names. The caller counts the inode with notify_known. */
bool edge_entry_of(const struct fuse_edge *e, uint64_t ino, struct fs_entry *ret); /* false: there is no such inode */
/* Whether the kernel may cache a name that it is about to be told. `since`: see dentries_grant. */
bool edge_grant(struct fuse_edge *e, struct dentry_name name, const struct fs_entry *entry, uint64_t since);
void edge_entry_out(const struct fuse_edge *e, const struct fs_entry *entry, bool cache_name, struct fuse_entry_out *out);
struct dentry_value edge_dentry_value(const struct fs_entry *entry);
