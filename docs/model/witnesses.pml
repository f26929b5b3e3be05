/* witnesses.pml: which members may form an epoch when nodes without a daemon lend them their votes,
 * for spin. These are rules 17 and 27 of docs/internals/protocol.md; run.sh runs this.
 *
 * coterie.pml covers the messages within an epoch, so here a write reaches all synced members
 * in one step. corosync has one quorate ring at a time. A round has any of the daemons in
 * that ring, and can end after any step. Disks forget nothing, and no wait ends by a time-out or by
 * force.
 *
 * A, B and C are the votes of three nodes, and TREE is the set of those that have the tree at the
 * beginning. With INSTALLS, the others may start a daemon with an empty database. With FROZEN, a
 * node can take itself for a survivor although it has missed writes: it notices nothing while it is
 * outside the ring.
 *
 * The members of a round learn at once which nodes have had the tree. In the profile, that takes
 * an operation at the beginning of their epoch.
 *
 * Checked: every epoch begins with all acknowledged writes. With SHARED, only those count that
 * members with more than half of the votes have acknowledged, as they must without witnesses.
 * NO_STALE_TEST, NOBODY_NEEDED, LEND_MAJORITY, LEND_ALL and PARTNER_VOUCHES each omit a rule. */

#define N        3
#define BIT(i)   (1 << (i))
#define VOTES(s) (((s) & 1 -> A : 0) + ((s) & 2 -> B : 0) + ((s) & 4 -> C : 0))
#define ALL      (A + B + C)
#define NEEDED   (ALL / 2 + 1)
#define ONE(s)   ((s) == 1 || (s) == 2 || (s) == 4)
#define EPOCHS   4
#define WRITES   2

typedef node_t {
        bool survivor;
        byte promised, adopted;
        byte writes;  /* a bit each */
        byte peers;   /* the other members of the round of its promise */
        byte holders; /* the nodes that have had the tree, as far as it knows; 0: it has no tree */
};

node_t node[N];
byte members, joined, epoch, best, extra; /* of the round; no members: no epoch comes of it */
byte unexpected;                          /* members that promise only after the best one */
byte needed;                              /* members without which the epoch does not begin */
byte n_writes, acknowledged;

#define ME     node[i]
#define ACTIVE (joined != 0 && (needed & ~joined) == 0 && VOTES(joined) + extra >= NEEDED)
#define HAS_MORE(j, k) /* rule 16 */ \
        (node[j].writes != node[k].writes && (node[k].writes & ~node[j].writes) == 0)

/* What member i announces; it leaves the witnesses in `lent`. */
inline announce() {
        partner = ME.holders & ~BIT(i);
#ifdef LEND_ALL
        skip;
#elif defined(LEND_MAJORITY)
        partner = (ONE(partner) -> partner : 0);
#else
        partner = (ONE(partner) && 2 * VOTES(partner) <= ALL && 2 * VOTES(BIT(i)) <= ALL
                   -> partner : 0);
#endif
        lent = ring & (partner | ~ME.holders);
        extra = (VOTES(lent) < extra -> VOTES(lent) : extra);
        weak = weak || lent != 0;
        survivors = (ME.survivor -> survivors | BIT(i) : survivors);
        of_survivors = (ME.survivor && VOTES(lent) < of_survivors -> VOTES(lent) : of_survivors);
#ifndef NOBODY_NEEDED
        needed = (partner != 0 && (ME.survivor || !(ME.peers & partner)) -> needed | BIT(i) : needed);
#endif
#if !defined(PARTNER_VOUCHES) && !defined(LEND_MAJORITY) && !defined(LEND_ALL)
        expected = (partner != 0 && (partner & members) == 0 -> 2 * ALL : expected)
#endif
}

inline test_staleness() {
        awaited = 0;
        for (i : 0 .. N - 1) {
                if
                :: (remember & BIT(i)) && ME.promised == epoch ->
                        awaited = awaited | (ME.peers & ~members)
                :: else
                fi
        }
        for (i : 0 .. N - 1) {
                awaited = ((members & BIT(i)) && ME.survivor -> 0 : awaited)
        }
#ifdef NO_STALE_TEST
        unsure = false
#else
        unsure = weak && 2 * VOTES(remember) <= expected && awaited != 0
#endif
}

