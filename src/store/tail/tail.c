/* tail.c: see tail.h, and store/whole.h for the refresh. */
#include "tail.h"

#include "base/env.h"
#include "base/failpoint.h"
#include "base/hold.h"
#include "home/home_spare.h"
#include "store/whole.h"
#include "store_private.h"
#include "swap.h"
#include "tail_rows.h"

/* Beyond this size, a checkpoint costs less than the frame and its share of the next one. */
#define BODY_MAX (152 * KIB)
/* Of replaced contents, which only a checkpoint frees. A reader may not hold up more. */
#define REPLACED_MAX (128 * MIB)

static void refresh_done(struct tail_refresh *refresh) {
        enc_done(&refresh->rows);
        *refresh = (struct tail_refresh){0};
}

void tail_done(struct tail *t) {
        enc_done(&t->prefix);
        refresh_done(&t->refresh);
        *t = (struct tail){0};
}

/* SQLite's cache may differ from the file, and its journal may still be turned off. */
static errint_t reopen_if_failed(struct sqlite_store *s, errint_t r) {
        if (r < 0) {
                s->home_doubtful = true;
                (void)store_fresh_home(s); /* else it stays doubtful */
        }
        return r;
}

static errint_t write_at(struct sqlite_store *s, const struct enc *e, size_t offset) {
        if (e->err < 0)
                return e->err;
        return reopen_if_failed(s, tally_write_tail(s, e->data, e->len, offset));
}

static errint_t write_head(struct sqlite_store *s, enum tail_status status, const uint8_t *key) {
        const struct tail_base base = tail_base_of(&s->meta);
        CLEANUP(enc_done) struct enc head;

        enc_init(&head, TAIL_CELL);
        tail_head_encode(&base, status, key, &head);
        return write_at(s, &head, 0);
}

/* 1: it says so. -ENOENT: there is no tail. */
static errint_t head_says(struct home *h, const struct home_meta *meta, enum tail_status status) {
        const struct tail_base base = tail_base_of(meta);
        uint8_t head[TAIL_CELL];
        errint_t r = home_read_tail_head(h, head, sizeof(head));

        return r < 0 ? r : tail_head_says(head, &base, status);
}

static errint_t mark_stale(struct sqlite_store *s) {
        errint_t r = store_fresh_home(s);

        if (r == 0)
                r = head_says(s->home, &s->meta, TAIL_STALE);
        if (r != 0)
                return MIN_OF(r, 0);
        r = readers_leave(s);
        return r < 0 ? r : write_head(s, TAIL_STALE, NULL);
}

/* Overwrites each run of unused cells that lack their marks, or with `spent_too`, are spent. */
static errint_t blank_unused(struct sqlite_store *s, const struct home_tail *tail, bool spent_too) {
        const size_t cells = tail->size / TAIL_CELL;
        cleanup_free bool *spent = xcalloc(cells + 1, sizeof(*spent));
        errint_t r = 0;

        if (spent_too)
                tail_find_spent(tail, spent);
        for (size_t at = 1 + s->tail.written.cells; r == 0 && at < cells; at++) {
                CLEANUP(enc_done) struct enc blanks;
                const size_t first = at;
                enc_init(&blanks, HOME_TAIL_MAX);
                for (; at < cells &&
                       (spent[at] || !tail_cell_is_marked(tail->data + (at * TAIL_CELL)));
                     at++)
                        tail_blank_encode(&blanks);
                if (at > first)
                        r = write_at(s, &blanks, first * TAIL_CELL);
        }
        return r;
}

/* --- checkpoints */

/* Every copy is then refused, also the one that a reader is making. */
static bool is_stuck(struct sqlite_store *s) {
        HOLD(&s->lock);
        return s->copy.phase == COPY_STUCK;
}

bool tail_needs_checkpoint(struct sqlite_store *s) {
        HOLD(&s->lock);
        return s->copy.phase != COPY_APPENDS && copy_is_behind(&s->copy);
}

