/* splits.pml: which tree survives an administrator's moves, and whether the cluster is writable
 * after each, for spin. These are rules 4, 5, 11, 16, 17, 27 and 29 of docs/internals/protocol.md
 * in the pmxcfs profile; run.sh runs this.
 *
 * There are HOSTS nodes with a tree, then VOTERS that run only corosync, with one vote each. The
 * model follows one ring, and the other nodes form a second one in which no epoch begins. As in
 * witnesses.pml, a write reaches all synced members in one step. It counts as one operation or as
 * three. Disks forget nothing, even where a daemon says that they may have, and only force ends a
 * wait.
 *
 * A run has up to MOVES moves and WRITES writes; the limits are five nodes and three writes. The
 * ring changes, hosts shut down and boot, and daemons stop and start. ONLY_NETWORK leaves only
 * changes to quorate rings. These add more:
 *
 *   FORCE       `force-quorum`
 *   LOCAL       a write in local mode
 *   PAUSE       a daemon is paused while its corosync runs
 *   POWER_CUTS  a host comes back forgetful
 *   RELIST      a write makes or removes the voters' directories; LISTED says how the tree begins
 *   SLOW        the one host, as a set, whose disk can be overdue at any time
 *   FROZEN      the set of hosts that notice nothing while they are outside the ring
 *   CUTS        the next move can come before all members have joined
 *
 * check_tree() and check_writable() have the manual's promises. They read the trees and the record
 * of what happened, and nothing that the members announce.
 *
 * Each of these selects a fault of version 0.8.0:
 *
 *   EPOCH_WINS       of two sides, the one with the higher epoch wins
 *   FEWEST_EXTRA     a round always counts the fewest extra votes that any member names
 *   NEEDED_BY_VOTES  a slow member is needed only if the others lack votes
 *   PAUSE_UNNOTICED  only a round ends a daemon's time as a survivor
 *   JOIN_ENDS_FORCE  a forced member loses its witnesses when a node or daemon joins
 *
 * Each of these omits a part of a rule, to show that the promises depend on it:
 *
 *   NO_RUNNING_COUNT  running hosts count for nothing, as in version 0.9.0
 *   NO_EARLIER_WORK   a side from local mode counts none of its operations before that
 *   NO_CONFIRMED_WORK it counts them only if that member was alone
 *   NO_FORCED_COUNT   only survivors keep a quorum that they have by their own count
 *   NO_WAIT_FOR_SYNC  daemons that are not synced count for the quorum that ends a force
 *   NO_STATE_UPDATE   the need for a slow member is judged by the states that began the round
 *   NO_ABSENT_WEAK    a witness makes the quorum weak only while it is in the ring
 *
 * To read a trace, run `spin -t` with the same definitions. Nodes are numbered from 0, and sets
 * are printed as bits. */

#ifndef VOTERS
#define VOTERS 0
#endif
#ifndef WRITES
#define WRITES 2
#endif
#ifndef LISTED
#define LISTED false
#endif
#ifndef SLOW
#define SLOW 0
#endif
#ifndef FROZEN
#define FROZEN 0
#endif
#ifndef ONLY_LOSSES
#define ONLY_LOSSES false /* omits the promises about which of two trees wins */
#endif

#define BIT(i)       (1 << (i))
#define IN(i, s)     (((s) & BIT(i)) != 0)
#define SUBSET(a, b) (((a) & ~(b)) == 0)
#define LESS(a, b)   ((a) != (b) && SUBSET(a, b))
#define MIN(a, b)    ((a) < (b) -> (a) : (b))
#define MAX(a, b)    ((a) > (b) -> (a) : (b))
#define COUNT(s)     ones[s] /* the size of a set */
#define ALL          (HOSTS + VOTERS)
#define ALL_NODES    (BIT(ALL) - 1)
#define ALL_HOSTS    (BIT(HOSTS) - 1)
#define ALL_VOTERS   (ALL_NODES & ~ALL_HOSTS)
#define EACH(i)      for (i : 0 .. HOSTS - 1)
#define NOBODY       HOSTS

typedef host_t {
        byte promised, adopted;
        byte writes; /* its tree: a bit for each write, and higher bits are newer */
        byte acked;  /* the bit of the newest write that it knows to be acknowledged */
        byte peers;  /* the other members of the round of its promise */
};

