/* quorum_wait.c: checks the states and invariants of quorum_wait.h. */
#include "quorum_wait.h"

#include "base/invariant.h"
#include "echo.h"
#include "member/stall.h"

static void check_state(const struct repl *r, enum refusal before) {
        INVARIANT(r->refusing != REFUSE_STALLED);
        if (repl_phase(r) == PHASE_ACTIVE) {
                INVARIANT(r->refusing == REFUSE_NONE);
                INVARIANT(r->patient);
        } else {
                INVARIANT(r->refusing >= before);
        }
        if (r->refusing == REFUSE_IMPATIENT)
                INVARIANT(r->patient);
        if (repl_phase(r) == PHASE_LEFT)
                INVARIANT(r->refusing == REFUSE_ALL);
}

/* A stall keeps the requests that have no caller, and may leave the node in REFUSING with them. */
static void check_waiting(const struct repl *r, enum refusal refused) {
        if (refused == REFUSE_NONE)
                return;
        const bool patient_may_wait = refused == REFUSE_IMPATIENT;

        for (const struct request *q = r->first; q; q = q->next)
                if (q->token != REPL_TOKEN_OWN)
                        INVARIANT(patient_may_wait && (q->flags & SUBMIT_PATIENT));
        for (size_t i = 0; i < r->n_barriers; i++)
                INVARIANT(patient_may_wait && r->barriers[i].patient);
        if (echoes_count(r) > 0)
                INVARIANT(patient_may_wait && echoes_are_patient(r));
}

void quorum_wait_check_step(const struct repl *r, enum refusal before) {
        if (!invariants_are_checked)
                return;
        const bool stalled = stall_reason(r) != NULL;
        const enum refusal refused = stalled ? REFUSE_ALL : r->refusing;

        check_state(r, before);
        check_waiting(r, refused);
        if (repl_works(r)) /* the role is told in the event's last step */
                return;
        INVARIANT(r->primary_told == (repl_phase(r) == PHASE_ACTIVE && !stalled));
        INVARIANT(r->refusal_told == refused);
}

void quorum_wait_check_sending(const struct repl *r, const struct request *q) {
        INVARIANT(repl_phase(r) == PHASE_ACTIVE);
        INVARIANT(q->fate == FATE_QUEUED && !q->abandoned);
        if (q->prev) {
                INVARIANT(q->prev->number < q->number);
                INVARIANT(q->prev->fate == FATE_SENT || q->prev->fate == FATE_APPLIED);
        }
}

void quorum_wait_check_result(const struct repl *r, const struct request *q) {
        INVARIANT(repl_phase(r) == PHASE_ACTIVE);
        INVARIANT(q->fate == FATE_APPLIED);
}

/* Every error but EIO tells the caller that the operation has not happened. */
void quorum_wait_check_failure(const struct request *q, int error) {
        INVARIANT(error == -EIO || (q->fate == FATE_QUEUED && !q->unsure));
}