bool tail_yields_to_readers(struct sqlite_store *s) {
        const uint64_t replaced = content_dead_bytes(s->content) + history_backlog(s->history).kept;

        if (s->capture.kind != CHECKPOINT_NORMAL || replaced > REPLACED_MAX || is_stuck(s))
                return false;
        return !store_needs_checkpoint(s, 0) && !store_must_wait(&s->base);
}

errint_t tail_empty(struct home *h, const struct home_meta *meta) {
        const struct tail_base base = tail_base_of(meta);
        CLEANUP(enc_done) struct enc head = {0};
        errint_t r = head_says(h, meta, TAIL_EMPTY);

        if (r != 0)
                return r > 0 || r == -ENOENT ? 0 : r;
        enc_init(&head, TAIL_CELL);
        tail_head_encode(&base, TAIL_EMPTY, NULL, &head);
        return head.err ?: home_put_tail(h, head.data, head.len, 0);
}

static errint_t extend(struct sqlite_store *s, size_t kept) {
        const struct tail_base base = tail_base_of(&s->meta);
        CLEANUP(enc_done) struct enc all;

        enc_init(&all, HOME_TAIL_MAX + TAIL_CELL);
        tail_head_encode(&base, TAIL_EMPTY, NULL, &all);
        enc_raw(&all, (const uint8_t[TAIL_CELL]){0}, TAIL_CELL - all.len);
        while (all.err == 0 && all.len < HOME_TAIL_MAX)
                tail_blank_encode(&all);
        return all.err ?: reopen_if_failed(s, home_extend_tail(s->home, all.data, kept));
}

static bool should_have_tail(struct sqlite_store *s) {
        HOLD(&s->lock);
        return s->copy.phase == COPY_APPENDS && !s->meta.clean && ballast_is_held(s->ballast);
}

/* ZFS writes a whole record of 128 KiB for each frame. Blank cells in it are compressed away, but
 * encrypted ones are not. Without the reserve, a pool has no room to spare for that. */
static bool old_frames_cost(struct sqlite_store *s) {
        return store_is_on_zfs(s) && should_have_tail(s) &&
               head_says(s->home, &s->meta, TAIL_EMPTY) > 0 && !home_is_being_read(s->home);
}

/* After an error, the next refresh finds no tail or a damaged one, and takes a checkpoint. */
void tail_renew(struct sqlite_store *s) {
        CLEANUP(home_tail_done) struct home_tail tail = {0};

        tail_done(&s->tail);
        s->tail.next_ino = s->meta.next_ino;
        failpoint_kill("tail.renew");
        errint_t r = store_fresh_home(s);
        if (r == 0)
                r = home_read_tail(s->home, &tail);
        if (r < 0 && r != -ENOENT)
                return;
        if (tail.size < HOME_TAIL_MAX && should_have_tail(s) && extend(s, tail.size) == 0) {
                home_tail_done(&tail);
                (void)home_read_tail(s->home, &tail);
        }
        (void)blank_unused(s, &tail, tail.size > 0 && old_frames_cost(s));
}

static bool is_behind(struct sqlite_store *s) {
        HOLD(&s->lock);
        return s->copy.wanted && copy_is_behind(&s->copy);
}

void tail_mark_if_stale(struct sqlite_store *s) {
        if (!is_behind(s))
                return;
        (void)mark_stale(s); /* the caller has reported why nothing can be written */
        HOLD(&s->lock);
        copy_move(&s->copy, COPY_FRAME_FAILED, 0);
}

/* --- a refresh */

static bool frame_can_help(const struct sqlite_store *s) {
        if (s->copy.phase != COPY_APPENDS && s->copy.phase != COPY_BEGINS_ANEW)
                return false;
        if (s->dirty.settings != 0 || s->dirty.log) /* frames do not have those tables */
                return false;
        return !s->capture.active && !s->replacing && store_usable(s) == 0;
}