host_t host[HOSTS];

/* Sets of hosts */
byte running = ALL_HOSTS; /* has a daemon, which may be paused */
byte paused, forgetful;
byte survivors = ALL_HOSTS;
byte old_note; /* its note is older than its promise, as after local mode */
byte forced;   /* counts all other nodes of the ring as witnesses */
byte synced = ALL_HOSTS;
byte at_work = ALL_HOSTS; /* the running nodes of rule 29 */

/* corosync */
byte ring = ALL_NODES, expected_votes = ALL;

/* The writes */
byte n_writes;
byte epoch_of[WRITES];
byte large;     /* those of three operations */
byte relisting; /* those that make or remove the voters' directories */

/* What really happened; no rule reads this. */
byte local_writes; /* made in local mode, and no epoch has begun with them */
byte safe_writes;  /* those that no later epoch may lack */
byte confirmed[HOSTS]; /* the writes that a host has seen acknowledged */
bool was_forced;
byte moves;

/* These last for one move. */
byte who, synced_before, ring_before, running_before, expelled, in_vain;
bool listed_before, lowered_before, forgiven, ordered, again, cut, expelled_by_primary;

/* These last for one round. */
byte members, reached, best, epoch, extra;
bool ready, weak, lacks_votes, needed;

/* These last for one d_step. */
hidden byte ones[32], lacks[HOSTS], named[HOSTS];
hidden byte i, j, witnesses, lent, partner, remember, expected, newest, awaited, side;
hidden byte eligible, from_local, local_member, epoch_i, epoch_best, wins;
hidden byte cluster_seq[HOSTS], own_work[HOSTS], spared[HOSTS], hit, hit_instead;
hidden byte lists, known, knows_peers, last_peers, unsure, stale, holders, saved_survivors;

#define ME          host[i]
#define CHOSEN      host[best].writes
#define QUORUM      (expected_votes / 2 + 1)
#define QUORATE     (COUNT(ring) >= QUORUM)
#define LOWERED     (2 * QUORUM <= ALL)
#define AWAKE       (ring & running & ~paused)
#define SEQ(w)      (1 + COUNT(w) + 2 * COUNT((w) & large)) /* no cluster's tree is empty */
#define HEAD(w)     ((w) & 4 -> 2 : ((w) & 2 -> 1 : 0))
#define EPOCH_OF(w) ((w) == 0 -> 0 : epoch_of[HEAD(w)])
#define LISTS(k)    (LISTED != (COUNT(host[k].writes & relisting) & 1))
#define ACKED(k)    (host[k].acked & host[k].writes)
#define SAME(k, l)  (host[k].writes == host[l].writes && host[k].adopted == host[l].adopted)

/* A host without peers adopts its epoch in the step in which it promises it. */
#define WAS_ALONE(k) (host[k].peers == 0)

/* The profile takes forced votes as FORGIVE. */
#define FORGIVEN (forgiven || LOWERED || (members & forced) != 0)

#ifdef NO_FORCED_COUNT
#define VALID_COUNTS survivors
#else
#define VALID_COUNTS (LOWERED -> ALL_HOSTS : survivors | forced)
#endif

#define NEWEST_WRITE  BIT(n_writes - 1)
#define SOMEBODY_LEFT (!SUBSET(ring_before, ring) || !SUBSET(ring & running_before, running))

/* --- the rules */

/* Rule 27: the partner and the witnesses of host i, unless it is forced. Those in the ring are
 * left in `lent`. */
inline find_witnesses() {
        partner = 0;
        if
        :: HOSTS == 2 && (VOTERS == 0 || !LISTS(i)) && expected_votes > 1 ->
                partner = ALL_HOSTS & ~BIT(i)
        :: else
        fi;
        witnesses = partner | (LISTS(i) -> 0 : ALL_VOTERS);
        lent = ring & witnesses
}

/* Rule 17: the peers that host i announces. The note has none for a promise from local mode, but in
 * a pair only the partner can have written meanwhile. */
inline find_last_peers() {
        find_witnesses();
        knows_peers = !IN(i, old_note) || partner != 0;
        last_peers = (IN(i, old_note) -> partner : ME.peers)
}

