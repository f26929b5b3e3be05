/* store_history.c: connects the store with its history (history/history_store.h). */
#include "base/hold.h"
#include "base/log.h"
#include "store_private.h"

#define SHED_MIN (16 * KIB) /* less is not worth a transaction */

static errint_t write_version(void *ctx, const void *p, size_t n, struct oplog_extent **ret_extents,
                              size_t *ret_n) {
        struct sqlite_store *s = ctx;
        const struct content_request q = {CONTENT_STREAM_CHECKPOINT, p, n, false};
        errint_t r = store_reserve_for_version(s, n);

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

static struct history_place place_of(const struct file_piece *p) {
        return (struct history_place){.kind = CONTENT_PLAIN,
                                      .form = (enum content_form)p->form,
                                      .raw_len = p->raw_len,
                                      .stored_len = p->stored_len,
                                      .crc = p->crc,
                                      .extents = p->extents,
                                      .n_extents = p->n_extents};
}

void store_history_keep(struct sqlite_store *s, struct file *f) {
        struct file_piece *p = &f->pieces[0];
        const struct history_place place = place_of(p);
        bool whole = f->n == 1 && p->base && !p->pending && p->edit_len == 0 && p->n_extents > 0;
        bool trusted = p->in_home || s->content_lost == 0;

        if (!whole || !trusted || p->seq >= s->pos.seq ||
            !history_offer(s->history, f->ino, &place))
                return;
        p->extents = NULL;
        p->n_extents = 0;
}

void store_history_keep_late(struct sqlite_store *s, const struct captured_inode *in,
                             struct file_piece *made) {
        const struct history_place place = place_of(made);

        if (made->edit_len > 0 || made->n_extents == 0 ||
            !history_offer_late(s->history, in->ino, in->blob, &place))
                return;
        made->extents = NULL;
        made->n_extents = 0;
}

/* The store is the only reader of the list, and empties it. */
static struct version_list *versions_of(const struct store_record *r) {
        return (struct version_list *)(uintptr_t)&r->changes->versions;
}

void store_history_begin(struct sqlite_store *s, const struct store_record *r) {
        history_record_begin(s->history, r, &versions_of(r)->moved,
                             s->space.checkpoint_failed || s->space.rescue_failed);
}

void store_history_end(struct sqlite_store *s, const struct store_record *r) {
        history_record_end(s->history, r);
        /* The change set lives until the next operation, and must not pin old contents. */
        version_list_done(versions_of(r));
}

/* A transaction that changes only the history. */
static errint_t begin(struct sqlite_store *s) {
        errint_t r = store_fresh_home(s);

        return r < 0 ? r : home_begin(s->home);
}

/* Commits it, unless `r` is an error. */
static errint_t finish(struct sqlite_store *s, errint_t r) {
        if (r == 0)
                r = home_commit(s->home, &s->meta);
        if (r < 0) {
                home_rollback(s->home);
                s->home_doubtful = true;
                return r;
        }
        store_history_committed(s, 0); /* no record of the log names the freed extents */
        return 0;
}

static errint_t transact(struct sqlite_store *s, errint_t (*change)(struct history *h)) {
        errint_t r = begin(s);

        if (r == 0)
                r = change(s->history);
        return finish(s, r);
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
        return writable ? transact(s, history_rewrite) : -EBADMSG;
}

/* --- maintenance */

static bool is_healthy(struct sqlite_store *s) {
        HOLD(&s->lock);
        return store_usable(s) == 0 && !s->deferred && !s->space.checkpoint_failed;
}

enum store_maintenance store_wants_maintenance(const struct store *base) {
        struct sqlite_store *s = STORE_OF(base);
        const enum store_maintenance wanted = history_maintenance(s->history);

        return wanted != MAINTENANCE_NONE && is_healthy(s) ? wanted : MAINTENANCE_NONE;
}

errint_t store_maintain(struct store *base) {
        struct sqlite_store *s = STORE_OF(base);

        if (store_check_files(s) < 0 || !is_healthy(s))
                return 0; /* the repair or the rescue comes first */
        HOLD(&s->home_lock);
        if (home_is_being_read(s->home)) { /* the next checkpoint waits for that reader */
                history_suspend_maintenance(s->history);
                return 0;
        }
        errint_t r = transact(s, history_maintain);
        if (r == -EBADMSG && store_repair_history_locked(s, true) == 0)
                r = transact(s, history_maintain);
        if (r == 0)
                return 0;
        history_suspend_maintenance(s->history);
        log_warning("store: %s: cannot prune the history: %s; the next checkpoint tries again",
                    s->path, strerror(-r));
        return r;
}

/* --- a full disk */

static errint_t shed(struct sqlite_store *s, const struct history_need *need) {
        errint_t r = begin(s);

        (void)home_take_growth(s->home); /* of an earlier transaction */
        if (r == 0)
                r = history_shed(s->history, need);
        return finish(s, r);
}

/* How much pruning frees on the disk is not known, so the caller tries again after each step. */
bool store_shed_history(struct sqlite_store *s, struct history_need *need) {
        errint_t r = s->history ? store_fresh_home(s) : -ENODATA;

        need->bytes = MAX_OF(need->bytes + (need->bytes / 8), need->missing / 4);
        need->bytes = CLAMP(need->bytes, SHED_MIN, LIMIT_FILE_SIZE_MAX);
        need->in_vain =
                r == 0 && !(history_has_stored(s->history) && history_may_cover(s->history, need));
        if (r == 0)
                r = need->in_vain ? -ENODATA : shed(s, need);
        while (disk_is_full(r) && need->step < SHED_SHORTEST) {
                need->step++;
                r = shed(s, need);
        }
        /* Even the shortest step may add a page to the database, and would do so at every try. */
        if (disk_is_full(r) && ballast_is_held(s->ballast) && home_take_growth(s->home) > 0 &&
            store_make_room(s))
                r = shed(s, need);
        if (r < 0 && s->history) /* the write may fail, and somebody will read the log */
                history_log_pruned(s->history);
        return r == 0;
}
