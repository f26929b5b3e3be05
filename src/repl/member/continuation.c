/* continuation.c: see continuation.h. */
#include "continuation.h"

#include "standing.h"

struct repl_continuation repl_continuation(const struct repl *r) {
        /* A machine that never started has not taken these over yet. */
        const struct repl_continuation *before = &r->config.continuation;

        return (struct repl_continuation){.next_number =
                                                  MAX_OF(r->next_number, before->next_number),
                                          .instance = MAX_OF(r->instance, before->instance),
                                          .in_place = standing_is_survivor(r->standing)};
}

void continuation_start(struct repl *r) {
        struct repl_continuation now = repl_continuation(r);

        r->next_number = now.next_number;
        r->instance = now.instance;
}

void continuation_moved(struct repl *r, enum phase to) {
        if (to == PHASE_ACTIVE || to == PHASE_OFFLINE || to == PHASE_MINORITY ||
            to == PHASE_EXPELLED)
                r->config.continuation.in_place = false;
}

bool continuation_is_awaited(const struct repl *r) {
        if (r->choice.version < 2) /* all members must decide alike */
                return false;
        for (size_t i = 0; i < r->n_members; i++) {
                const struct member *m = &r->members[i];
                if (m->in_round && m->aside == ASIDE_NO && m->claim && m->claim->restarted &&
                    !m->synced)
                        return true;
        }
        return false;
}