/* Raises `extra` if some of the members have a quorum by themselves, by a valid count. */
inline count_own_quorum(set) {
        EACH(i) {
                side = 0;
                EACH(j) {
                        side = (named[j] >= named[i] -> side | BIT(j) : side)
                }
                side = side & set & VALID_COUNTS;
                if
                :: COUNT(set & ~forgetful) + extra < QUORUM && IN(i, side) &&
                   COUNT(side) + named[i] >= QUORUM ->
                        extra = named[i];
                        break
                :: else
                fi
        }
}

inline count_extra_votes(set) {
        extra = ALL;
        expected = expected_votes;
        weak = LOWERED;
        EACH(i) {
                find_witnesses();
                named[i] = COUNT((IN(i, forced) -> ring & ~BIT(i) : lent));
                if
                :: IN(i, set) ->
                        extra = MIN(extra, named[i]);
                        expected = (SUBSET(partner, set) -> expected : 2 * expected_votes);
#ifdef NO_ABSENT_WEAK
                        witnesses = lent;
#endif
                        weak = weak || witnesses != 0 || IN(i, forced)
                :: else
                fi
        }
#ifndef FEWEST_EXTRA
        count_own_quorum(set)
#endif
}

/* Rules 3, 5 and 17: whether a round of these members comes to an epoch. Those in `noted` have
 * made a newer promise, with unknown peers. */
inline judge(set, forgive, noted) {
        count_extra_votes(set);
        newest = 0;
        EACH(i) {
                newest = (IN(i, set) -> MAX(newest, ME.promised) : newest)
        }
        known = false;
        awaited = 0;
        EACH(i) {
                find_last_peers();
                if
                :: IN(i, set) && ME.promised == newest && (noted) == 0 ->
                        known = known || knows_peers;
                        awaited = awaited | (last_peers & ~set)
                :: else
                fi
        }
        remember = COUNT(set & ~forgetful);
        unsure = weak && 2 * remember <= expected && (set & survivors) == 0 &&
                 (!known || awaited != 0);
        stale = unsure && 2 * COUNT(set) <= expected;
        lacks_votes = COUNT(set) + extra < QUORUM;
        ready = set != 0 && QUORATE && !lacks_votes &&
                (forgive ||
                 (!stale && ((remember + extra >= QUORUM && !unsure) ||
                             COUNT(set) + extra >= expected)))
}

/* Leaves in `eligible` those that no other one beats by lacking less. */
inline pass_over() {
        side = eligible;
        EACH(i) {
                EACH(j) {
                        if
                        :: IN(j, side) && LESS(lacks[j], lacks[i]) ->
                                eligible = eligible & ~BIT(i)
                        :: else
                        fi
                }
        }
}

/* Leaves in `wins` whether state i is higher than state k, by epoch and then sequence. */
inline compare_epochs(k) {
        epoch_i = (weak -> MAX(ME.adopted, EPOCH_OF(ME.writes)) : ME.adopted);
        epoch_best = (weak -> MAX(host[k].adopted, EPOCH_OF(host[k].writes)) : host[k].adopted);
        wins = epoch_i > epoch_best ||
               (epoch_i == epoch_best && SEQ(ME.writes) > SEQ(host[k].writes))
}

/* Leaves in `eligible` only the best state of each side. */
inline reduce_sides() {
        EACH(j) {
                for (i : j + 1 .. HOSTS - 1) {
                        if
                        :: IN(i, eligible) && IN(j, eligible) && lacks[i] == lacks[j] ->
                                compare_epochs(j);
                                eligible = eligible & ~(wins -> BIT(j) : BIT(i))
                        :: else
                        fi
                }
        }
}

/* Weighs the side whose best state is i. Its changes from local mode, which are those of epochs
 * above the adopted one, never count. Unless that member was alone before, it may differ from the
 * cluster only by operations that were never acknowledged, so its earlier ones only break ties,
 * except as far as another member knows them to be acknowledged. Unlike the code, the model counts
 * a lone member's earlier changes even if the other side has them. */
