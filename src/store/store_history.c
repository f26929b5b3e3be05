/* store_history.c: connects the store with its history (history/history_store.h). */
#include "base/hold.h"
#include "store_private.h"

/* An old version takes no units that are reserved for others, and none of the ballast's room: on a
 * filesystem that copies on write, deletions and pruning need that room themselves. */
static errint_t write_version(void *ctx, const void *p, size_t n, struct oplog_extent **ret_extents,
                              size_t *ret_n) {
        struct sqlite_store *s = ctx;
        const struct content_request q = {CONTENT_STREAM_CHECKPOINT, p, n, false};
        errint_t r = ballast_is_held(s->ballast) ? content_reserve(s->content, n) : -ENOSPC;

        if (r < 0)
                return r;
        r = store_write_content(s, &q, ret_extents, ret_n);
        content_release(s->content, n);
        return r;
}

static errint_t repair(void *store) {
        return store_repair_history_locked(store, false);
}

errint_t store_open_history(struct sqlite_store *s, const struct state *state) {
        const struct history_config config = {.db = s->path,
                                              .home = s->home,
                                              .home_lock = &s->home_lock,
                                              .content = s->content,
                                              .metrics = s->metrics,
                                              .boot = hash128_of(s->boot_id, strlen(s->boot_id)).lo,
                                              .write = write_version,
                                              .repair = repair,
                                              .ctx = s};
        return history_open(&config, state, &s->history);
}

void store_history_keep(struct sqlite_store *s, struct file *f) {
        struct file_piece *p = &f->pieces[0];
        const struct history_place place = {.kind = CONTENT_PLAIN,
                                            .form = (enum content_form)p->form,
                                            .raw_len = p->raw_len,
                                            .stored_len = p->stored_len,
                                            .crc = p->crc,
                                            .extents = p->extents,
                                            .n_extents = p->n_extents};
        bool whole = f->n == 1 && p->base && !p->pending && p->edit_len == 0 && p->n_extents > 0;
        bool trusted = p->in_home || s->content_lost == 0;

        if (!whole || !trusted || p->seq >= s->pos.seq ||
            !history_offer(s->history, f->ino, &place))
                return;
        p->extents = NULL;
        p->n_extents = 0;
}

/* The store is the only reader of the list, and empties it. */
static struct version_list *versions_of(const struct store_record *r) {
        return (struct version_list *)(uintptr_t)&r->changes->versions;
}

void store_history_begin(struct sqlite_store *s, const struct store_record *r) {
        history_record_begin(s->history, r, &versions_of(r)->moved,
                             s->no_space || s->waits_for_room);
}

void store_history_end(struct sqlite_store *s, const struct store_record *r) {
        history_record_end(s->history, r);
        /* The change set lives until the next operation, and must not pin old contents. */
        version_list_done(versions_of(r));
}

/* A transaction that changes only the history. */
static errint_t transact(struct sqlite_store *s, errint_t (*change)(struct history *h)) {
        errint_t r = store_fresh_home(s);

        if (r == 0)
                r = home_begin(s->home);
        if (r == 0)
                r = change(s->history);
        if (r == 0)
                r = home_commit(s->home, &s->meta);
        if (r < 0) {
                home_rollback(s->home);
                s->home_doubtful = true;
        }
        return r;
}

static errint_t shed_some(struct history *h) {
        return history_shed(h, false);
}

static errint_t shed_all(struct history *h) {
        return history_shed(h, true);
}

void store_history_committed(struct sqlite_store *s, uint64_t tick) {
        history_committed(s->history, tick);
        if (history_take_abandoned(s->history) && home_vacuum(s->home) < 0)
                s->home_doubtful = true; /* the pages stay unused, which only `check` notices */
}

static bool takes_writes(struct sqlite_store *s) {
        HOLD(&s->lock);
        return !s->read_only && !s->failed[0] && !s->deferred;
}

errint_t store_repair_history_locked(struct sqlite_store *s, bool suspect) {
        const bool writable = takes_writes(s);
        errint_t r = s->history && writable ? store_fresh_home(s) : 0;

        if (r == 0 && s->history)
                r = history_examine(s->history, suspect);
        if (r < 0 || !history_needs_rewrite(s->history))
                return r;
        r = writable ? transact(s, history_rewrite) : -EBADMSG;
        if (r == 0)
                store_history_committed(s, 0); /* no record of the log names the freed extents */
        return r;
}

bool store_shed_history_locked(struct sqlite_store *s) {
        if (!history_has_stored(s->history))
                return false;
        errint_t r = transact(s, shed_some);
        if (r < 0)
                r = transact(s, shed_all);
        if (disk_is_full(r) && store_make_room(s))
                r = transact(s, shed_all);
        if (r == 0)
                history_committed(s->history, 0); /* no record of the log names those extents */
        return r == 0;
}

bool store_shed_history(struct sqlite_store *s) {
        if (!history_has_stored(s->history))
                return false;
        HOLD(&s->home_lock);
        return store_shed_history_locked(s);
}
