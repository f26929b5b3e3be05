/* tail.c: see tail.h, and store/whole.h for the refresh. */
#include "tail.h"

#include "base/failpoint.h"
#include "base/hold.h"
#include "store/whole.h"
#include "store_private.h"
#include "swap.h"
#include "tail_frames.h"
#include "tail_rows.h"

/* A frame is written once and erased once. Beyond this size, a checkpoint costs less. */
#define BODY_MAX (68 * KIB)

void tail_done(struct tail *t) {
        enc_done(&t->prefix);
        enc_done(&t->rows);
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

/* --- after a checkpoint */

static errint_t erase(struct sqlite_store *s) {
        const struct tail_base base = tail_base_of(&s->meta);
        cleanup_free uint8_t *tail = NULL;
        CLEANUP(enc_done) struct enc blanks;

        enc_init(&blanks, HOME_TAIL_SIZE);
        errint_t r = home_read_tail(s->home, &tail);
        if (r < 0)
                return r;
        const size_t in_use = tail_bytes_in_use(tail, &base);
        while (blanks.err == 0 && blanks.len < in_use)
                tail_frame_encode(&base, &(struct tail_frame){0}, &blanks);
        if (in_use == 0 || blanks.err < 0)
                return blanks.err;
        failpoint_kill("tail.erase");
        return reopen_if_failed(s, home_write_tail(s->home, blanks.data, blanks.len, 0, true));
}

void tail_renew(struct sqlite_store *s, bool whole) {
        struct tail fresh = {.next_ino = s->meta.next_ino};
        const bool wanted = whole && !s->meta.clean;
        errint_t r = store_fresh_home(s);

        if (r == 0)
                r = erase(s);
        if (r == -ENOENT && wanted && ballast_is_held(s->ballast))
                r = reopen_if_failed(s, home_create_tail(s->home));
        enc_init(&fresh.prefix, TAIL_RAW_MAX);
        fresh.open = r == 0 && wanted && home_read_tail_prefix(s->home, &fresh.prefix) == 0;
        HOLD(&s->lock);
        tail_done(&s->tail);
        s->tail = fresh;
}

/* --- a refresh */

bool whole_prepare_refresh(struct store *store, const struct state *state) {
        struct sqlite_store *s = STORE_OF(store);
        struct tail *t = &s->tail;
        struct tree_usage usage;

        HOLD(&s->lock);
        if (!t->open || s->capture.active || s->replacing || store_usable(s) < 0)
                return false;
        if (s->dirty.settings != 0 || s->dirty.log) /* frames do not have those tables */
                return false;
        t->open = false; /* until the frame is written */
        const struct tail_changes changes = {.state = state,
                                             .dirty = &s->dirty,
                                             .first_new_ino = t->next_ino,
                                             .promised = s->promised,
                                             .adopted = s->adopted};
        enc_init(&t->rows, TAIL_RAW_MAX);
        if (tail_rows_encode(&changes, &t->rows) < 0)
                return false;
        dirty_clear_recent(&s->dirty);
        tree_usage(state->tree, &usage);
        t->next_ino = usage.next_ino;
        t->tick = ++s->tick;
        return true;
}

/* Under home_lock. */
static errint_t encode_frame(const struct sqlite_store *s, struct enc *e) {
        const struct tail *t = &s->tail;
        const struct tail_base base = tail_base_of(&s->meta);
        struct tail_frame frame = {.number = t->frames + 1, .raw_len = t->rows.len};
        cleanup_free uint8_t *body = xmalloc(BODY_MAX);
        const struct zstd_prefix prefix = {t->prefix.data, t->prefix.len};
        errint_t r =
                compress_zstd_after(prefix, t->rows.data, t->rows.len, body, BODY_MAX, &frame.len);

        if (r < 0)
                return r;
        frame.body = body;
        tail_frame_encode(&base, &frame, e);
        return e->err;
}

errint_t whole_run_refresh(struct store *store) {
        struct sqlite_store *s = STORE_OF(store);
        struct tail *t = &s->tail;
        CLEANUP(enc_done) struct enc frame = {0};
        errint_t r = store_check_files(s); /* nothing is added to another copy */

        HOLD(&s->home_lock);
        enc_init(&frame, HOME_TAIL_SIZE - t->used);
        if (r == 0)
                r = s->home_doubtful ? -EAGAIN : encode_frame(s, &frame);
        if (r == 0)
                r = reopen_if_failed(
                        s, home_write_tail(s->home, frame.data, frame.len, t->used, false));
        if (r < 0)
                return r;
        metric_add(s->metrics, METRIC_REFRESHES, 1);
        HOLD_AS(hold_lock, &s->lock);
        enc_done(&t->prefix);
        t->prefix = t->rows;
        t->rows = (struct enc){0};
        t->frames++;
        t->used += frame.len;
        t->open = true;
        s->whole.covered = t->tick;
        return 0;
}

/* --- reading */

struct reader {
        struct home *home;
        struct home_meta *meta;
        struct enc prefix; /* after a frame: its rows */
};

static errint_t unpack_frame(void *reader, const struct tail_frame *frame) {
        struct reader *x = reader;
        CLEANUP(enc_done) struct enc rows;
        errint_t r = 0;

        enc_init(&rows, TAIL_RAW_MAX);
        if (frame->number == 1)
                r = home_read_tail_prefix(x->home, &x->prefix);
        uint8_t *raw = enc_space(&rows, frame->raw_len);
        const struct zstd_prefix prefix = {x->prefix.data, x->prefix.len};
        if (r == 0)
                r = rows.err
                            ?: decompress_zstd_after(prefix, frame->body, frame->len, raw,
                                                     rows.len);
        SWAP(x->prefix, rows);
        return r;
}

static errint_t apply_frame(void *reader, const struct tail_frame *frame) {
        struct reader *x = reader;
        errint_t r = unpack_frame(x, frame);

        if (r == 0 && frame->number == 1) /* the transaction is never committed */
                r = home_begin(x->home);
        return r ?: tail_rows_put(x->home, x->meta, x->prefix.data, x->prefix.len);
}

static errint_t note_seq(void *reader, const struct tail_frame *frame) {
        struct reader *x = reader;
        errint_t r = unpack_frame(x, frame);

        if (r == 0)
                x->meta->pos.seq = tail_rows_seq(x->prefix.data, x->prefix.len);
        return r;
}

static errint_t read_frames(struct home *h, struct home_meta *meta, tail_frame_fn fn) {
        const struct tail_base base = tail_base_of(meta);
        struct reader reader = {.home = h, .meta = meta};
        cleanup_free uint8_t *tail = NULL;

        if (meta->clean) /* the tables have everything */
                return 0;
        errint_t r = home_read_tail(h, &tail);
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        enc_init(&reader.prefix, TAIL_RAW_MAX);
        r = tail_each_frame(tail, &base, fn, &reader);
        enc_done(&reader.prefix);
        return r == -EMSGSIZE ? -EBADMSG : r;
}

errint_t tail_apply(struct home *h, struct home_meta *meta) {
        return read_frames(h, meta, apply_frame);
}

uint64_t tail_last_seq(struct home *h, const struct home_meta *meta) {
        struct home_meta last = *meta;

        last.pos.seq = 0;
        return read_frames(h, &last, note_seq) == 0 ? last.pos.seq : 0;
}
