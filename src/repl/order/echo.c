/* echo.c: see echo.h. */
#include "echo.h"

#include "base/array.h"
#include "direct.h"

#define TRIPS 2u

struct echo {
        uint64_t token, since_ms;
        unsigned trips; /* that are left */
        bool sent;      /* the message under way was sent after the request */
        uint64_t seq;   /* where the last one came back */
        unsigned flags;
        uint64_t stamp; /* of the datagrams whose answers replace the trips; 0: none */
        bool by_datagrams;
};

struct echoes {
        struct echo *waiting; /* oldest first */
        size_t n, cap;
        uint32_t number; /* of the one message under way; 0: none */
};

struct echoes *echoes_new(void) {
        return NEW(struct echoes);
}

void echoes_free(struct echoes *t) {
        free(t->waiting);
        free(t);
}

/* With acknowledge = local, the call's result would not show that the ring is whole either. */
static uint64_t ask_members(struct repl *r, const struct repl_event *ev) {
        if (ev->request.is_member)
                return direct_ask_all(r);
        if (ev->request.flags & SUBMIT_BY_DATAGRAMS && !r->config.acknowledge_local)
                return direct_ask_all_after_pause(r);
        return 0;
}

void echo_request(struct repl *r, const struct repl_event *ev) {
        struct echoes *t = r->echoes;

        ARRAY_GROW(t->waiting, t->n, t->cap, 8);
        t->waiting[t->n++] = (struct echo){.token = ev->request.token,
                                           .since_ms = r->now,
                                           .trips = ev->request.is_member ? 1 : TRIPS,
                                           .flags = ev->request.flags,
                                           .stamp = ask_members(r, ev)};
}

static void count_trip(struct repl *r) {
        struct echoes *t = r->echoes;
        const bool active = repl_phase(r) == PHASE_ACTIVE;

        if (active && (t->number == 0 || r->own_seen < t->number))
                return;
        t->number = 0;
        for (size_t i = 0; i < t->n; i++) {
                struct echo *x = &t->waiting[i];
                if (!active) {
                        x->trips = TRIPS;
                        x->by_datagrams = false;
                } else if (x->sent) {
                        x->trips--;
                        x->seq = r->state->pos.seq;
                }
                x->sent = false;
        }
}

static uint64_t datagrams_end_ms(const struct repl *r, const struct echo *x) {
        return x->since_ms + direct_idle_ms(r);
}

static void count_datagrams(const struct repl *r, struct echo *x) {
        const bool active = repl_phase(r) == PHASE_ACTIVE;

        if (active && direct_all_answered(r, x->stamp)) {
                x->trips = 0;
                x->by_datagrams = true;
                x->seq = r->state->pos.seq;
        }
        if (!active || x->trips == 0 || r->now >= datagrams_end_ms(r, x))
                x->stamp = 0;
}

uint64_t echoes_next_check(const struct repl *r) {
        for (size_t i = 0; i < r->echoes->n; i++)
                if (r->echoes->waiting[i].stamp != 0)
                        return datagrams_end_ms(r, &r->echoes->waiting[i]);
        return 0;
}

void echoes_pump(struct repl *r) {
        struct echoes *t = r->echoes;
        size_t kept = 0;
        bool due = false, joins = repl_phase(r) >= PHASE_CATCHUP && repl_phase(r) <= PHASE_ACTIVE;

        count_trip(r);
        const bool may_send = repl_phase(r) == PHASE_ACTIVE && !r->busy && t->number == 0;
        for (size_t i = 0; i < t->n; i++) {
                struct echo *x = &t->waiting[i];
                if (x->stamp != 0)
                        count_datagrams(r, x);
                if (x->trips > 0 && may_send && x->stamp == 0)
                        due = x->sent = true;
                if (x->flags & SUBMIT_BRIEF ? joins : x->trips == 0 && x->seq <= r->invalidated)
                        request_reply_echo(r, x->token, x->by_datagrams);
                else
                        t->waiting[kept++] = *x;
        }
        t->n = kept;
        if (due) {
                send_empty(r);
                t->number = r->own_number;
        }
}

void echoes_refuse(struct repl *r, enum refusal which) {
        struct echoes *t = r->echoes;
        size_t kept = 0;

        for (size_t i = 0; i < t->n; i++)
                if (t->waiting[i].flags & SUBMIT_PATIENT && which != REFUSE_ALL)
                        t->waiting[kept++] = t->waiting[i];
                else
                        request_reply(r, t->waiting[i].token, -EROFS);
        t->n = kept;
}

bool echoes_are_patient(const struct repl *r) {
        for (size_t i = 0; i < r->echoes->n; i++)
                if (!(r->echoes->waiting[i].flags & SUBMIT_PATIENT))
                        return false;
        return true;
}

size_t echoes_count(const struct repl *r) {
        return r->echoes->n;
}

uint64_t echoes_oldest_ms(const struct repl *r) {
        return r->echoes->n > 0 ? r->echoes->waiting[0].since_ms : UINT64_MAX;
}
