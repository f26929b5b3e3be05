/* synced.c: see synced.h. */
#include "synced.h"

static uint64_t synced_min(const struct repl *r, bool medium) {
        uint64_t min = UINT64_MAX;
        bool any = false;

        for (size_t i = 0; i < r->n_members; i++) {
                const struct member *m = &r->members[i];
                if (!m->synced)
                        continue;
                min = MIN_OF(min, medium ? m->medium : m->acked);
                any = true;
        }
        return any ? min : 0;
}

uint64_t synced_min_acked(const struct repl *r) {
        return synced_min(r, false);
}

uint64_t synced_min_medium(const struct repl *r) {
        return synced_min(r, true);
}