inline weigh_side() {
        local_member = NOBODY;
        spared[i] = 0;
        EACH(j) {
#ifndef NO_RUNNING_COUNT
                spared[i] = spared[i] + (IN(j, members & at_work) && SUBSET(lacks[i], lacks[j]));
#endif
                local_member = (IN(j, members & from_local) && lacks[j] == lacks[i]
                                -> j : local_member)
        }
        if
        :: local_member == NOBODY ->
                cluster_seq[i] = SEQ(ME.writes);
                own_work[i] = cluster_seq[i]
        :: else ->
                side = host[local_member].writes;
                for (j : 0 .. WRITES - 1) {
                        side = (epoch_of[j] > host[local_member].adopted -> side & ~BIT(j) : side)
                }
                cluster_seq[i] = SEQ(side);
#ifdef NO_EARLIER_WORK
                cluster_seq[i] = 0;
#endif
                own_work[i] = (WAS_ALONE(local_member) -> cluster_seq[i] : 0);
#ifndef NO_CONFIRMED_WORK
                EACH(j) {
                        own_work[i] = (IN(j, members & ~from_local & ~lacks[i])
                                       -> MAX(own_work[i], SEQ(ACKED(j) & side)) : own_work[i])
                }
#endif
        fi
}

/* Rule 29: whether the side of state i beats that of the best one. A tie leaves `wins` as it is. */
inline compare_sides() {
        if
        :: own_work[i] != own_work[best] -> wins = own_work[i] > own_work[best]
        :: own_work[i] == own_work[best] && cluster_seq[i] != cluster_seq[best] ->
                wins = cluster_seq[i] > cluster_seq[best]
        :: else -> wins = (SEQ(ME.writes) == SEQ(CHOSEN) -> wins : SEQ(ME.writes) > SEQ(CHOSEN))
        fi;
        wins = (spared[i] == spared[best] -> wins : spared[i] > spared[best])
}

/* Rules 4 and 16 */
inline choose() {
        epoch = 0;
        from_local = 0;
        EACH(i) {
                epoch = (IN(i, members) -> MAX(epoch, ME.promised + 1) : epoch);
                from_local = (EPOCH_OF(ACKED(i)) > ME.adopted -> from_local | BIT(i) : from_local);
                lacks[i] = 0;
                EACH(j) {
                        if
                        :: IN(j, members) && !SUBSET(ACKED(j), ME.writes) ->
                                lacks[i] = lacks[i] | BIT(j)
                        :: else
                        fi
                }
        }
        eligible = members;
        pass_over();
        reduce_sides();
        best = NOBODY;
        EACH(i) {
                weigh_side();
                if
                :: IN(i, eligible) && best == NOBODY -> best = i
                :: IN(i, eligible) && best != NOBODY ->
                        compare_epochs(best);
#ifndef EPOCH_WINS
                        compare_sides();
#endif
                        best = (wins -> i : best)
                :: else
                fi
        }
}

/* Rule 17: who ceases to be a survivor, now that the members have been judged. */
inline notice_absence() {
        EACH(i) {
                side = (IN(i, ring) -> ring : ALL_NODES & ~ring);
                if
                :: IN(i, FROZEN & ~ring)
                :: IN(i, ring & ~members) && members != 0 -> /* expelled */
                        survivors = survivors & ~BIT(i)
                :: else ->
                        if
                        :: IN(i, ring) && QUORATE && (IN(i, paused) || !lacks_votes)
                        :: else ->
#ifndef PAUSE_UNNOTICED
                                survivors = (SUBSET(ME.peers, side) -> survivors
                                                                     : survivors & ~BIT(i));
#endif
                                survivors = (IN(i, paused) || SUBSET(ME.peers, side & running)
                                             -> survivors : survivors & ~BIT(i))
                        fi
                fi
        }
}

/* Rule 27: a forced member loses its witnesses if these daemons have a quorum without them. */
inline end_force_for(daemons) {
        EACH(i) {
                find_witnesses();
                if
                :: IN(i, daemons) && COUNT(daemons) + COUNT(lent) >= QUORUM ->
                        forced = forced & ~BIT(i)
                :: else
                fi
        }
}

/* The votes of a new ring are first counted with the members that were synced in the old one. */
inline end_force() {
        if
        :: ring == ring_before && (ring & running) == (ring & running_before)
        :: else ->
#ifdef JOIN_ENDS_FORCE
                forced = 0;
#endif
                forced = (SOMEBODY_LEFT -> 0 : forced);
#ifdef NO_WAIT_FOR_SYNC
                end_force_for(ring & running);
#endif
                end_force_for(synced)
        fi
}

