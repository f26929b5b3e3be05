/* store.h: what keeps a node's state over restarts: an operation log in front of an SQLite home, large content written once into extents
 * of a content file (docs/internals/format.md). One contract, two implementations: store_open_sqlite, and one in memory (tests/memstore).
 *
 * Threads: append, write_out and checkpoint_prepare are called by one thread at a time (the executor, which holds the state); barrier,
 * checkpoint_run and write_out at level `file` may run on another thread meanwhile. The store starts no threads. Nothing here
 * waits for anything but the disk.
 *
 * Life of an operation: reserve (at the origin, before it is sent) -> append (into the pending buffer; large content goes to the
 * content file) -> write_out (pending records reach the log as the level says) -> barrier (on the medium) -> checkpoint (in the home).
 *
 * Failure: append and write_out return the error of the first call that failed and the store is `troubled`: the records since the last
 * good write stay pending. The caller then checkpoints (prepare + run with rescue): everything comes home from memory, elsewhere on
 * the disk, and the log starts on its other half; success ends the trouble (unless something was appended between prepare and the end
 * of run: wants_checkpoint stays true then, and it takes another one). A rescue that finds the disk full (-ENOSPC, -EDQUOT) changes
 * nothing: it is tried again until there is room, and reserve says -ENOSPC meanwhile. If it fails otherwise, store_fail has the reason and
 * every later call returns -EROFS; the caller turns read-only and serves the state that it has, which holds all that was acknowledged. A
 * failed flush is treated alike: nothing is flushed again in place. One that fails between prepare and run of a rescue makes run
 * return -EAGAIN: that rescue was not tried, and is to be prepared again. */
#pragma once

#include "base/metrics.h"
#include "core/state.h"
#include "store/disk.h"

struct store_loaded;
struct store_record;
struct store_progress;
enum sync_level { LEVEL_NONE = 0, LEVEL_FILESYSTEM = 1, LEVEL_FILE = 2 };
const char *sync_level_text(enum sync_level l);
const char *sync_method_text(enum sync_method m);

enum store_doubt { DOUBT_NONE, DOUBT_UNFLUSHED, DOUBT_FLUSHED }; /* which of its writes a store may lack */
struct store_config {
        const char *path; /* of the database; "-oplog" and "-content" beside it */
        const char *run_dir; /* where lazy records wait, in the file STORE_LAZY_NAME; NULL: they go to the log like others */
        enum sync_level level;
        enum sync_method method; /* of the log */
        bool direct;             /* O_DIRECT at level file; falls back with one log line where refused */
        uint32_t padding;        /* 0: the logical sector; else 512 or 4096 */
        uint64_t log_size;       /* 0: 16 MiB; both halves together */
        uint64_t barrier_bytes;  /* commit_bytes: wants_barrier after so many appended bytes since the last barrier; 0: 8 MiB */
        bool read_only;          /* rescue mount, `coterie check`: opens without writing a byte */
        bool for_scrub;          /* all users will read the reason: it names no file of the tree, and has no advice for a start */
        unsigned feature_level;  /* of a database that is created now; 0: the first */
        bool history;            /* keep old versions (store/history.h); without it, a write to the database voids them */
        bool salvage;            /* if the log or the content file shows that the database is ours, it opens for rescue despite a
                                  * damaged header, provided that the rest is sound */
        bool salvage_any;        /* with salvage: even if it is missing or cannot be opened; the tree is empty then */
        bool may_wait;           /* an existing database opens even if the disk takes no write: see store_loaded.waits_for_room. On a
                                  * read-only filesystem it opens as with read_only */
        const char *boot_id;     /* of this boot, to tell whether an unclean log may have forgotten */
        struct disk *disk;
        struct metrics *metrics;
        /* An operation of the log was applied again, while store_open_sqlite runs; before: the position that it was applied to. May be NULL. */
        void (*replayed)(void *ctx, struct position before, const struct store_record *r, const struct op_result *result);
        /* Asked after replay, before anything is written, unless the store is new or damaged. A doubt makes it forgetful. So does a
         * file that is older than the others, which is damage if this is NULL. */
        enum store_doubt (*doubts)(void *ctx, const struct state *state, const struct store_loaded *loaded);
        void *replayed_ctx; /* for both */
        const struct store_progress *progress; /* of store_check; else NULL */
};
#define STORE_LAZY_NAME "lazy-log"
#define CLUSTER_ID_SIZE 16
#define STORE_RESERVE_UNIT 4096u /* reserve and release round up to this; anything smaller goes to the log and is not counted */
#define STORE_REASON (4096u + 256u) /* room for a path */
struct store_loaded {
        bool fresh;         /* the database was created now */
        bool unclean;       /* the log was not empty: killed or cut */
        bool boot_changed;  /* and the boot id is another: what was not flushed may be forgotten */
        bool unflushed;     /* unclean, and below level file then */
        bool cut;           /* replay ended before something that looks like a record */
        bool forgetful;     /* may lack what this node acknowledged: created now, or unclean, of another boot and below level file then, or not vouched for; or an earlier
                             * start found it so, and since then no epoch was adopted, no history taken over and no cluster founded */
        bool lacks_flushed; /* forgetful, and may lack more than a power cut takes; it lasts as long */
        bool read_only;     /* damaged: opened for rescue; reason says what is wrong, in one line */
        char reason[STORE_REASON];
        bool waits_for_room; /* opened without writing, as after a rescue that found the disk full. Neither the state nor a cluster id that
                              * is set meanwhile is durable before a rescue succeeds */
        uint64_t replayed;  /* operations */
        bool beyond_tail;   /* a copy of the database alone would lack some of them */
        bool from_tail;     /* the log ended before the database's tail, whose state was taken without its operations */
        uint64_t promised, adopted;
        uint8_t cluster_id[CLUSTER_ID_SIZE]; /* zeros: none yet */
        /* Opened for rescue: files and symlinks whose content could not be read back, ascending; free() it. They are in the tree, with
         * blob_damaged as their content. */
        uint64_t *damaged;
        size_t n_damaged;
        bool foreign;    /* refused because the files are of different databases */
        bool incomplete; /* more than contents is damaged: names may be missing */
};

