/* flight.h: an operation from its submission to its answer.
 *
 * Every change that the request layer makes is a flight. struct flight has what all of them share.
 * A kind of request that needs more makes it the first member of a struct of its own, and finds
 * that again in its callbacks with CONTAINER_OF. Three kinds also concern the queue, and so are
 * named in enum flight_kind.
 *
 * STATES
 *
 *   NEW ------------> QUEUED ---> LAUNCHED ---> DONE
 *    |                ^    ^          |          ^
 *    +----> HELD -----+    +----------+          |
 *    |                                           |
 *    +-------------------------------------------+
 *
 *   state      meaning                                      entered by
 *   NEW        its creator fills it in                      flight_init
 *   HELD       an unlock waits for writes to other files    flush_other_files in lock/locks.c
 *   QUEUED     it waits for its turn                        flight_go, flight_queue
 *   LAUNCHED   it waits for its result                      node_pump, or flight_go without a node
 *   DONE       it waits only for those before it            flight_done
 *
 * THE ORDINARY PATH
 *
 * 1. A flight of an inode in use joins the queue of that node, so that a rename follows the content
 *    that was written before it. A flight without a node has no queue, and is launched at once.
 * 2. One thread at a time launches a node's flights (node_pump). Other threads leave theirs in the
 *    queue and go on. A launch calls `prepare`, checks the limits and submits the operation. It
 *    does not wait for earlier flights to be answered, unless it depends on their results.
 * 3. When the operation is applied on this node, the backend calls fs_applied, which calls
 *    flight_applied and so `applied_fn`. The state's write lock is still held, so no reader sees
 *    the tree's new content with the same bytes laid over it.
 * 4. When the operation is stable or refused, the backend calls flight_done. That calls `finish`,
 *    which answers the kernel.
 * 5. Flights leave the queue from its head. A close or fsync has a *fence* in the queue, which is
 *    DONE from the start, and passes its gate when it reaches the head.
 *
 * OTHER PATHS
 *
 * - Step 3 is missing if the operation is refused before it has a position, or arrives as a part of
 *   a state takeover. It is repeated if a takeover discards the operation and it is sent again.
 * - A change of an orphan concerns no other node. The launch applies it, and answers it.
 * - A flight goes back to QUEUED if its refusal is not final (retry.h), or if it was sent without
 *   an edit that it needs (unchanged.h). Its caller notices neither.
 * - A create goes from NEW to DONE if its file gets a temporary name (temp/temp.h).
 *
 * INVARIANTS
 *
 * They are checked with INVARIANT, most of them in flight_move.
 *
 * 1. A flight moves only along the arrows. So it is answered once, and never launched afterwards.
 * 2. Its operation is applied only while it is LAUNCHED.
 * 3. It is freed only when it is DONE, or still NEW.
 * 4. Only a fence, or a flight without a node, is DONE without a launch. Only an unlock is HELD.
 * 5. The head of a queue is never DONE when the node's lock is free, since nothing would remove it.
 * 6. Written bytes are pending while their flight is QUEUED, and no longer when it is DONE. By then
 *    their room in the store has been passed on or released (content_flight.h).
 *
 * REFERENCES
 *
 * flight_go and flight_queue take over the creator's reference, and the queue keeps it. Each launch
 * takes another, which flight_done gives up.
 *
 * Private to fs. Any thread, with no lock held unless stated. */
#pragma once

#include "base/invariant.h"
#include "internal.h"

#define FLIGHT_OWNED 6u /* a create has four, and an adopted file its name, content and xattrs */
#define FLIGHT_NAMED 2u /* an exchange names two files */

enum flight_kind {
        FLIGHT_OP,      /* the queue knows nothing more of it */
        FLIGHT_CONTENT, /* struct content_flight */
        FLIGHT_NAMING,  /* struct naming_flight */
        FLIGHT_FENCE,   /* struct fence_flight in gate.c; it has no operation */
};

enum flight_state { FLIGHT_NEW, FLIGHT_HELD, FLIGHT_QUEUED, FLIGHT_LAUNCHED, FLIGHT_DONE };