/* Rule 11: whether the members that were judged last have to wait for the slow one. */
#ifdef NEEDED_BY_VOTES
#define WOULD_WAIT lacks_votes
#else
#define WOULD_WAIT (!ready)
#endif

/* Rule 11, for the round that an expulsion would begin. By then, those who lack the chosen state
 * are no survivors. Those who hold it or have joined have noted the slow member as a peer. */
inline ask_if_needed() {
        holders = 0;
        EACH(i) {
                holders = (IN(i, members & ~SLOW) && SAME(i, best) -> holders | BIT(i) : holders)
        }
        saved_survivors = survivors;
#ifdef NO_STATE_UPDATE
        judge((members & ~SLOW), false, 0);
#else
        survivors = survivors & holders;
        judge((members & ~SLOW), false, holders | reached);
#endif
        needed = WOULD_WAIT;
        survivors = saved_survivors;
        judge(members, FORGIVEN, 0)
}

/* Members that the best state's holder has not noted promise only after it. */
inline follow_best() {
        i = best;
        find_last_peers();
        reached = (weak && !IN(best, reached) && knows_peers -> reached & last_peers : reached)
}

/* Rule 6: the members in `reached` catch up and promise. If they suffice, they adopt the epoch. */
inline join() {
        awaited = 0;
        EACH(i) {
                find_witnesses();
                if
                :: partner != 0 && (IN(i, survivors) || (ME.peers & partner) == 0) ->
                        awaited = awaited | (members & BIT(i))
                :: else
                fi;
                survivors = (IN(i, members) && !SAME(i, best) -> survivors & ~BIT(i) : survivors);
                if
                :: IN(i, reached) ->
                        again = again || LISTS(i) != LISTS(best); /* its votes change */
                        forgetful = (SAME(i, best) -> forgetful : forgetful & ~BIT(i));
                        ME.writes = host[best].writes;
                        ME.adopted = host[best].adopted;
                        ME.promised = epoch;
                        ME.peers = members & ~BIT(i)
                :: else
                fi
        }
        old_note = old_note & ~reached;
        if
        :: reached != 0 && SUBSET(awaited, reached) && COUNT(reached) + extra >= QUORUM ->
                synced = reached;
                survivors = survivors | synced;
                forgetful = forgetful & ~synced;
                local_writes = local_writes & ~host[best].writes;
                EACH(i) {
                        if
                        :: IN(i, synced) ->
                                ME.adopted = epoch;
                                confirmed[i] = ME.writes;
                                ME.acked = ME.writes & BIT(HEAD(ME.writes))
                        :: else
                        fi
                }
        :: else
        fi
}

/* --- the promises */

#define OWN        (confirmed[i] & ME.writes)
#define CLUSTER(w) ((w) & ~local_writes)

/* The running members that lose changes by the chosen tree, and that would by the tree of host i. */
inline count_hit() {
        hit = 0;
        hit_instead = 0;
        EACH(j) {
                side = (IN(j, members & at_work) -> confirmed[j] & host[j].writes : 0);
                hit = hit + !SUBSET(side, CHOSEN);
                hit_instead = hit_instead + !SUBSET(side, ME.writes)
        }
}

inline check_tree() {
        /* Unless somebody forces a quorum, what the cluster has acknowledged stays. */
        assert(was_forced || SUBSET(safe_writes, CHOSEN));
        EACH(i) {
                if
                :: IN(i, members) && !ONLY_LOSSES ->
                        /* A tree that has all acknowledged changes of the other wins. */
                        assert(!LESS(CHOSEN, OWN));
                        /* A tree from local mode loses to a cluster that has written meanwhile. */
                        assert(!LESS(CLUSTER(CHOSEN), CLUSTER(OWN)));
                        /* No other tree would cost fewer running hosts their changes. */
                        count_hit();
                        assert(hit <= hit_instead);
                        /* Otherwise more operations win. */
                        assert(hit < hit_instead || OWN != CLUSTER(OWN) || SEQ(OWN) <= SEQ(CHOSEN))
                :: else
                fi
        }
}

#define STAYED (synced_before & AWAKE)

