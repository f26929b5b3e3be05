/* tail_ahead.c: see tail_ahead.h. */
#include "tail_ahead.h"

#include "store/replaced.h"
#include "store_private.h"

/* Leaves the database as it was. */
static bool load_with_tail(struct home *h, struct home_meta *meta, uint64_t hash_seed,
                           struct state *ret) {
        const struct home_load_ops ops = {0}; /* the count of faults is enough */
        struct home_loaded loaded = {0};
        errint_t r = tail_apply(h, meta);

        if (r == 0)
                r = home_load(h, meta, NULL, &ops, hash_seed, ret, &loaded);
        home_rollback(h);
        if (r < 0)
                return false;
        free(loaded.bad);
        if (loaded.faults > 0)
                state_done(ret);
        return loaded.faults == 0;
}

bool tail_take(struct sqlite_store *s, struct state *state) {
        struct home_meta meta = s->meta;
        struct state later;

        if (!load_with_tail(s->home, &meta, tree_hash_seed_of(state->tree), &later))
                return false;
        s->promised = MAX_OF(s->promised, meta.promised);
        s->adopted = MAX_OF(s->adopted, meta.adopted);
        store_replaced(&s->base, &(struct replacement){REPLACED_BY_TAIL, state, &later});
        state_done(state);
        *state = later;
        return true;
}