struct flight {
        _Atomic unsigned refs;
        enum flight_kind kind;
        struct fs *fs;
        struct node *node; /* a reference. NULL: of no inode in use */
        /* Protected by the node's lock. Without a node, only one thread at a time has the flight.
         */
        enum flight_state state;
        struct flight *next;

        /* The request, which the creator fills in. */
        struct waiting w;
        int32_t thread;            /* that has called; op.caller has its process */
        struct op op;              /* holds a reference to payload.source */
        void *owned[FLIGHT_OWNED]; /* what op points to */
        unsigned n_owned;
        unsigned submit_flags; /* enum submit_flag, besides those that a launch adds */

        /* Each may be NULL. An error of `prepare` refuses the operation. */
        errint_t (*prepare)(struct flight *f);
        void (*applied_fn)(struct flight *f, struct state *s, const struct op_result *r);
        void (*finish)(struct flight *f, const struct op_result *r);

        /* What can keep it from being sent. */
        struct fs_guard *guard; /* the locks that it is made under */
        struct path_use *use;   /* of a call; a content's are those of its sequences */
        struct fence *fence;    /* its guard's, if it has one */

        struct {
                uint64_t use_mark,
                        sent_ms; /* its answer shows that this node was up to date then */
                bool resumed;    /* it has waited for a pending lock, perhaps after it was sent */
        } launch;

        /* What became of it where it was last applied. */
        struct {
                uint64_t epoch, takeovers; /* see flight_epoch */
                errint_t failed;           /* a callback's error, which replaces a success */
                bool stale;                /* its ENOENT is due to a stale path */
                bool not_unique;           /* its EEXIST is a rule's: the name itself is free */
                bool orphaned;             /* it was applied to an orphan instead, with: */
                struct op_result orphan_result;
        } outcome;
};

/* A rename, link or adoption. It waits for the writes that could leave its files incomplete, and is
 * refused if they have (incomplete.h). */
struct naming_flight {
        struct flight flight;
        uint64_t inos[FLIGHT_NAMED]; /* the files that get a name; 0: none */
};

/* Sets up `f`, the first member of a struct from NEW(), and returns it. Takes a reference of `n`.
 * The caller and time of the operation come from `c`, which must be NULL under a lock. If `reply`
 * is NULL, no call waits. */
struct flight *flight_init(struct flight *f, struct fs *fs, struct node *n,
                           const struct fs_caller *c, enum op_kind kind, struct fs_reply *reply);
struct flight *naming_flight_init(struct naming_flight *naming, struct fs *fs, struct node *n,
                                  const struct fs_caller *c, enum op_kind kind,
                                  struct fs_reply *reply);
/* The same for a request that needs no struct of its own. */
struct flight *flight_new(struct fs *fs, struct node *n, const struct fs_caller *c,
                          enum op_kind kind, struct fs_reply *reply);
struct flight *flight_ref(struct flight *f);
void flight_unref(struct flight *f);

/* These return zero-terminated copies that live as long as the flight. */
const void *flight_own(struct flight *f, const void *p, size_t n);
struct op_name flight_own_name(struct flight *f, const char *name);

struct fs_caller flight_caller(const struct flight *f);
/* The epoch in which this node saw it applied in its present history; 0: it did not. */
uint64_t flight_epoch(const struct flight *f);

/* The node's lock is held for these two, unless the flight is in no queue. */
void flight_move(struct flight *f, enum flight_state to);
static inline bool flight_is_waiting(const struct flight *f) {
        return f->state == FLIGHT_HELD || f->state == FLIGHT_QUEUED;
}

/* Queues it, and launches it if its turn has come. */
void flight_go(struct flight *f);
/* Only queues it. The node's lock is held, and the caller calls node_pump afterwards. */
void flight_queue(struct node *n, struct flight *f);
/* Tries again after reclaims_hold_back or a pending lock. Gives up the caller's reference. */
void flight_resume(struct flight *f);

/* For fs_applied, with the state's write lock. What it did is seen on this node at once. */
void flight_applied(struct flight *f, struct state *s, const struct op_result *result);
/* The `done` of fs_backend.submit; ctx is the flight. */
void flight_done(void *ctx, const struct op_result *result);

/* names.c: the `prepare` that fills an OP_ADOPT from its orphan. */
errint_t adopt_prepare(struct flight *f);