/* A slow disk excuses nothing. */
inline check_writable() {
        lists = false;
        EACH(i) {
                lists = lists || (IN(i, STAYED) && VOTERS > 0 && LISTS(i))
        }
        side = STAYED | (lists -> 0 : ring & (HOSTS == 2 -> ALL_NODES : ALL_VOTERS));
        if
        :: synced == 0 && QUORATE ->
                /* Daemons with more than half of all votes write, if they remember. */
                assert(2 * COUNT(AWAKE & ~forgetful) <= ALL);
                /* So does a node after `force-quorum`. */
                assert(!ordered);
                /* Members go on while they are a majority with the voters, or with the partner. */
                assert(STAYED == 0 || 2 * COUNT(side) <= ALL);
                /* Nobody who returns makes a writable side wait, unless that ends corosync's forced
                 * quorum, or the surviving tree takes the voters' votes away. */
                assert(STAYED == 0 || STAYED != synced_before || SOMEBODY_LEFT ||
                       (lowered_before && !LOWERED) || (lists && !listed_before))
        :: else
        fi
}

/* --- the moves */

inline stop(set) {
        running = running & ~(set);
        paused = paused & running;
        survivors = survivors & running
}

inline start(set) {
#ifdef POWER_CUTS
        if
        :: forgetful = forgetful | (set & ~running); printf("forgetful %d\n", forgetful)
        :: true
        fi;
#endif
        running = running | (set)
}

/* The same ring stands for a new round. */
inline change_ring() {
        select (ring : 1 .. ALL_NODES);
#ifdef ONLY_NETWORK
        ring = (QUORATE -> ring : ring_before);
#endif
        expected_votes = (SUBSET(ring, ring_before) -> expected_votes : ALL);
        if
        :: printf("the network leaves ring %d\n", ring)
#ifndef ONLY_NETWORK
        :: printf("shutting down and booting leaves ring %d\n", ring);
           stop(ring_before & ~ring);
           at_work = at_work & ~(ring_before & ~ring);
           start(ring & ~ring_before & ALL_HOSTS)
#endif
        fi
}

inline record_write(in_epoch) {
        epoch_of[n_writes] = in_epoch;
        n_writes++;
        if
        :: printf("one operation\n")
        :: printf("three operations\n"); large = large | NEWEST_WRITE
        fi
}

inline write() {
        printf("hosts %d write ", synced);
        d_step {
                EACH(i) {
                        if
                        :: IN(i, synced) ->
                                ME.writes = ME.writes | BIT(n_writes);
                                ME.acked = BIT(n_writes);
                                confirmed[i] = ME.writes;
                                epoch = ME.adopted
                        :: else
                        fi
                }
                at_work = at_work | synced;
                /* A frozen host can make the others lose what only a minority has. */
                if
                :: FROZEN == 0 || 2 * COUNT(synced) > ALL ->
                        safe_writes = safe_writes | BIT(n_writes)
                :: else
                fi
        }
        record_write(epoch)
}

/* The daemon begins an epoch alone, and stops. The host gets its adopted epoch back. */
inline write_locally() {
        printf("host %d writes in local mode ", who);
        stop(BIT(who));
        at_work = at_work & ~BIT(who);
        host[who].promised++;
        record_write(host[who].promised);
        host[who].writes = host[who].writes | NEWEST_WRITE;
        host[who].acked = NEWEST_WRITE;
        confirmed[who] = host[who].writes;
        old_note = old_note | BIT(who);
        local_writes = local_writes | NEWEST_WRITE
}

inline force_quorum() {
        printf("force-quorum on host %d\n", who);
        d_step {
                was_forced = true;
                expected_votes = (QUORATE -> expected_votes : COUNT(ring));
                judge(AWAKE, false, 0);
                forced = (lacks_votes -> forced | BIT(who) : forced);
                forgiven = true;
                ordered = true
        }
}

inline move_host() {
        select (who : 0 .. HOSTS - 1);
        if
        :: IN(who, running) -> printf("daemon %d stops\n", who); stop(BIT(who))
        :: !IN(who, running) -> printf("daemon %d starts\n", who); start(BIT(who))
#ifdef LOCAL
        :: n_writes < WRITES && !IN(who, forgetful) -> write_locally()
#endif
#ifdef FORCE
        :: IN(who, AWAKE) && synced == 0 -> force_quorum()
#endif
#ifdef PAUSE
        :: IN(who, paused) -> printf("daemon %d continues\n", who); paused = paused & ~BIT(who)
        :: IN(who, running & ~paused) ->
                printf("daemon %d is paused\n", who);
                paused = paused | BIT(who);
                again = false /* nobody notices that yet */
#endif
        fi
}