/* How an operation reached this node, which tells the history whether it was made just now. */
enum arrival { ARRIVAL_OWN, ARRIVAL_REMOTE, ARRIVAL_FETCHED /* in catching up */, ARRIVAL_REPLAYED };
struct store_record {
        struct position pos; /* that of the state after it */
        const struct op *op;
        const void *head; /* as encoded; payload is op->payload */
        size_t head_len;
        const struct change_set *changes;
        enum arrival arrival;
        bool lazy;                 /* write_out may leave it in the run directory, until a barrier or a record that is not lazy */
        bool expendable;           /* a copy of the database may lack it for any time: see store/whole.h */
        uint64_t now_ms;           /* monotonic; tells a burst from a trickle */
        const struct state *state; /* after the operation, not locked: of it, position and checksums are looked at, during the call only */
};

enum store_checkpoint_kind { CHECKPOINT_NORMAL, CHECKPOINT_RESCUE, CHECKPOINT_CLEAN_STOP /* log empty and marked clean afterwards */ };

struct store;
/* Work on the history that a checkpoint has left over. */
enum store_maintenance { MAINTENANCE_NONE, MAINTENANCE_WANTED, MAINTENANCE_OVER_LIMIT };

struct store_ops {
        errint_t (*append)(struct store *s, const struct store_record *r);
        errint_t (*write_out)(struct store *s, uint64_t *ret_seq); /* all records up to seq have reached the log as the level says */
        errint_t (*barrier)(struct store *s, uint64_t *ret_seq);   /* all written out up to seq are on the medium */
        bool (*wants_barrier)(const struct store *s);              /* commit_bytes reached; any barrier sets it back to zero */
        bool (*wants_checkpoint)(const struct store *s);           /* half full, too many dead extents, space short, trouble */
        bool (*must_wait)(const struct store *s);                  /* both halves full: no append until a checkpoint is done (bounded) */
        errint_t (*checkpoint_prepare)(struct store *s, const struct state *state, enum store_checkpoint_kind kind); /* captures; quick; no I/O */
        /* The flushes and the SQLite transaction; without the state lock. -ENOSPC of a NORMAL one is no trouble: it was rolled back, the log
         * goes on while it has room (must_wait), small operations are let in (reserve), and wants_checkpoint says when
         * trying again makes sense. After any other error: RESCUE. */
        errint_t (*checkpoint_run)(struct store *s);
        /* One bounded step of maintenance; not between the prepare and the end of a checkpoint. Like a NORMAL checkpoint, it may run beside
         * appends, flushes, epochs and read_log. A failure is no trouble: the work resumes with the next checkpoint. Both may be NULL. */
        enum store_maintenance (*wants_maintenance)(const struct store *s);
        errint_t (*maintain)(struct store *s);
        errint_t (*set_promised)(struct store *s, uint64_t promised); /* durable at return, at every level */
        errint_t (*set_adopted)(struct store *s, uint64_t epoch);     /* a record behind the operations; durable at return, they with it */
        errint_t (*set_cluster_id)(struct store *s, const uint8_t id[CLUSTER_ID_SIZE]);
        /* Another history taken over: one atomic, flushed switch. `captured` (or NULL) is called once whatever happens: before the disk
         * is touched, and nothing of the state is looked at from then on, so that its lock can be released. If the disk is full, the next
         * rescue that succeeds completes the switch (SQLite store). */
        errint_t (*replace)(struct store *s, const struct state *state, uint64_t adopted, void (*captured)(void *ctx), void *ctx);
        /* Operations seq..., oldest first, while fn returns true; -ENOENT: older than the log holds. For catching up. */
        errint_t (*read_log)(struct store *s, uint64_t from_seq, bool (*fn)(void *ctx, struct position pos, const void *head, size_t head_len, const void *payload, size_t payload_len), void *ctx);
        errint_t (*reserve)(struct store *s, uint64_t bytes, bool frees); /* room for an operation of so many stored bytes; -ENOSPC. `frees`: unlinks, truncations, locks: may use the ballast; with 0 bytes, it is refused only after a failed rescue */
        bool (*try_reserve)(struct store *s, uint64_t bytes, bool frees); /* without the disk; false: only reserve can tell. NULL: that never needs it */
        void (*release)(struct store *s, uint64_t bytes);                 /* the reservation was used or is not needed */
        errint_t (*set_level)(struct store *s, enum sync_level level, enum sync_method method, bool direct, uint32_t padding); /* barrier, then a fresh page */
        void (*set_barrier_bytes)(struct store *s, uint64_t bytes); /* commit_bytes from now on; any thread */
        const char *(*fail)(const struct store *s); /* NULL: healthy; else why the store refuses everything */
        void (*close)(struct store *s); /* as it is: use CHECKPOINT_CLEAN_STOP before for a clean one */
};
struct store {
        const struct store_ops *ops;
};

