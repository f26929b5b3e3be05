/* store_space.c: room on the disk. The log has its place from the start; contents reserve theirs; what the home needs for one checkpoint
 * is kept by a ballast file beside it, which is given up when a checkpoint (or a content that was promised room) finds the disk full,
 * and made again when space has returned. While it cannot be, only operations that free something are let in, and the
 * content file returns its free extents to the filesystem. */
#include "base/hold.h"
#include "store_private.h"

static_assert(STORE_RESERVE_UNIT == CONTENT_UNIT, "reservations are counted in units of the content file");
static_assert(STORE_RESERVE_UNIT == CONTENT_THRESHOLD, "smaller operations go to the log");

bool store_hold_ballast(struct sqlite_store *s) {
        return ballast_make(s->ballast) || (content_shrink(s->content) && ballast_make_now(s->ballast));
}

void store_restore_ballast(struct sqlite_store *s) {
        if (ballast_is_whole(s->ballast)) {
                ballast_set_credit(s->ballast, 0);
                return;
        }
        (void)content_shrink(s->content); /* there may be nothing to return */
        s->home_doubtful = home_shrink(s->home, s->log_size) < 0;
        ballast_set_credit(s->ballast, s->home_doubtful ? 0 : home_unused_bytes(s->home));
        (void)ballast_make_now(s->ballast); /* tried again with the next reservation */
}

bool store_make_room(struct sqlite_store *s) {
        return ballast_give_up(s->ballast) || content_shrink(s->content);
}

static bool full_before(struct sqlite_store *s) {
        (void)pthread_mutex_lock(&s->lock);
        bool full = s->no_space;
        (void)pthread_mutex_unlock(&s->lock);
        return full;
}

/* The last checkpoint found no room, even without the ballast: space has returned when a new ballast can be had. */
static bool room_again(struct sqlite_store *s) {
        if (!store_hold_ballast(s))
                return false;
        (void)pthread_mutex_lock(&s->lock);
        s->no_space = false; /* a checkpoint may try again */
        (void)pthread_mutex_unlock(&s->lock);
        return true;
}

static errint_t find_room(struct sqlite_store *s, uint64_t bytes, bool frees) {
        if (!frees && !(full_before(s) ? room_again(s) : store_hold_ballast(s)))
                return -ENOSPC;
        return bytes >= CONTENT_THRESHOLD ? content_reserve(s->content, bytes) : 0;
}

/* Old versions go before a write is refused, unless it would be refused without them too. */
static bool prune_history(struct sqlite_store *s, struct history_need *need) {
        if (!history_has_stored(s->history))
                return false;
        HOLD(&s->home_lock);
        if (!store_shed_history_locked(s, need))
                return false;
        if (home_shrink(s->home, UINT64_MAX) < 0) /* small versions were in its pages */
                s->home_doubtful = true;
        else
                store_restore_ballast(s);
        return true;
}

static errint_t begin_reserving(struct sqlite_store *s, bool frees) {
        HOLD(&s->lock);
        if (!frees && !s->want_dead_freed)
                s->tight = false;
        return s->failed[0] || s->read_only || s->stopped ? -EROFS : s->waits_for_room ? -ENOSPC : 0;
}

bool store_try_reserve(struct store *base, uint64_t bytes, bool frees) {
        struct sqlite_store *s = STORE_OF(base);
        return begin_reserving(s, frees) == 0 && (frees || (!full_before(s) && ballast_is_held(s->ballast))) &&
               (bytes < CONTENT_THRESHOLD || content_try_reserve(s->content, bytes));
}

errint_t store_reserve(struct store *base, uint64_t bytes, bool frees) {
        struct sqlite_store *s = STORE_OF(base);
        errint_t r = begin_reserving(s, frees);
        if (r < 0)
                return r;
        r = find_room(s, bytes, frees);
        struct history_need need = {.bytes = bytes, .room = bytes, .outside_database = true};
        if (!frees && !ballast_is_held(s->ballast))
                need.room += s->log_size;
        while (disk_is_full(r) && prune_history(s, &need))
                r = find_room(s, bytes, frees);
        if (disk_is_full(r)) {
                (void)pthread_mutex_lock(&s->lock);
                s->want_dead_freed = true;
                s->tight = true;
                (void)pthread_mutex_unlock(&s->lock);
                store_request_compaction(s);
                return -ENOSPC;
        }
        return r;
}

void store_release(struct store *base, uint64_t bytes) {
        struct sqlite_store *s = STORE_OF(base);
        if (bytes >= CONTENT_THRESHOLD && s->content)
                content_release(s->content, bytes);
}
