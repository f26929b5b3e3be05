/* internal.h: what the files of this folder share. Private to fs.
 *
 * A node is an inode in use: open, or with gathered writes, or with operations under way. A flight is an operation under way. A gate
 * is a request that waits for flights (close, fsync, truncation). A handle is an open file or directory.
 *
 * Lock order: shared_state -> node->lock -> dirty_lock -> shard->lock. Leaves, of which one is held at a time: waiting_lock, handles_lock,
 * handle->lock, past_lock, gone.lock, events.lock, locks_lock (but handles_lock is taken under it), owed_lock. Nothing of the backend is called, and no reply, while any of them is held.
 * The lock of lock_budget.h comes after shared_state; that of budget.h after all others.
 *
 * write/flight.h describes the life of a flight, and the order in which those of one inode are sent. */
#pragma once

#include "base/acl.h"
#include "write/edit.h"
#include "fs/fs.h"
#include "handle_record.h"
#include "handle_table.h"
#include "lock/guard.h"
#include "lock/lock_budget.h"
#include "lock/mapping.h"
#include "write/allocations.h"
#include "write/incomplete.h"
#include "write/path_use.h"
#include "write/redirect.h"
#include "write/retry.h"
#include "write/sequence.h"
#include "write/unchanged.h"
#include "write/unreported.h"
#include "temp/temp.h"
#include "limits/unlinked.h"
#include "write/waiting.h"
#include "write/writers.h"

#include <glib.h>
#include <pthread.h>
#include <string.h>
#include <sys/stat.h>

#define FS_SHARDS 64u
#define GATHER_RUN_MAX (1 * MIB)      /* bytes of sequential writes kept aside before they go into the view */
#define GATHER_RUN_DIRECT (128 * KIB) /* a write of at least this goes there at once */
#define GATHER_RESERVE (64 * KIB)     /* room in the store is asked for in such steps */
#define XATTR_CAPABILITY "security.capability"

struct shared_state {
        pthread_rwlock_t lock; /* guards state and all below it */
        struct state state;
};

struct flight;
struct gate;
struct handle;
struct lock_request;

/* --- nodes */

/* Sequential writes, not yet in the view: a write(2) of a few bytes costs a copy of them, not a new version of the content. */
struct run {
        uint64_t offset;
        size_t len, cap;
        uint8_t *data;
};
struct gather {
        bool dirty; /* something is gathered, be it new times alone */
        struct edit edit;
        struct run run;
        struct timestamp time; /* of the last write: what stat shows, and what the operation will carry */
        bool kill_suid, drop_caps, caps_seen; /* caps_seen: whether there are any to drop was looked up */
        bool kill_sgid;       /* setgid that means no execution: taken away by an operation of its own, to plain_mode */
        uint32_t plain_mode;
        struct op_caller caller;
        uint64_t kernel_offset; /* of an append: where the kernel put the first byte in its cache */
        uint64_t reserved;      /* room in the store */
        struct redirect redirect;
        struct unchanged unchanged;
        struct fs_guard *guard;
        GSList *sequences;
};
struct node {
        struct fs *fs;
        uint64_t ino;
        unsigned refs; /* protected by the shard's lock */
        pthread_mutex_t lock;
        /* All below is protected by lock. */
        unsigned open;    /* handles */
        bool pinned;      /* in the tree, once, while there are handles; changes under the state's write lock */
        bool tmpfile;     /* O_TMPFILE, not linked yet */
        _Atomic bool removed_here; /* if it has no name: no other node took the last one */
        _Atomic(char *) revoked; /* the path at which TXN_REVOKE has replaced it, or NULL; freed under the state's write lock */
        _Atomic bool gone; /* its number may be another file's: written under both locks, and under the state's. -ESTALE for whoever has it */
        _Atomic bool overlay; /* written under lock: readers look without it whether they need it at all */
        _Atomic unsigned fsyncs;      /* under way; needs no lock, nor does: */
        _Atomic uint64_t applied_seq; /* of its last flight */
        struct holders holders;
        _Atomic(const struct handle *) withdrawn; /* whose held truncation was withdrawn, until the next local change; only compared */
        GSList *opening; /* see redirect.h */
        struct writers writers;
        struct retry retry;
        struct mapping mapping;
        struct temp_mark temp;
        struct gather g;
        /* The content as this node's processes see it: base, the tree's when it was made, with flights not yet applied and the
         * gathered edit laid over it. Valid if base is still the tree's. */
        struct blob *base, *view;
        bool view_valid;
        bool view_stale; /* something that it shows was refused: make it again, from its own bytes */
        uint64_t growth; /* bytes by which the view is larger than base, part of fs->growth */
        uint32_t owner;  /* for whom they count in fs->owed; 0: for nobody */
        uint64_t owed;   /* so many of them */
        struct flight *queue, **queue_tail;
        bool pumping, pump_again;
        errint_t error;          /* of the last operation that failed late */
        uint64_t error_seq;      /* counts them */
        bool error_seen;         /* somebody was told */
        _Atomic bool listed;     /* in fs->dirty; written under dirty_lock */
        uint64_t deadline_ms;    /* of what is gathered now. Protected by dirty_lock, as is: */
        GList *dirty_link;       /* where it is listed */
};
struct shard {
        pthread_mutex_t lock;
        GHashTable *nodes; /* ino -> struct node; protected by lock */
};