/* --- the rounds that follow a move */

inline begin_round() {
        synced = 0;
        again = false;
        members = AWAKE & ~expelled;
        judge(members, FORGIVEN, 0);
        notice_absence();
        if
        :: ready ->
                choose();
                printf("  hosts %d choose host %d for epoch %d, weak: %d\n", members, best, epoch,
                       weak);
                check_tree()
        :: else -> printf("  hosts %d wait, lack votes: %d\n", members, lacks_votes)
        fi
}

/* Any subset of the candidates */
inline select_reached(candidates) {
        reached = candidates;
        do
        :: reached != 0 -> reached = (reached - 1) & candidates
        :: break
        od;
        printf("  hosts %d are ready to join\n", reached);
        d_step { follow_best() }
}

inline expel() {
        printf("  the slow host is expelled\n");
        expelled = SLOW;
        again = true
}

#define CAN_EXPEL ((members & SLOW) != 0 && members != SLOW)

inline join_and_recount() {
        join();
        awaited = forced;
        end_force_for(synced);
        again = again || forced != awaited
}

inline finish_round() {
        needed = true;
        if
        :: reached = members
#if SLOW
        :: CAN_EXPEL -> select_reached((members & ~SLOW)); d_step { ask_if_needed() }
#endif
#ifdef CUTS
        :: select_reached(members); cut = true
#endif
        fi;
        d_step { join_and_recount() }
        forgiven = false;
#if SLOW
        if
        :: !needed -> expel()
        :: needed && CAN_EXPEL && synced != 0 && !expelled_by_primary -> /* it owes an answer */
                expelled_by_primary = true;
                expel()
        :: needed && !cut && reached != members ->
                printf("  the slow host joins late\n");
                reached = members;
                d_step { join_and_recount() }
        :: needed && (cut || reached == members)
        fi
#endif
}

inline run_rounds() {
        do
        :: again && !cut ->
                d_step { begin_round() }
                if
                :: expelled != 0 && WOULD_WAIT ->
                        printf("  the slow host is readmitted\n");
                        in_vain++;
                        assert(in_vain <= expelled_by_primary); /* a primary expels in any case */
                        expelled = 0;
                        again = true
                :: else ->
                        if
                        :: ready -> finish_round()
                        :: else
                        fi
                fi
        :: else -> break
        od
}

inline begin_move() {
        synced_before = synced;
        ring_before = ring;
        running_before = running;
        lowered_before = LOWERED;
        again = true;
        EACH(i) {
                listed_before = listed_before || (IN(i, synced) && LISTS(i))
        }
}

inline clean() {
        who = 0; synced_before = 0; ring_before = 0; running_before = 0; expelled = 0; in_vain = 0;
        listed_before = false; lowered_before = false; forgiven = false; ordered = false;
        again = false; cut = false; expelled_by_primary = false;
        members = 0; reached = 0; best = 0; epoch = 0; extra = 0;
        ready = false; weak = false; lacks_votes = false; needed = false
}

#define CAN_WRITE (synced != 0 && (synced & paused) == 0 && n_writes < WRITES)

init {
        d_step {
                for (i : 1 .. 31) {
                        ones[i] = ones[i >> 1] + (i & 1)
                }
                EACH(i) {
                        ME.peers = ALL_HOSTS & ~BIT(i)
                }
        }
        do
        :: atomic {
                moves < MOVES ->
                d_step { begin_move() }
                if
                :: moves++; change_ring()
#ifndef ONLY_NETWORK
                :: moves++; move_host()
#endif
                :: CAN_WRITE -> write(); again = false
#ifdef RELIST
                :: CAN_WRITE ->
                        write();
                        printf("  that changes whether the voters have directories\n");
                        relisting = relisting | NEWEST_WRITE
#endif
                fi;
                d_step { end_force() }
                run_rounds();
                d_step {
                        if
                        :: !cut -> check_writable()
                        :: else
                        fi;
                        clean()
                }
           }
        od
}
