/* lock.h: locks that hold across nodes: flock(2), byte ranges of fcntl(2) (those of a process and those of an open file alike), and leases by
 * name; who holds them and who waits. Part of the replicated state, moved by operations alone, so every node gives the same answers.
 *
 * A holder is (node, incarnation, owner): owner is the kernel's number for who holds a lock on that node (a process, an open file), or the
 * daemon's for a lease. What a request finds is decided when it is applied: granted, refused (-EAGAIN, -EDEADLK, -ENOLCK), or queued: then its
 * result says so, and a later operation (an unlock, a withdrawal, the end of a member) grants it, which its change set tells as a
 * LOCK_GRANTED event with the number of the request. A wait is named by its request: (node, incarnation, number).
 *
 * Order: who waits longest is granted first. A request that waits and could be granted at once stands behind earlier waits that
 * it conflicts with, unless its process holds another lock; without waiting it sees what is held alone, as on Linux.
 *
 * Files are named by inode number alone, whether a name leads there or not: numbers are never reused, and an unlinked file can be open. Pure; the
 * caller locks as for tree.h. */
#pragma once

#include "core/change.h"
#include "core/op_traits.h"
#include "core/settings.h"

struct locks;
struct locks *locks_new(void);
void locks_free(struct locks *l);
DEFINE_FREEP(locks_free, struct locks)

static inline bool op_is_lock(enum op_kind kind) { return op_kind_has(kind, OP_EDITS_LOCKS); }
/* An operation of these kinds, at position (epoch, seq). Appends to changes->locks alone. Everything can be decided. */
void locks_apply(struct locks *l, const struct op *op, uint64_t epoch, uint64_t seq, const struct settings *settings, struct change_set *changes,
                 struct op_result *ret);

/* --- reading */
struct lock_owner {
        uint32_t node;
        uint64_t incarnation, owner;
};
enum lock_what { LOCK_RANGE = 1, LOCK_FLOCK = 2, LOCK_LEASE = 3 };
struct lock_info {
        enum lock_what what;
        bool write;             /* exclusive; a lease always is */
        uint64_t ino;           /* 0: a lease */
        uint64_t start, end;    /* inclusive; of a RANGE */
        const char *name;       /* of a lease, zero-terminated */
        struct lock_owner owner;
        int32_t pid;
        char program[LIMIT_PROGRAM + 1];
        struct timestamp since; /* it is held or waits, by the clock of its node */
        uint64_t number;        /* of the request that waits; 0: held */
        uint64_t seq;           /* position at which it was granted, or queued. Of a held lease: the fencing token, which grows with each grant */
        uint64_t kept;          /* lease: position of the last LEASE_TAKE or LEASE_KEEP */
        uint64_t ttl_ms;        /* lease; 0: until it is dropped or its node is gone */
        bool orphaned;          /* lease: its node is gone, it waits for its end */
};
/* By inode, then leases by name in byte order; of each what is held, then what waits, in its order. Valid during the call. false: stop. */
typedef bool (*locks_fn)(void *ctx, const struct lock_info *info);
void locks_each(const struct locks *l, locks_fn fn, void *ctx);
void locks_each_lease(const struct locks *l, locks_fn fn, void *ctx); /* those that are held */
/* What F_GETLK asks: is there a lock of somebody else that conflicts? */
bool locks_conflict(const struct locks *l, uint64_t ino, const struct lock_owner *owner, bool write, uint64_t start, uint64_t end, struct lock_info *ret);
bool locks_held(const struct locks *l, uint64_t ino, const struct lock_owner *owner, bool flock);
/* Whether the owner holds all that an OP_LOCK with these flags and this range asks for. An exclusive lock covers a shared one. */
bool locks_cover(const struct locks *l, uint64_t ino, const struct lock_owner *owner, uint32_t flags, uint64_t start, uint64_t end);
/* Whether somebody else holds a lock that conflicts with such a request. */
bool locks_oppose(const struct locks *l, uint64_t ino, const struct lock_owner *owner, uint32_t flags, uint64_t start, uint64_t end);
size_t locks_count(const struct locks *l, uint64_t ino, const struct lock_owner *owner, bool flock); /* of those held */
/* How many more locks the owner would hold if this OP_LOCK or OP_UNLOCK were granted now; 0 also for fewer. */
size_t locks_growth(const struct locks *l, const struct lock_owner *owner, const struct op *op);
bool locks_waits(const struct locks *l, uint32_t node, uint64_t incarnation, uint64_t number);
/* Every (node, incarnation) that holds something or waits, once each, in their order; not those whose leases alone run on. */
typedef bool (*locks_member_fn)(void *ctx, uint32_t node, uint64_t incarnation);
void locks_each_member(const struct locks *l, locks_member_fn fn, void *ctx);
struct locks_usage { size_t ranges, flocks, leases, waits; };
void locks_usage(const struct locks *l, struct locks_usage *ret);

/* --- as part of the state */
#define LOCKS_ENCODED_MAX (256 * MIB)
struct hash128 locks_digest(const struct locks *l); /* rolling; zero if there is nothing */
struct hash128 locks_digest_recompute(const struct locks *l);
bool locks_empty(const struct locks *l);
errint_t locks_encode(const struct locks *l, struct enc *e); /* appends; layout in docs/internals/format.md */
errint_t locks_decode(const void *p, size_t n, struct locks **ret); /* *ret is the caller's; -EBADMSG */