/* It has no name, not even a temporary one. State's lock held. */
static inline bool node_is_unlinked(const struct node *n, const struct tree *t) { return n->temp.overhead == 0 && tree_is_orphan(t, n->ino); }
struct node *node_get(struct fs *fs, uint64_t ino);  /* found or made; a reference */
struct node *node_find(struct fs *fs, uint64_t ino); /* NULL: none */
struct node *node_ref(struct node *n);
void node_unref(struct node *n); /* with no lock held but the state's */
DEFINE_FREEP(node_unref, struct node)
void node_gone(struct node *n); /* state's write lock held */
struct node *node_new_gone(struct fs *fs, uint64_t ino); /* opened once; for a handle whose inode is gone */
struct node *node_reopen(struct fs *fs, uint64_t ino, unsigned handle_kind, bool gone); /* likewise, for an earlier daemon's handle */
GPtrArray *node_all(struct fs *fs); /* references to all there are now, given back with the array */
void flush_all_behind(struct fs *fs, struct gate *g); /* all of them; g waits for everything under way */
/* The first handle pins the inode in the tree. -ENOENT. */
errint_t node_open(struct node *n);
void node_open_locked(struct node *n, struct tree *t); /* under the write lock, for an inode that is certainly there */
void node_close(struct node *n);

/* What is done to the content of an inode in use. */
enum change_what { GATHER_WRITE, GATHER_TRUNCATE, GATHER_ZERO, GATHER_TOUCH /* times alone */ };
struct gather_args {
        enum change_what what;
        const struct handle *handle; /* through which; NULL: none */
        struct write_sequence *sequence; /* of the call, if it has no handle; else node_change sets it */
        const struct fs_guard *guard; /* node_change makes it */
        const void *p;           /* WRITE */
        uint64_t offset, length; /* TRUNCATE: length is the new size */
        bool append, kill_suid, kill_sgid, keep_size;
        bool resumed;            /* TRUNCATE: the previous daemon had gathered it, so it makes up for no later refusal */
        bool mapped;             /* a store through mmap: it takes no capabilities away */
        struct timestamp now;
        struct op_caller caller;
        bool unreserved;         /* a store or a write under a lock while the node is away, when no room can be reserved */
        uint64_t want;           /* out, with -EAGAIN: so many bytes more must be reserved (node_reserve) */
        bool misplaced;          /* out: the kernel put these bytes elsewhere in its cache than they belong */
        bool began;              /* out: it was the first of a gather */
        bool queued;             /* out: a flight waits to be launched */
};
/* gather.c. State lock (read or write) and node->lock held; base is the tree's content now. */
errint_t gather_change(struct node *n, const struct tree *t, struct blob *base, struct gather_args *w);
errint_t gather_view(struct node *n, struct blob *base, struct blob **ret); /* borrowed until node->lock is released */
void gather_attr(struct node *n, struct blob *base, struct attr *a);        /* what stat shows */
/* What is gathered becomes a flight at the end of the queue. Nothing gathered: 0. */
errint_t gather_detach(struct node *n, struct blob *base);
bool gather_is_refused(const struct node *n); /* its fence is closed, or one of its sequences has failed. node->lock is enough */
uint64_t gather_allocated(const struct node *n); /* bytes of the view; 0 without one. node->lock is enough */
uint64_t gather_drop(struct node *n); /* forgets it; returns the bytes to release */
void gather_orphaned(struct node *n); /* its last name is gone: it will add nothing to the tree. node->lock is enough */
void gather_recount(struct node *n, const struct tree *t); /* it has got or lost a temporary name */
/* A flight was applied, refused or given up: drops what is no longer needed. */
void gather_settled(struct node *n);
void gather_unsettled(struct node *n); /* a flight has to be applied again, or has become another. node->lock is enough */

