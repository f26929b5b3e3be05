/* store_invariants.c: the relations between the store's fields that each checkpoint must leave. */
#include "home/home_spare.h"
#include "store_private.h"

#include "base/hold.h"
#include "base/invariant.h"

/* While the state is replaced, the home still describes the other history. */
static void check_position(const struct sqlite_store *s) {
        INVARIANT(s->replacing || s->meta.pos.seq <= s->pos.seq);
        INVARIANT(s->meta.promised <= s->promised);
        INVARIANT(s->salt[0] == s->meta.salt[0] && s->salt[1] == s->meta.salt[1]);
}

static void check_space(const struct sqlite_store *s) {
        INVARIANT(!s->space.rescue_failed && s->space.rescue_bytes == 0);
        INVARIANT(!s->space.checkpoint_failed && !s->deferred);
}

static void check_file(const struct sqlite_store *s, const struct file *f) {
        INVARIANT(f->n > 0);
        for (size_t i = 0; i < f->n; i++) {
                const struct file_piece *p = &f->pieces[i];
                INVARIANT(i == 0 || (!p->base && p[-1].seq <= p->seq));
                INVARIANT(!p->in_home || p->seq <= s->meta.pos.seq);
        }
}

/* The frames are gone now, so whatever counts as covered must be in a row. */
static void check_copy(const struct sqlite_store *s, bool lacks_spares) {
        INVARIANT(s->copy.changed <= s->tick && s->copy.covered <= s->tick);
        INVARIANT(s->tail.written.frames == 0 && s->tail.written.cells == 0);
        INVARIANT(!lacks_spares || s->copy.covered == 0);
}

void store_check_invariants(struct sqlite_store *s, bool keeps_whole) {
        GHashTableIter iter;
        void *file = NULL;

        if (!invariants_are_checked)
                return;
        const bool lacks_spares = keeps_whole && !s->home_doubtful && home_lacks_spares(s->home);
        HOLD(&s->lock);
        check_position(s);
        check_space(s);
        check_copy(s, lacks_spares);
        g_hash_table_iter_init(&iter, s->files);
        while (g_hash_table_iter_next(&iter, NULL, &file))
                check_file(s, file);
}
