/* flight.h: an operation from its submission to its answer. */
#pragma once

#include "base/invariant.h"
#include "internal.h"

#define FLIGHT_OWNED 6u /* a create has four, and an adopted file two names, content and xattrs */

enum flight_kind { FLIGHT_OP, FLIGHT_CONTENT, FLIGHT_NAMING, FLIGHT_FENCE };
struct flight {
        struct waiting w;
        struct flight *next; /* protected by node->lock, as are the flags */
        bool launched, done;
        bool held_back; /* UNLOCK: changes under the lock come first */
        _Atomic unsigned refs;
        struct fs *fs;
        struct node *node; /* NULL: of no inode in use. A reference */
        enum flight_kind kind;
        int32_t thread; /* that has called; op.caller has its process */
        struct op op;
        void *owned[FLIGHT_OWNED]; /* what op points to */
        unsigned n_owned;
        struct fs_guard *guard;
        struct fence *fence;  /* its guard's, if it has one */
        bool resumed;         /* it has waited for a pending lock, perhaps after it was sent */
        struct path_use *use; /* of a call; a content's are those of its sequences */
        uint64_t use_mark, sent_ms;
        uint64_t epoch, takeovers; /* where it was last applied here; see flight_epoch */
        errint_t (*prepare)(struct flight *f); /* right before it is launched */
        void (*applied_fn)(struct flight *f, struct state *s,
                           const struct op_result *r); /* under the state's write lock */
        void (*finish)(struct flight *f, const struct op_result *r); /* without locks: replies */
        unsigned submit_flags; /* enum submit_flag, besides those that the launch adds */
        errint_t failed;       /* by applied_fn */
        bool stale;            /* its ENOENT is due to a stale path */
        bool not_unique;       /* its EEXIST is a rule's: the name itself is free */
        bool orphaned;         /* applied to an orphan instead; its answer: */
        struct op_result orphan_result;
};
/* time, caller, node and kind of op are filled in. reply NULL: nobody waits. Takes a reference of
 * n. */
struct flight *flight_new(struct fs *fs, struct node *n, const struct fs_caller *c,
                          enum op_kind kind, struct fs_reply *reply);
struct flight *flight_init(struct flight *f, struct fs *fs, struct node *n,
                           const struct fs_caller *c, enum op_kind kind, struct fs_reply *reply);
#define FLIGHT_NAMED 2u
struct naming_flight {
        struct flight flight;
        uint64_t inos[FLIGHT_NAMED]; /* the files that get a name, unless they are incomplete; 0:
                                        none */
};
struct flight *naming_flight_init(struct naming_flight *naming, struct fs *fs, struct node *n,
                                  const struct fs_caller *c, enum op_kind kind,
                                  struct fs_reply *reply);
const void *flight_own(struct flight *f, const void *p,
                       size_t n); /* a zero-terminated copy that lives as long as the flight */
struct op_name flight_own_name(struct flight *f, const char *name);
struct fs_caller flight_caller(const struct flight *f);
struct flight *flight_ref(struct flight *f);
void flight_unref(struct flight *f);
void flight_resume(struct flight *f); /* see reclaims_hold_back; eats the caller's reference */
void flight_go(struct flight *f);     /* launches, after those queued before on its node; eats the
                                         caller's reference */
void flight_queue(
        struct node *n,
        struct flight *f); /* node->lock held; node_pump comes later; eats the caller's reference */
void flight_applied(struct flight *f, struct state *s,
                    const struct op_result *result); /* state's write lock held */
void flight_overrules(const struct flight *f); /* likewise: what it did is seen here at once */
uint64_t flight_epoch(const struct flight *f); /* in which this node saw it applied in its present
                                                  history; 0: it did not */
void flight_done(void *ctx, const struct op_result *result);
errint_t adopt_prepare(struct flight *f); /* names.c: fills an OP_ADOPT from its orphan */