/* quota.c */
uint32_t quota_owner(const struct tree *t, const struct node *n); /* whose limit counts for its content; 0: nobody's */
void quota_charge(struct node *n, uint32_t owner, uint64_t bytes); /* node->lock held: what it will add to what he owns */
/* May the owner's files grow by `more`, beside what is gathered (of which `own` is the asker's)? -EDQUOT; root may always. */
errint_t quota_room(struct fs *fs, const struct tree *t, uint32_t owner, const struct op_caller *c, uint64_t own, uint64_t more);
/* No lock held. Does the operation leave the room that accepted writes need? -EDQUOT, -ENOSPC. */
errint_t quota_admit(struct fs *fs, const struct op *op);
errint_t quota_fits(struct fs *fs, const struct tree *t, const struct op *op); /* the same with the state's lock held */

/* node_io.c: the same with all locks taken inside. */
errint_t node_change(struct node *n, struct gather_args *w);
errint_t node_flush(struct node *n); /* detaches and launches; nothing to do is fine */
errint_t node_flush_ahead(struct node *n); /* only detaches: the flight that the caller queues next takes it along */
errint_t node_send(struct node *n);  /* the same, but a refusal need not be final: see retry.h */
void node_flush_refused(struct node *n); /* the same if gather_is_refused, so that readers stop seeing it */
void node_list_dirty(struct node *n, bool anew); /* for the timer; anew: a gather has begun */
void node_list_again(struct node *n, uint64_t now_ms); /* the timer has left something for its next round */
errint_t node_flush_behind(struct node *n, struct gate *g); /* and g waits for all that is under way */
errint_t node_content(struct node *n, struct blob **ret); /* as seen here; a reference. -ESTALE */
errint_t node_shown(struct node *n, struct blob **ret);   /* as the kernel has to see it now */

void node_pump(struct node *n); /* launches the queued flights whose turn has come; no lock held */

errint_t orphan_set_acl(struct tree *t, uint64_t ino, const struct op *creation, const uint8_t *acl, size_t len); /* len 0: none */
void fill_caller(struct fs *fs, const struct fs_caller *c, struct op_caller *ret);
struct timestamp fs_now(struct fs *fs);
uint64_t fs_last_request(struct fs *fs, const struct state *s); /* the number of this node's newest request in that state */
#define FS_LOG_NAME 512u
const char *fs_log_name(const struct tree *t, uint64_t ino, char name[FS_LOG_NAME]); /* its quoted path; without one, or t, its number */

/* --- gates */
struct gate {
        struct waiting w;
        struct fs *fs;
        _Atomic unsigned count; /* fences, and one for whoever sets it up */
        _Atomic int error;
        bool barrier; /* ask for one when open */
        bool ordered; /* see fs_backend.barrier */
        bool closes_log; /* see retry.h */
        struct position began; /* fsync of a file: its barrier covers this and the file's own flights */
        struct handle *handle; /* of a close or fsync; a reference */
        struct write_sequence *sequence; /* whose loss it reports; a reference. With neither, it reports any */
        uint64_t ino;
        void (*finish)(struct gate *g, errint_t error);
        void (*on_done)(void *ctx);
        void *ctx;
};
struct gate *gate_new(struct fs *fs, struct fs_reply *reply, void (*finish)(struct gate *g, errint_t error));
/* node->lock held: waits for all that is queued there now. seen: node->error_seq, from which on errors count if the gate reports any. */
void gate_fence(struct gate *g, struct node *n, uint64_t seen);
struct gate *fence_gate(const struct flight *f); /* of a FLIGHT_FENCE */
void gate_reached(const struct flight *f);       /* node->lock held: all before that fence is answered; its gate gets their error */
void gate_pass(struct gate *g);                  /* one less to wait for */
void gate_fail(struct gate *g, errint_t error);
struct fs_reply *gate_take_reply(struct gate *g);