void whole_prepare_refresh(struct store *store, const struct state *state) {
        struct sqlite_store *s = STORE_OF(store);
        struct tail_refresh *refresh = &s->tail.refresh;
        struct tree_usage usage;

        HOLD(&s->lock);
        refresh_done(refresh);
        if (!frame_can_help(s))
                return;
        refresh->anew = s->copy.phase == COPY_BEGINS_ANEW;
        if (refresh->anew)
                dirty_mark_all_recent(&s->dirty);
        /* A failed checkpoint may have committed rows of any inode. */
        const struct tail_changes changes = {.state = state,
                                             .dirty = &s->dirty,
                                             .first_new_ino =
                                                     refresh->anew ? UINT64_MAX : s->tail.next_ino,
                                             .promised = s->promised,
                                             .adopted = s->adopted};
        enc_init(&refresh->rows, TAIL_RAW_MAX);
        refresh->captured = tail_rows_encode(&changes, &refresh->rows) == 0;
        dirty_clear_recent(&s->dirty);
        tree_usage(state->tree, &usage);
        refresh->next_ino = usage.next_ino;
        refresh->seq = state->pos.seq;
        refresh->tick = ++s->tick;
}

/* -EMSGSIZE: it does not fit into `room`. */
static errint_t encode_frame(const struct tail *t, size_t body_max, size_t room, struct enc *e) {
        const struct enc *rows = &t->refresh.rows;
        struct tail_frame frame = {.number = t->written.frames + 1, .raw_len = rows->len};
        cleanup_free uint8_t *body = xmalloc(body_max);
        const struct zstd_prefix prefix = {t->prefix.data, t->prefix.len};
        errint_t r = compress_zstd_after(prefix, rows->data, rows->len, body, body_max, &frame.len);

        if (r < 0)
                return r == -ENOMEM ? r : -EMSGSIZE;
        frame.body = body;
        enc_init(e, room);
        tail_frame_encode(t->written.key, &frame, e);
        return e->err;
}

/* The file is stale until the head has the new key. */
static errint_t begin_anew(struct sqlite_store *s) {
        s->tail.written = (struct tail_written){0};
        return home_lacks_spares(s->home) ? -ENOSPC : mark_stale(s);
}

/* Another program may have overwritten the file, or a failed checkpoint may have been committed. */
static bool is_as_written(struct sqlite_store *s) {
        const unsigned frames = s->tail.written.frames;

        if (frames == 0)
                return head_says(s->home, &s->meta, TAIL_EMPTY) > 0 &&
                       s->meta.next_ino == s->tail.next_ino;
        return tail_has_frames(s->home, &s->meta, frames);
}

static errint_t begin_frames(struct sqlite_store *s) {
        struct tail *t = &s->tail;

        env_random_bytes(t->written.key, sizeof(t->written.key));
        enc_done(&t->prefix);
        enc_init(&t->prefix, TAIL_RAW_MAX);
        return home_read_tail_prefix(s->home, &t->prefix);
}

/* A dump reads the rows one after the other. If a long frame overwrote those that it has not read
 * yet, it would lack the former frames there, and still pass for sound. */
static bool may_be_long(struct sqlite_store *s, const struct home_tail *tail) {
        const struct tail_base base = tail_base_of(&s->meta);

        return s->tail.refresh.anew &&
               !(tail_frames_leave_first_row(tail, &base) && home_is_being_read(s->home));
}

