/* quorum_wait.h (private to repl): what becomes of requests while this node is not primary. This
 * is rule 13 of docs/internals/protocol.md, and request.c implements it. Pure.
 *
 * A quorum is often gone for only a few seconds, as when corosync restarts. Refusing a new change
 * then is harmless, because its caller learns of it and has lost nothing. Refusing bytes that
 * write(2) has accepted, or a step of a program that holds a lock, leaves work half done. Such
 * requests are *patient* (SUBMIT_PATIENT): they go on waiting after the node has become read-only
 * for the others, which are called ordinary here.
 *
 * WHICH REQUESTS ARE PATIENT
 *
 * The submitter decides, and replication sees only the flag.
 *
 *   accepted bytes, and changes under a lock       retry_flags in fs/write/retry.c
 *   a holder's further locks on the same file      fs/lock/locks.c
 *   the echo that admits a lock holder's call      fs/call/admit.c
 *   the barrier of an fsync                        backend_barrier in engine/backend.c
 *   any other operation with a fence               engine_submit_fenced
 *
 * STATES
 *
 * The state follows from the phase and from repl.refusing. The last column is the flag by which
 * EFFECT_ROLE tells the engine of it.
 *
 *   state      phase    refusing           ordinary   patient   role
 *   PRIMARY    active   REFUSE_NONE        sent       sent      primary
 *   SETTLING   other    REFUSE_NONE        wait       wait      settling
 *   PATIENT    other    REFUSE_IMPATIENT   refused    wait      patient
 *   REFUSING   other    REFUSE_ALL         refused    refused   none of these
 *
 *   PRIMARY ---> SETTLING ---> PATIENT ---> REFUSING
 *      ^            |             |            |
 *      +------------+-------------+------------+
 *
 * A node begins SETTLING when it leaves PHASE_ACTIVE. Both waits count from that moment, which is
 * repl.lost_at.
 *
 * It becomes PATIENT after read_only_grace, or as soon as the round cannot make it primary: in a
 * minority, or if it must wait for nodes that may have a newer state. A minority does not count
 * after the connection to corosync was lost (repl.link), since a new corosync is alone at first.
 *
 * It begins REFUSING after REPL_PATIENCE_MS. It goes there at once, also from SETTLING, if it
 * stops, reaches PHASE_LEFT, or cannot save the changes that a takeover would discard.
 *
 * It skips PATIENT unless repl.patient is set. That field is not the state, but the permission to
 * enter it. It is set whenever the node becomes primary, so a daemon that starts without a quorum
 * does not have it. On a node that is not primary, REPL_GIVE_UP clears it and ends PATIENT, so that
 * a stop or restart does not have to sit out the longer wait.
 *
 * If the user has set read_only_grace, no request waits longer than that. Otherwise
 * (grace_follows_ring) the waits adapt to corosync:
 *
 * - Time in which the ring stands still does not count. The stall timeout limits it instead.
 * - The first reconnection starts the count anew, and doubles the length of SETTLING.
 * - PATIENT lasts one read_only_grace longer, unless the node is offline or in a minority. A quorum
 *   that returns at the last moment still needs a round.
 *
 * A stall of the ring or the disk (member/stall.h) overrides the table, also in PHASE_ACTIVE.
 * While it lasts, callers' requests are refused, patient or not, and only unlocks are kept.
 *
 * INVARIANTS
 *
 * 1. In PHASE_ACTIVE, repl.refusing is REFUSE_NONE. In other phases it only rises, so a series of
 *    failed rounds cannot make requests wait again. It is never REFUSE_STALLED.
 * 2. When it rises, the waiting operations, barriers and echoes that it covers are answered in the
 *    same step. New ones of that kind get EROFS at once.
 * 3. An operation gets EROFS only if it surely has not happened, and otherwise EIO. Replication
 *    never sends it again after either.
 * 4. Waiting grants nothing. Operations keep their order and their fences, so one whose lock was
 *    lost meanwhile is still refused when the quorum returns (rule 12).
 * 5. The flag is neither sent nor stored, so members need not agree on any of this.
 *
 * CHECKS
 *
 * The functions quorum_wait_check_* below use INVARIANT, so they work in the simulator, the unit
 * tests and the sanitizer builds. The unit tests named here are in tests/unit/repl.
 *
 *   states   _step: the phase, repl.refusing, repl.patient and the role fit a row of the table
 *            _sending, _result: only PRIMARY sends operations and returns their results
 *   waits    the_grace_waits_for_the_ring, a_restarted_corosync_gets_twice_the_grace and
 *            only_patient_requests_wait_in_a_minority; the simulator's checker `patient`
 *   stall    _step: no caller waits
 *   1        _step
 *   2        _step: nothing that is refused still waits
 *   3        _failure; _sending: not if it was given up; the simulator's checker `refused`
 *   4        _sending, for the order. Another thread may close a fence at any moment, so fences
 *            are left to the simulator's checker `fenced`
 *   5        wire.h has no field for the flag, and the golden files of test_wire.c pin the bytes
 *
 * IN THE REQUEST LAYER
 *
 * In PATIENT, the node reports that it is read-only, so fs would refuse a lock holder's call before
 * it became a request. It therefore asks fs_is_patient, and lets such a call wait behind a patient
 * echo. The echo of a write(2) ends as soon as catching up begins (SUBMIT_BRIEF), because the
 * kernel may hold a page locked that catching up has to invalidate. Also in PATIENT, a signal ends
 * a request for a lock at once, and fs_flush_all does not wait.
 *
 * fs/write/retry.h keeps some accepted bytes even after replication has refused them.
 *
 * The "patience" of commands, runners, invalidations and the herald is unrelated to this. */
#pragma once

#include "base/base.h"

struct repl;
struct request;

/* Which requests are refused. The first three are compared by their order. */
enum refusal {
        REFUSE_NONE,
        REFUSE_IMPATIENT, /* those without SUBMIT_PATIENT */
        REFUSE_ALL,
        REFUSE_STALLED, /* for request_refuse: all but unlocks and the machine's own requests */
};

/* Answers those that wait. Outside PHASE_ACTIVE, it also raises repl.refusing. */
void request_refuse(struct repl *r, enum refusal which, const char *why);
uint64_t request_grace_ms(const struct repl *r); /* from repl.lost_at to the next refusal */
void request_grace(struct repl *r);              /* refuses what has waited long enough */

/* These change nothing. */
void quorum_wait_check_step(const struct repl *r, enum refusal before); /* at its end */
void quorum_wait_check_sending(const struct repl *r, const struct request *q);
void quorum_wait_check_result(const struct repl *r, const struct request *q);
void quorum_wait_check_failure(const struct request *q, int error);