/* --- handles */
struct handle_owner { /* who locked through a handle */
        uint64_t owner;
        bool flock;
};
enum handle_kind { HANDLE_FILE, HANDLE_DIR, HANDLE_VIRTUAL };
struct handle {
        _Atomic unsigned refs;
        uint64_t fh; /* see handle_table.h */
        enum handle_kind kind;
        struct node *node;
        int flags;
        struct fs_caller opener;
        pthread_mutex_t lock;
        struct op_caller caller; /* of the opener; program filled in at the first write. Protected by lock */
        bool caller_known;       /* protected by lock */
        uint64_t error_seen;     /* protected by node->lock */
        struct enc text;         /* virtual: what it was at open */
        uint64_t text_charge;    /* to the opener's budget */
        struct stream *stream;   /* virtual, without an end; else NULL */
        struct handle *next, **link; /* protected by fs->handles_lock, as are the owners */
        struct handle_owner *owners;
        size_t n_owners;
        struct write_sequence *sequence;
        struct handle_record crash;
        struct handle *lost_next; /* of a flight */
        _Atomic(enum mapping_mode) mapping; /* written under node->lock */
};
struct handle *handle_new(struct node *n, enum handle_kind kind, int flags, const struct fs_caller *c); /* takes a reference of n */
struct handle *handle_new_numbered(struct node *n, enum handle_kind kind, int flags, const struct fs_caller *c, uint64_t fh);
bool handle_is_valid(uint64_t fh, uint64_t ino, uint64_t kind); /* an earlier daemon's, for handle_new_numbered */
struct handle *handle_ref(struct handle *h);
void handle_unref(struct handle *h);
DEFINE_FREEP(handle_unref, struct handle)
static inline uint64_t handle_fh(const struct handle *h) { return h->fh; }
bool handle_writes(const struct handle *h);
struct op_caller handle_caller(struct handle *h, const struct fs_caller *c);
struct fs_open_out handle_out(const struct handle *h);