inline choose() {
        extra = 255;
        of_survivors = 255;
        needed = 0;
        expected = ALL;
        epoch = 0;
        best = N;
        for (i : 0 .. N - 1) {
                if
                :: (members & BIT(i)) && ME.holders != 0 ->
                        announce();
                        remember = remember | BIT(i);
                        epoch = (ME.promised > epoch -> ME.promised : epoch);
                        if
                        :: best == N -> best = i
                        :: best < N && (HAS_MORE(i, best) ||
                                        (!HAS_MORE(best, i) && ME.adopted > node[best].adopted)) ->
                                best = i
                        :: else
                        fi
                :: else
                fi
        }
        /* Survivors that have a quorum by their own count keep it. */
        extra = (survivors != 0 && VOTES(survivors) + of_survivors >= NEEDED
                 -> of_survivors : extra);
        test_staleness();
        epoch++;
        joined = 0;
        if
        :: best == N || epoch > EPOCHS || VOTES(members) + extra < NEEDED ||
           (unsure && 2 * VOTES(members) <= expected) ||
           ((unsure || VOTES(remember) + extra < NEEDED) && VOTES(members) + extra < expected) ->
                members = 0; epoch = 0; best = 0; extra = 0; unexpected = 0; needed = 0
        :: else ->
                unexpected = (weak -> members & ~node[best].peers & ~BIT(best) : 0)
        fi
}

inline new_round() {
        for (i : 0 .. N - 1) {
#ifdef FROZEN
                ME.survivor = ME.survivor && ((members & BIT(i)) || !(ring & BIT(i)))
#else
                ME.survivor = ME.survivor && (members & BIT(i))
#endif
        }
        choose();
        holders = members;
        for (i : 0 .. N - 1) {
                holders = (members & BIT(i) -> holders | ME.holders : holders)
        }
        for (i : 0 .. N - 1) {
                ME.holders = ((members & remember & BIT(i)) -> holders : ME.holders);
                if
                :: (members & BIT(i)) && (ME.writes != node[best].writes ||
                                          ME.adopted != node[best].adopted) ->
                        ME.survivor = false /* it has to catch up */
                :: else
                fi
        }
}

/* Catches up, notes the peers, and promises. */
inline join() {
        donor = (joined == 0 -> best : (joined & 1 -> 0 : (joined & 2 -> 1 : 2)));
        ME.writes = node[donor].writes;
        ME.adopted = node[donor].adopted;
        ME.holders = ME.holders | node[donor].holders | BIT(i);
        ME.peers = members & ~BIT(i);
        ME.promised = epoch;
        joined = joined | BIT(i)
}

inline adopt() {
        assert((acknowledged & ~ME.writes) == 0);
        ME.adopted = epoch;
        ME.survivor = true
}

/* All who have joined must have adopted the epoch, since only then do they acknowledge. */
#define ADOPTED(k) (!(joined & BIT(k)) || node[k].adopted == epoch)

inline write() {
        for (i : 0 .. N - 1) {
                ME.writes = (joined & BIT(i) -> ME.writes | BIT(n_writes) : ME.writes)
        }
#ifdef SHARED
        acknowledged = (VOTES(joined) >= NEEDED -> acknowledged | BIT(n_writes) : acknowledged);
#else
        acknowledged = acknowledged | BIT(n_writes);
#endif
        n_writes++
}

#define CLEAN i = 0; ring = 0; partner = 0; lent = 0; remember = 0; awaited = 0; expected = 0; \
              donor = 0; holders = 0; survivors = 0; of_survivors = 0; weak = false; unsure = false

init {
        byte i, ring, partner, lent, remember, awaited, expected, donor, holders;
        byte survivors, of_survivors;
        bool weak, unsure;

        d_step {
                for (i : 0 .. N - 1) {
                        if
                        :: TREE & BIT(i) ->
                                ME.holders = TREE;
                                ME.peers = TREE & ~BIT(i);
                                ME.survivor = true
                        :: else
                        fi
                }
                CLEAN
        }
        do
        :: atomic {
                select (ring : 1 .. 7);
                select (members : 1 .. 7);
                members = (VOTES(ring) >= NEEDED -> members & ring : 0);
#ifndef INSTALLS
                members = members & TREE;
#endif
                d_step { new_round(); CLEAN }
           }
        :: atomic {
                select (i : 0 .. 2);
                if
                :: (members & ~joined & BIT(i)) && (!(unexpected & BIT(i)) || (joined & BIT(best))) ->
                        d_step { join(); CLEAN }
                :: ACTIVE && (joined & BIT(i)) && (ME.adopted < epoch || !ME.survivor) ->
                        d_step { adopt(); CLEAN }
                :: ME.survivor -> /* it restarts, which ends the round */
                        d_step { ME.survivor = false; members = 0; joined = 0; CLEAN }
                :: i = 0
                fi
           }
        :: ACTIVE && n_writes < WRITES && ADOPTED(0) && ADOPTED(1) && ADOPTED(2) ->
                d_step { write(); CLEAN }
        od
}
