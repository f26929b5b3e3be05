/* readmit.c: see readmit.h. */
#include "readmit.h"

#include "quorum/needed.h"
#include "stall.h"

#define BACKOFF_MIN_MS UINT64_C(1000)
#define BACKOFF_MAX_MS UINT64_C(60000)
#define DOUBLINGS_MAX  6u
#define DECAY_MS       60000u

struct readmit {
        bool out;    /* and not active since */
        bool away;   /* from the group, as opposed to expelled from the round */
        bool needed; /* by the last round without it, also after it has left the group */
        unsigned expulsions;
        uint64_t expelled_ms;
        unsigned attempts; /* test writes since then */
        uint64_t attempted_ms;
};

struct readmit *readmit_new(void) {
        return NEW(struct readmit);
}

static uint64_t backoff_ms(unsigned times) {
        return times == 0
                       ? 0
                       : MIN_OF(BACKOFF_MIN_MS << MIN_OF(times - 1, DOUBLINGS_MAX), BACKOFF_MAX_MS);
}

static void count_expulsion(struct readmit *s, uint64_t at_ms) {
        const uint64_t decay = (at_ms - MIN_OF(s->expelled_ms, at_ms)) / DECAY_MS;

        s->expulsions -= (unsigned)MIN_OF(decay, (uint64_t)s->expulsions);
        s->expulsions = MIN_OF(s->expulsions, DOUBLINGS_MAX) + 1;
        s->expelled_ms = at_ms;
        s->attempts = 0;
        s->out = true;
}

static void ask_to_rejoin(struct repl *r, bool if_needed) {
        repl_effect(r, EFFECT_REJOIN)->rejoin.if_needed = if_needed;
}

void readmit_moved(struct repl *r, enum phase to) {
        struct readmit *s = r->readmit;

        /* Of a hung disk's expulsion, readmit_stepped_out() knows the time. */
        if (to == PHASE_EXPELLED && !s->out && !stall_is_disk(r))
                count_expulsion(s, r->now);
        if (to != PHASE_OFFLINE)
                s->needed = false;
        if (to == PHASE_ACTIVE)
                s->out = false;
        if (s->away && to != PHASE_OFFLINE) {
                s->away = false;
                ask_to_rejoin(r, false); /* also after the next restart of corosync */
        }
}

void readmit_stepped_out(struct repl *r, uint64_t at_ms) {
        struct readmit *s = r->readmit;

        if (!s->out)
                count_expulsion(s, at_ms);
        s->away = repl_phase(r) == PHASE_OFFLINE;
        ask_to_rejoin(r, s->away);
}

void readmit_judge(struct repl *r, bool forgiven) {
        r->readmit->needed = needed_as_expelled(r, forgiven);
}

uint64_t readmit_next_check(const struct repl *r) {
        const struct readmit *s = r->readmit;
        const bool waits = s->away || (repl_phase(r) == PHASE_EXPELLED && view_notice(r));

        if (!waits || r->probing || r->busy || stall_is_disk(r))
                return 0;
        if (s->needed)
                return MAX_OF(s->attempted_ms + backoff_ms(s->attempts > 0), UINT64_C(1));
        return MAX_OF(s->expelled_ms + backoff_ms(s->expulsions),
                      s->attempted_ms + backoff_ms(s->attempts))
                       ?: 1;
}

void readmit_check(struct repl *r) {
        const uint64_t at_ms = readmit_next_check(r);

        if (at_ms == 0 || r->now < at_ms)
                return;
        r->probing = true;
        join_persist(r);
}

/* If nothing comes of it, the next attempt follows. */
void readmit_probed(struct repl *r, uint64_t took_ms) {
        struct readmit *s = r->readmit;

        s->attempts++;
        s->attempted_ms = r->now;
        if (took_ms * 4 >= repl_ack_timeout(r) && !s->needed)
                return;
        if (repl_phase(r) == PHASE_EXPELLED) {
                send_message(r, WIRE_READMIT, NULL, 0, NULL, 0);
        } else if (s->away) {
                s->away = false;
                ask_to_rejoin(r, false);
        }
}