/* Opens or creates; fills `state` (must be fresh from state_init; is replaced by what was stored). Errors, each with one line in
 * ret->reason: -EBUSY (another daemon has it), -ENOTSUP (newer schema or log records: untouched), -EBADMSG (not ours, or log of another database),
 * -ENOSPC, -EACCES, -EROFS, -EIO. A damaged database is no error: it loads what it can, read_only is set. */
errint_t store_open_sqlite(const struct store_config *config, struct state *state, struct store_loaded *ret_loaded, struct store **ret);

/* How full the disk is. Each state includes those before it, except for the first. */
enum store_room {
        STORE_HAS_ROOM,
        STORE_LACKS_RESERVE,     /* small writes go on for a while, and large ones cost old versions */
        STORE_REFUSES_WRITES,    /* all operations but those that free something */
        STORE_REFUSES_DELETIONS, /* until a checkpoint succeeds */
};
/* Any thread; it asks the filesystem only while the reserve is missing. */
enum store_room store_room(struct store *store);
static inline bool store_is_full(struct store *store) { return store_room(store) >= STORE_REFUSES_WRITES; }

/* What store_open_sqlite has logged about damage, each line as by enc_text; `err` is set if there was more. Valid until the store is closed. */
#define STORE_FAULTS_BYTES (2 * MIB)
const struct enc *store_faults(struct store *s);

/* Offline check of a database, its log and content file: structure, checksums, tree invariants, rolling digest = recomputed. Calls
 * `fault` once per fault with one line; 0 when it could be checked at all, else ret->reason says why not. Writes nothing. */
struct store_check_result {
        uint64_t inodes, entries, content_bytes, log_records, faults;
        struct position pos;
        struct hash128 digest; /* of the state, as `coterie status` tells it */
        char reason[256];      /* why it could not be checked, in one line */
};
enum store_check_step { /* in this order */
        STORE_CHECK_INODES,
        STORE_CHECK_ENTRIES,
        STORE_CHECK_LOG,
        STORE_CHECK_SQLITE,
        STORE_CHECK_TREE,
        STORE_CHECK_DIGEST,
        STORE_CHECK_STEPS
};
struct store_progress { /* how far it is; total 0: of a step that cannot tell. Called often: it must be quick */
        void (*show)(void *ctx, enum store_check_step step, uint64_t done, uint64_t total);
        void *ctx;
};
static inline void store_show(const struct store_progress *p, enum store_check_step step, uint64_t done, uint64_t total) {
        if (p)
                p->show(p->ctx, step, done, total);
}
/* progress: may be NULL. */
errint_t store_check(const char *path, struct disk *disk, void (*fault)(void *ctx, const char *line), void *ctx,
                     const struct store_progress *progress, struct store_check_result *ret);
/* Its last part, for a state that was loaded in another way. Adds to *result. */
void store_check_state(const struct state *state, void (*fault)(void *ctx, const char *line), void *ctx,
                       struct store_check_result *result);