/* --- the whole */
struct room {
        size_t size;
        uint8_t bytes[];
};
struct fs {
        struct fs_config config;
        _Atomic uint64_t takeovers; /* after the first, the damage that config names is gone */
        _Atomic uint64_t gather_ms;
        struct shard shards[FS_SHARDS];
        _Atomic uint64_t growth;     /* bytes that gathered writes will add to the tree */
        GSList *resumed_truncations; /* from fs_load to fs_resume */
        _Atomic bool paused;         /* for a restart: the timer starts no operation */
        _Atomic unsigned overlays;   /* nodes with one */
        pthread_mutex_t owed_lock;
        GHashTable *owed;            /* uid -> bytes of growth, while there is a limit on what a user owns; protected by owed_lock */
        pthread_mutex_t dirty_lock;
        GQueue dirty;                /* nodes with gathered writes by deadline, a reference each; protected by dirty_lock */
        pthread_mutex_t waiting_lock;
        GHashTable *waiting;         /* unique -> struct waiting; protected by waiting_lock */
        unsigned n_interrupted;      /* of them; protected by waiting_lock */
        pthread_mutex_t handles_lock;
        struct handle *handles;      /* all; protected by handles_lock */
        _Atomic unsigned n_owners;   /* of all handles */
        _Atomic unsigned n_lost_handles; /* see fs/crash.h */
        struct grants *grants;       /* protected by handles_lock, as is: */
        GQueue guards;
        struct reclaims *reclaims;
        _Atomic bool review_due;     /* locks or acknowledged writes may have been lost: see locks_review */
        pthread_mutex_t locks_lock;  /* before handles_lock */
        struct lock_request *lock_requests; /* that are not answered; protected by locks_lock */
        GHashTable *resumed_waits;   /* unique -> a wait that the previous daemon had queued; protected by locks_lock. NULL: none */
        _Atomic uint64_t unlocks;    /* handed over */
        _Atomic bool locks_doubt;    /* the cluster may have locks for this node of which nobody here knows */
        _Atomic(struct room *) spare; /* for the next large payload; NULL: none */
        struct timestamp started;
        struct position base;        /* of the state as it was when this began, or when another history was taken over; protected by the state's lock */
        struct budget *budget;
        struct lock_budget *lock_budget;
        struct unlinked *unlinked;
        struct temps *temps;
        struct allocations *allocations;
        struct incomplete *incomplete;
        struct unreported *unreported;
        struct admission *admission;
        struct recent_changes *recent;
        struct path_uses *path_uses;
        struct rule_locks *rule_locks;
        struct mapping_log mapping_log;
        struct idle_claims *idle_claims;
        pthread_mutex_t past_lock;   /* a leaf */
        GHashTable *pasts;           /* ino -> queue of struct past, in order of seq; protected by past_lock */
        _Atomic unsigned n_pasts;    /* of inodes: 0 is the usual case */
        struct { /* numbers of lost histories; see history.c */
                pthread_mutex_t lock; /* a leaf. All below is protected by it; the atomics are read without */
                struct { uint64_t first, end; } *ranges;
                _Atomic unsigned n_ranges, n_inodes;
                GHashTable *inodes;
        } gone;
        struct {
                pthread_mutex_t serving; /* held while readers are answered; outside of lock */
                pthread_mutex_t lock;    /* a leaf. All below is protected by it */
                struct stream *streams;
                uint64_t round;
                bool ended;
        } events;
};
/* locks.c */
bool locks_closing(struct handle *h, uint64_t owner); /* a close by owner: are there locks to end? locks_close does */
void locks_close(struct handle *h, uint64_t owner, struct gate *g);
void locks_released(struct handle *h);
void locks_interrupted(struct waiting *w); /* eats a reference that locks_waiting_ref took, under waiting_lock */
void locks_waiting_ref(struct waiting *w);
void locks_changed(struct fs *fs, const struct change_set *changes, uint64_t seq);
void locks_replaced(struct fs *fs, const struct state *old); /* state's write lock held */
void locks_shutdown(struct fs *fs); /* whoever waits is interrupted */
uint64_t locks_take_resumed(struct fs *fs, uint64_t unique); /* the number under which the request is queued; 0: it is new */
void history_save(struct fs *fs, struct enc *e);
void history_load(struct fs *fs, struct dec *d);
void history_recover(struct fs *fs, const struct crash_view *v, uint64_t lost_ino);
bool history_has_other_path(struct fs *fs, const struct tree *old, uint64_t ino); /* than in old; false if that lacks it */
void history_init(struct fs *fs);
void history_done(struct fs *fs);
/* past.c. state's lock held (to follow: for writing) */
void past_init(struct fs *fs);
void past_done(struct fs *fs);
void past_follow(struct fs *fs, struct tree *t); /* and no other; what was kept of another is dropped */
struct blob *past_content(struct fs *fs, uint64_t ino); /* what a READ has to show; a reference. NULL: the present */
struct blob *past_cached(struct fs *fs, uint64_t ino);  /* what cached pages may stem from, also after local changes; likewise */
void past_attr(struct fs *fs, struct attr *a);          /* what stat has to show instead */
void past_overrule(struct fs *fs, uint64_t ino);        /* a local change: the present is shown. Lock or not */
void past_remove(struct fs *fs, uint64_t ino, uint64_t seq); /* nobody will be told of that change. Lock or not */
#define backend_of(fs) (&(fs)->config.backend)
static inline bool fs_can_lag(const struct fs *fs) { return backend_of(fs)->standing != NULL; }
static inline struct fs_standing fs_standing(struct fs *fs) { /* all zeros if it cannot */
        return fs_can_lag(fs) ? backend_of(fs)->standing(backend_of(fs)->ctx) : (struct fs_standing){};
}
static inline bool fs_is_patient(struct fs *fs) { return fs_standing(fs).patient; }
static inline uint64_t fs_now_ms(struct fs *fs) { return backend_of(fs)->monotonic_ms(backend_of(fs)->ctx); }
static inline void fs_count(struct fs *fs, enum metric id, uint64_t n) { metric_add(fs->config.metrics, id, n); }
/* No lock held. budget_log; budget_refuse followed by it. */
void fs_log_refusals(struct fs *fs);
errint_t fs_refuse(struct fs *fs, enum budget_kind kind, uint32_t uid);

/* Attributes of an inode with what is gathered; state's read lock held. -ENOENT. */
errint_t attr_of(struct fs *fs, const struct tree *t, uint64_t ino, struct attr *ret);
errint_t entry_of(struct fs *fs, uint64_t ino, struct fs_entry *ret); /* takes the read lock */
void reply_err(struct fs_reply *r, errint_t error);
void reply_attr(struct fs *fs, uint64_t ino, struct fs_reply *r);
void reply_entry(struct fs *fs, uint64_t ino, struct fs_reply *r);
size_t reply_blob(struct blob *b, uint64_t offset, size_t n, struct fs_reply *r); /* returns the bytes */