static errint_t append(struct sqlite_store *s) {
        struct tail *t = &s->tail;
        CLEANUP(home_tail_done) struct home_tail tail = {0};
        CLEANUP(enc_done) struct enc frame = {0};

        errint_t r = store_fresh_home(s) ?: home_read_tail(s->home, &tail);
        if (r == 0 && t->refresh.anew)
                r = begin_anew(s);
        else if (r == 0 && !is_as_written(s))
                r = -EBADMSG;
        if (r == 0)
                r = blank_unused(s, &tail, false);
        if (r == 0 && t->written.frames == 0)
                r = begin_frames(s);
        const size_t offset = (1 + t->written.cells) * TAIL_CELL;
        const size_t room = tail.size - offset;
        if (r == 0)
                r = encode_frame(t, may_be_long(s, &tail) ? room : BODY_MAX, room, &frame);
        if (r == 0)
                r = write_at(s, &frame, offset);
        if (r == 0 && t->written.frames == 0)
                r = write_head(s, TAIL_HAS_FRAMES, t->written.key);
        if (r < 0)
                return r;
        t->written.frames++;
        t->written.cells += frame.len / TAIL_CELL;
        t->next_ino = t->refresh.next_ino;
        SWAP(t->prefix, t->refresh.rows);
        return 0;
}

static enum copy_phase move(struct sqlite_store *s, enum copy_event event) {
        HOLD(&s->lock);
        copy_move(&s->copy, event, s->tail.refresh.tick);
        return s->copy.phase;
}

static errint_t refresh(struct sqlite_store *s) {
        const errint_t checked = store_check_files(s);

        HOLD(&s->home_lock);
        if (checked == 0 && s->tail.refresh.captured && append(s) == 0) {
                (void)move(s, COPY_FRAME_WRITTEN);
                readers_update(s);
                tally_resume(s);
                return 0;
        }
        /* Nothing is added to another copy. */
        if (move(s, COPY_FRAME_FAILED) != COPY_STUCK || checked < 0)
                return -EAGAIN;
        (void)mark_stale(s); /* else nothing at all can be written */
        return store_hold_ballast(s) ? -EAGAIN : -ENOSPC;
}

errint_t whole_run_refresh(struct store *store) {
        struct sqlite_store *s = STORE_OF(store);
        errint_t r = refresh(s);

        if (r == 0) {
                (void)store_log_refresh(s, s->tail.refresh.seq); /* it remembers any trouble */
                metric_add(s->metrics, METRIC_REFRESHES, 1);
        }
        refresh_done(&s->tail.refresh);
        return r;
}

/* --- a stop */

static bool takes_refreshes(struct sqlite_store *s) {
        HOLD(&s->lock);
        return s->copy.wanted && store_usable(s) == 0;
}

static bool has_reader(struct sqlite_store *s) {
        HOLD(&s->home_lock);
        return home_is_being_read(s->home);
}

static bool leaves_reader(struct sqlite_store *s) {
        HOLD(&s->home_lock);
        return readers_leave(s) != 0;
}

static errint_t refresh_from_memory(struct sqlite_store *s) {
        const struct store_memory_access *memory = &s->scrub->memory;

        whole_prepare_refresh(&s->base, memory->hold(memory->ctx));
        memory->release(memory->ctx);
        errint_t r = refresh(s);
        refresh_done(&s->tail.refresh);
        return r;
}

bool whole_stop_beside_reader(struct store *store) {
        struct sqlite_store *s = STORE_OF(store);
        uint64_t seq = 0;

        if (!takes_refreshes(s) || !has_reader(s))
                return false;
        errint_t r = refresh_from_memory(s);
        if (r < 0 && leaves_reader(s))
                return false;
        if (r < 0) {
                (void)move(s, COPY_CHECKPOINT_FAILED); /* as if it had given way to the reader */
                r = refresh_from_memory(s);
        }
        if (r == 0) /* without this record, a copy that is put in place could be ignored */
                r = store_log_refresh(s, s->pos.seq);
        if (r == 0)
                r = store_barrier(store, &seq);
        if (r == 0) /* the log is complete, so the node need not doubt it after a reboot */
                r = store_mark_level(s, true);
        HOLD(&s->lock);
        s->stopped = r == 0;
        return s->stopped;
}
