/* variant.h (private to repl and to the simulator): the machine broken on purpose, to prove that the simulator's checkers find it.
 * Without COTERIE_VARIANTS every question is the constant `no` and the compiler drops the code; the library that ships has none of it.
 *
 * In src/repl, a variant only changes a condition or a bound. One that needs code of its own, because it replaces a call or edits an
 * operation or a message, belongs in tests/sim/wrapped_variants.c. */
#pragma once

#include <stdbool.h>

/* X(name in code, "name on the command line", "what is broken") */
#define REPL_VARIANTS(X)                                                                                                                   \
        X(ACK_SELF_DELIVERY, "ack-self-delivery", "acknowledges when its own operation is delivered to itself")                            \
        X(MAX_SEQUENCE, "max-sequence", "the highest sequence wins, whatever its epoch")                                                   \
        X(NO_PROMISE, "no-promise", "epochs follow the highest adopted one; nothing is promised")                                          \
        X(PROMISE_NOT_PERSISTED, "promise-not-persisted", "JOINED is sent before the promise is on the medium, which never happens")       \
        X(ADOPT_BEFORE_CAUGHT_UP, "adopt-before-caught-up", "a newcomer joins with its old state")                                         \
        X(EPOCH_REUSED, "epoch-reused", "the new epoch is the highest promised one")                                                       \
        X(EXPEL_WITHOUT_ROUND, "expel-without-round", "an expelled member is struck from S, and the epoch goes on")                        \
        X(MAJORITY, "majority", "stable when more than half of S acknowledged")                                                            \
        X(NO_DIGEST, "no-digest", "acknowledgements count without comparing digests")                                                      \
        X(OLD_EPOCH, "old-epoch", "operations of earlier views and rounds are applied")                                                    \
        X(ACK_BEFORE_LOG, "ack-before-log", "acknowledges before the log has it")                                                          \
        X(OTHER_RING, "other-ring", "takes quorum from any ring with the same number of members")                                          \
        X(SKIP_DELETIONS, "skip-deletions", "catching up does not take away what the donor lacks")                                         \
        X(SKIP_TRANSACTIONS, "skip-transactions", "catching up leaves out transactions")                                                   \
        X(MIXED_PARTS, "mixed-parts", "a piece of one operation completes another's")                                                      \
        X(RESEND_BLIND, "resend-blind", "sends again without looking up, and applies it again")                                            \
        X(IN_PLACE, "in-place", "catches up in place: the old state is gone when the transfer begins")                                     \
        X(FORGETFUL_VOTES, "forgetful-votes", "members that may have forgotten vote")                                                      \
        X(TRUSTS_FILES, "trusts-files", "a member vouches for whatever its database has")                                                  \
        X(ADOPTED_FIRST, "adopted-first", "the adopted epoch is durable before what it stands on")                                         \
        X(NEWEST_QUORUM, "newest-quorum", "the newest quorum flag counts, whatever its ring")                                              \
        X(TOTEM_IGNORED, "totem-ignored", "a ring change with the same members begins no view")                                            \
        X(FSYNC_ORIGIN, "fsync-origin", "a barrier flushes this node only")                                                                \
        X(JOINED_EARLY, "joined-early", "JOINED is sent before the kernel's caches are clear")                                             \
        X(ACK_AT_ACTIVATION, "ack-at-activation", "what waits and is in the chosen state is acknowledged when the epoch begins")           \
        X(APPLY_CLOCK, "apply-clock", "apply reads the clock")                                                                             \
        X(TEMP_OVERWRITES, "temp-overwrites", "publishing a temporary file replaces another node's of the same name")                      \
        X(TEMP_WITHOUT_BYTES, "temp-without-bytes", "the rename of a temporary file leaves its content behind")                            \
        X(TRUST_STABLE, "trust-stable", "a takeover saves only operations that were not yet stable")                                       \
        X(IDLE_WINS, "idle-wins", "the highest epoch wins even if only the other side has acknowledged changes")                           \
        X(STALE_WRITES, "stale-writes", "a node that may be stale forms an epoch alone")                                                   \
        X(NO_SHARE, "no-share", "writers do not yield to a node that catches up")                                                          \
        X(UNFENCED, "unfenced", "a write is sent although the lock that it was made under is lost")                                        \
        X(RECLAIMS_BLINDLY, "reclaims-blindly", "a lock comes back although another node has had it meanwhile")                            \
        X(LOSS_UNNOTICED, "loss-unnoticed", "later writes through an open file go on after one was lost")                                  \
        X(ACK_HIDES_FLUSH, "ack-hides-flush", "any acknowledgement counts as progress of a member that owes a flush")                      \
        X(WAIT_BY_RANK, "wait-by-rank", "a member waits one more ack_timeout for each member before it")                                   \
        X(EARLY_LOCKS, "early-locks", "`acknowledge = local` also applies to locks and transactions")                                      \
        X(BARRIER_UNORDERED, "barrier-unordered", "a barrier overlooks what other members have answered early")                            \
        X(EARLY_LOSS_UNTOLD, "early-loss-untold", "fsync succeeds after an answered change was lost")                                      \
        X(SAME_BYTES_DROPPED, "same-bytes-dropped", "a write is not sent if its node has the same bytes already")                          \
        X(LAZY_IN_MEMORY, "lazy-in-memory", "lazy records do not outlast the daemon")                                                      \
        X(DIRECT_NO_DIGEST, "direct-no-digest", "a datagram counts without comparing digests")                                             \
        X(DIRECT_ANY_ROUND, "direct-any-round", "datagrams of earlier rounds count")                                                       \
        X(DIRECT_APPLIED, "direct-applied", "a datagram acknowledges what is only applied")                                                \
        X(DIRECT_HASTY_ECHO, "direct-hasty-echo", "an echo ends before this node has what the datagrams acknowledge")                      \
        X(DIRECT_OLD_ANSWERS, "direct-old-answers", "answers from before an echo count for it")                                            \
        X(EPOCH_DECIDES_SPLIT, "epoch-decides-split", "of two sides that have both written, the higher epoch wins")                        \
        X(RUNNING_IGNORED, "running-ignored", "sides are weighed as in version 0.9.0, whichever of them is running")                       \
        X(LOCAL_MODE_COUNTS, "local-mode-counts", "a tree from local mode can win against a cluster that has written")                     \
        X(ABSENCE_UNNOTICED, "absence-unnoticed", "only a round shows a daemon that it was cut off, and a paused one has none")            \
        X(FEWEST_EXTRA_VOTES, "fewest-extra-votes", "the fewest extra votes count, even if a returning node's old tree names them")        \
        X(TOKENS_UNNOTED, "tokens-unnoted", "no member announces its highest lease token")                                                 \
        X(EXPELS_NEEDED, "expels-needed", "a member counts as needed only for its votes, and not for its tree")                            \
        X(NO_RISE, "no-rise", "requests are sent although the tree is at an older feature level")                                          \
        X(LOCK_RELEASED_TOO_EARLY, "lock-released-too-early", "locks of members that have not joined the epoch yet are released")

enum repl_variant {
        VARIANT_NONE,
#define X(name, text, help) VARIANT_##name,
        REPL_VARIANTS(X)
#undef X
                VARIANT_COUNT
};

#ifdef COTERIE_VARIANTS
bool repl_variant(enum repl_variant v); /* the simulator's: is this the machine to break, and so? */
#else
static inline bool repl_variant(enum repl_variant v) {
        (void)v;
        return false;
}
#endif