/* --- virtual files */
struct virtual_file {
        const char *name;
        uint32_t mode;                                      /* permissions */
        errint_t (*generate)(struct fs *fs, struct enc *e); /* the text, or where the symlink leads; NULL: the backend's virtual_text */
        bool symlink;
        bool stream; /* no text of the moment: generate is NULL */
        /* NULL: nobody writes. Replies, now or later. */
        void (*write)(struct fs *fs, const struct fs_caller *c, struct handle *h, const void *p, size_t n, struct fs_reply *r);
};
extern const struct virtual_file virtual_version, virtual_events, virtual_log, virtual_self, virtual_local;
#define VIRTUAL_TEXT_MAX (64 * MIB)
#define INO_VIRTUAL_DIR (INO_RESERVED + 1)
#define INO_NODES_DIR (INO_RESERVED + 0x1000)
#define NODES_DIR "nodes"
bool virtual_reserved(const struct fs *fs, uint64_t parent, const char *name); /* the name of the virtual directory, or of a root file */
errint_t virtual_lookup(struct fs *fs, uint64_t parent, const char *name, struct fs_entry *ret);
errint_t virtual_attr(struct fs *fs, uint64_t ino, struct fs_entry *ret);
bool virtual_is_dir(uint64_t ino);
errint_t virtual_open(struct fs *fs, uint64_t ino, struct handle *h); /* the text as it is now, if it is to be read; or a stream */
errint_t virtual_version_of(struct fs *fs, uint64_t ino, struct enc *e); /* the attribute FS_VERSION_XATTR */
errint_t virtual_readlink(struct fs *fs, uint64_t ino, struct enc *e);
errint_t virtual_readdir(struct fs *fs, uint64_t ino, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx);
void virtual_write(struct fs *fs, const struct fs_caller *c, struct handle *h, uint64_t offset, const void *p, size_t n, int flags, struct fs_reply *r);
errint_t virtual_setattr(struct fs *fs, uint64_t ino, const struct fs_set *s);
/* For the directories below it. */
struct fs_virtual_entry {
        const char *name;
        uint64_t ino;
};
struct fs_virtual_entry virtual_entry(const char *name, uint64_t ino);
void virtual_fill(struct fs *fs, uint64_t ino, uint32_t mode, uint64_t size, struct timestamp t, struct fs_entry *ret);
bool virtual_list_one(struct fs *fs, const struct fs_virtual_entry *x, uint64_t cookie, bool plus, fs_fill_fn fill, void *ctx);
size_t virtual_members_of(struct fs *fs, struct fs_member list[FS_MEMBERS_MAX]); /* this node first; 0: not known yet */
/* virtual_nodes.c */
bool nodes_has(uint64_t ino);
bool nodes_is_dir(uint64_t ino);
errint_t nodes_attr(struct fs *fs, uint64_t ino, struct fs_entry *ret);
errint_t nodes_lookup(struct fs *fs, uint64_t parent, const char *name, struct fs_entry *ret);
errint_t nodes_text(struct fs *fs, uint64_t ino, struct enc *out);
errint_t nodes_writable(struct fs *fs, uint64_t ino); /* 0: a key of this node */
void nodes_write(struct fs *fs, uint64_t ino, uint64_t offset, const void *p, size_t n, int flags, struct fs_reply *r);
errint_t nodes_truncate(struct fs *fs, uint64_t ino, uint64_t size);
errint_t nodes_create(struct fs *fs, uint64_t parent, const char *name, int flags, uint64_t *ret_ino);
errint_t nodes_unlink(struct fs *fs, uint64_t parent, const char *name);
errint_t nodes_readdir(struct fs *fs, uint64_t ino, uint64_t offset, bool plus, fs_fill_fn fill, void *ctx);

/* virtual_events.c */
struct stream;
void events_init(struct fs *fs);
void events_done(struct fs *fs);
errint_t events_open(struct fs *fs, struct stream **ret);
void events_close(struct fs *fs, struct stream *s);
void events_save(const struct stream *s, struct enc *e);
errint_t events_load(struct fs *fs, struct dec *d, struct stream **ret);
void events_read(struct fs *fs, struct stream *s, size_t n, bool wait, struct fs_reply *r);
void events_poll(struct fs *fs, struct stream *s, struct fs_waker *waker, struct fs_reply *r); /* takes the waker */
bool events_interrupt(struct fs *fs, uint64_t unique); /* false: no read of it waits */

/* --- POSIX ACLs, as xattr values: acl.c */
struct acl_inherited {
        uint32_t mode;
        uint8_t *access, *def; /* malloc'ed or NULL */
        size_t access_len, def_len;
};
errint_t fs_acl_inherit(const uint8_t *def, size_t len, uint32_t mode, struct acl_inherited *ret);
void acl_inherited_done(struct acl_inherited *a);

bool fs_lacks_tree(struct fs *fs); /* see fs_backend.has_tree */
