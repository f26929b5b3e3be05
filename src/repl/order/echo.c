/* echo.c: see echo.h. */
#include "echo.h"

#include "base/array.h"

#define TRIPS 2u

struct echo {
        uint64_t token, since_ms;
        unsigned trips; /* that are left */
        bool sent;      /* the message under way was sent after the request */
        uint64_t seq;   /* where the last one came back */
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

void echo_request(struct repl *r, uint64_t token, bool is_member) {
        struct echoes *t = r->echoes;

        ARRAY_GROW(t->waiting, t->n, t->cap, 8);
        t->waiting[t->n++] =
                (struct echo){.token = token, .since_ms = r->now, .trips = is_member ? 1 : TRIPS};
}

static void answer(struct repl *r, const struct echo *x, errint_t error) {
        struct repl_effect *e = repl_effect(r, EFFECT_REPLY);

        e->reply.token = x->token;
        e->reply.result.error = error;
        e->reply.pos = r->state->pos;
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
                } else if (x->sent) {
                        x->trips--;
                        x->seq = r->state->pos.seq;
                }
                x->sent = false;
        }
}

void echoes_pump(struct repl *r) {
        struct echoes *t = r->echoes;
        size_t kept = 0;
        bool due = false;

        count_trip(r);
        const bool may_send = repl_phase(r) == PHASE_ACTIVE && !r->busy && t->number == 0;
        for (size_t i = 0; i < t->n; i++) {
                struct echo *x = &t->waiting[i];
                if (x->trips > 0 && may_send)
                        due = x->sent = true;
                if (x->trips == 0 && x->seq <= r->invalidated)
                        answer(r, x, 0);
                else
                        t->waiting[kept++] = *x;
        }
        t->n = kept;
        if (due) {
                send_empty(r);
                t->number = r->own_number;
        }
}

void echoes_refuse(struct repl *r) {
        for (size_t i = 0; i < r->echoes->n; i++)
                answer(r, &r->echoes->waiting[i], -EROFS);
        r->echoes->n = 0;
}

size_t echoes_count(const struct repl *r) {
        return r->echoes->n;
}

uint64_t echoes_oldest_ms(const struct repl *r) {
        return r->echoes->n > 0 ? r->echoes->waiting[0].since_ms : UINT64_MAX;
}
