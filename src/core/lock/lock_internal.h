/* lock_internal.h: how locks lie in memory, and what their parts offer each other. Private to core.
 *
 * A place is what can be locked: an inode, or a name for a lease. It has claims that are held, sorted, and claims that wait, in the order in
 * which they came. Every function here that changes a claim moves the rolling digest along. */
#pragma once

#include "core/lock.h"
#include "op/op_internal.h"
#include "tree/ptrtab.h"

#include <string.h>

struct claim {
        struct lock_owner owner;
        uint64_t start, end; /* 0 and UINT64_MAX if not a range */
        uint64_t seq;        /* position at which it was granted or queued */
        uint64_t number;     /* of the request that waits; 0: held */
        uint64_t ttl_ms, kept; /* of a lease */
        struct timestamp since;
        int32_t pid;
        char program[LIMIT_PROGRAM]; /* zero-terminated if shorter */
        bool write, flock;
        bool polite;   /* waits behind earlier waits that it conflicts with */
        bool orphaned; /* a lease whose node is gone */
};
struct claims {
        struct claim *items;
        size_t n, cap;
};
struct place {
        uint64_t ino; /* 0: a lease */
        char *name;   /* of a lease; else NULL */
        struct claims held, waits;
};
struct places {
        struct place **items;
        size_t n, cap;
};
struct locks {
        struct ptrtab files;   /* struct place of inodes */
        struct places leases;  /* by name */
        struct places waiting; /* places of inodes where somebody waits, by number */
        struct locks_usage usage;
        struct hash128 digest;
};
/* The operation that is applied. */
struct lock_apply {
        struct locks *l;
        const struct op *op;
        const struct settings *settings;
        uint64_t epoch, seq;
        struct change_set *changes;
        struct op_result result;
};

static inline bool owner_equal(const struct lock_owner *a, const struct lock_owner *b) {
        return a->owner == b->owner && a->incarnation == b->incarnation && a->node == b->node;
}
static inline bool owner_of_member(const struct lock_owner *o, uint32_t node, uint64_t incarnation) {
        return o->node == node && o->incarnation == incarnation;
}
/* Can two not be held at a time? Both are of the same place. */
static inline bool claims_conflict(const struct claim *a, const struct claim *b) {
        return a->flock == b->flock && (a->write || b->write) && a->start <= b->end && b->start <= a->end && !owner_equal(&a->owner, &b->owner);
}

/* lock_place.c */
struct place *place_find(const struct locks *l, uint64_t ino);
struct place *place_get(struct locks *l, uint64_t ino); /* made if there is none */
struct place *lease_find(const struct locks *l, const char *name, size_t len);
struct place *lease_get(struct locks *l, const char *name, size_t len);
void place_settle(struct locks *l, struct place *p); /* after changes: no longer kept when it is empty */
/* All places of inodes by number, then leases; the array is the caller's, the places are not. */
struct places places_sorted(const struct locks *l);
void claim_hold(struct locks *l, struct place *p, const struct claim *c);  /* at its place in the order */
void claim_queue(struct locks *l, struct place *p, const struct claim *c); /* at the end */
void claim_drop(struct locks *l, struct place *p, size_t i);               /* held[i] */
void claim_unqueue(struct locks *l, struct place *p, size_t i);            /* waits[i] */
void claim_change(struct locks *l, const struct place *p, struct claim *c, const struct claim *to); /* nothing of its place in the order */
int claim_cmp(const struct claim *a, const struct claim *b);               /* order of held ones */
struct hash128 claim_digest(const struct place *p, const struct claim *c);

/* lock_range.c: held ranges of one owner: setting and cutting */
size_t range_growth(const struct place *p, const struct claim *c, bool unlock); /* claims more than now, wrapping */
bool range_set(struct locks *l, struct place *p, const struct claim *c, bool unlock); /* false: nothing to change */
