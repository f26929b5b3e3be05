/* history_commit.c: the history's part of a checkpoint. */
#include "history/history_segments.h"
#include "history/prune/history_contents.h"
#include "history/prune/history_gaps.h"
#include "history/repair/history_scan.h"
#include "history_record.h"
#include "history_scatter.h"

#include "base/env.h"
#include "base/failpoint.h"
#include "base/large_buffer.h"

#define FLUSH_EVERY   16384u /* versions of a move; bounds the list of those that they push out */
#define MANY_MOVED    2048u  /* files; each may touch another page of the index of contents */
#define MANY_VERSIONS 32768u /* likewise of the paths; only a delayed checkpoint has so many */
#define INLINE_MAX    511u   /* larger contents go to the content file */

/* --- the versions of a batch, by path */

gint pending_by_path(gconstpointer a, gconstpointer b) {
        return strcmp((*(struct pending *const *)a)->path, (*(struct pending *const *)b)->path);
}

static const GPtrArray *sorted_by_path(struct batch *b) {
        if (!b->by_path) {
                b->by_path = g_ptr_array_sized_new(b->versions->len);
                g_ptr_array_extend(b->by_path, b->versions, NULL, NULL);
                g_ptr_array_sort(b->by_path, pending_by_path); /* stable */
        }
        return b->by_path;
}

static guint end_of_path(const GPtrArray *sorted, guint from) {
        guint to = from + 1;

        while (to < sorted->len && pending_by_path(&sorted->pdata[from], &sorted->pdata[to]) == 0)
                to++;
        return to;
}

/* Versions beyond the limit of their path, and the steps in the middle of a long save, are never
 * written. They get the id 0. */
static void choose_of_path(const GPtrArray *sorted, guint from, guint to, uint64_t versions_max) {
        uint64_t saves = 0, steps = 0, in_save = 0;

        gaps_choose_pending((struct pending *const *)sorted->pdata + from, to - from, versions_max);
        for (guint i = to; i-- > from;) {
                struct pending *v = sorted->pdata[i];
                const bool continues = v->continues && v->fate == THIN_KEPT;
                /* What thinning has left is judged together with the stored versions. */
                const bool within = v->path_len > 0 && steps < HISTORY_STEPS_MAX &&
                                    (saves < versions_max || versions_max >= THIN_VERSIONS_MIN);
                in_save = continues ? in_save + 1 : 0;
                v->ref = (struct history_ref){.id = within && in_save <= SAVE_STEPS_MAX &&
                                                    v->fate != THIN_GONE,
                                              .continues = continues};
                v->too_old = !within;
                v->held = false;
                saves += !continues;
                steps += v->ref.id;
        }
}

static void choose(const GPtrArray *sorted, uint64_t versions_max) {
        for (guint from = 0, to = 0; from < sorted->len; from = to) {
                to = end_of_path(sorted, from);
                choose_of_path(sorted, from, to, versions_max);
        }
}

/* The index of the first captured batch that no later reset has dropped. */
static guint first_valid(const struct history *h) {
        guint first = 0;

        for (guint i = 0; i < h->captured->len; i++)
                if (((const struct batch *)h->captured->pdata[i])->reset)
                        first = i;
        return h->drops_all || !versions_enabled(&h->captured_settings) ? h->captured->len : first;
}

/* --- contents */

static errint_t encode_blob(struct pending_content *c) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, 2 * LIMIT_FILE_SIZE_MAX);
        const size_t size = (size_t)blob_size(c->blob);
        const bool holes = blob_allocated(c->blob) < size;
        uint8_t *plain = holes ? NULL : enc_space(&e, size);
        if (holes)
                (void)history_patch_encode(c->blob, NULL, &e); /* it is not empty */
        else if (plain)
                (void)blob_read(c->blob, 0, plain, size);
        if (e.err < 0)
                return e.err;
        blob_unref(steal_pointer(&c->blob));
        c->place = (struct history_place){.kind = holes ? CONTENT_SPARSE : CONTENT_PLAIN,
                                          .raw_len = e.len,
                                          .stored_len = e.len};
        c->data = xrealloc(steal_pointer(&e.data), e.len);
        return 0;
}

static errint_t write_content(struct history *h, struct pending_content *c) {
        struct history_place *place = &c->place;
        uint8_t *packed = NULL;
        size_t len = 0;
        errint_t r = c->blob ? encode_blob(c) : 0;

        if (r < 0)
                return r;
        if (place->form == FORM_RAW && compress_zstd(c->data, place->raw_len, &packed, &len) == 0) {
                large_buffer_free(c->data);
                c->data = packed;
                place->form = FORM_ZSTD;
                place->stored_len = len;
        }
        place->crc = crc32c(0, c->data, place->stored_len);
        if (place->stored_len > INLINE_MAX) {
                r = h->config.write(h->config.ctx, c->data, place->stored_len, &place->extents,
                                    &place->n_extents);
                if (r < 0) /* without room it is left out, unless the checkpoint fails too */
                        return disk_is_full(r) ? 0 : r;
                large_buffer_free(steal_pointer(&c->data));
        }
        c->written = true;
        return 0;
}

errint_t history_write_contents(struct history *h) {
        errint_t r = 0;

        if (!h)
                return 0;
        const guint first = first_valid(h);
        reuse_mark_captured(h, first);
        for (guint i = first; i < h->captured->len; i++)
                choose(sorted_by_path(h->captured->pdata[i]),
                       h->captured_settings.history_versions_max);
        contents_choose(h, first);
        for (guint i = first; r == 0 && i < h->captured->len; i++) {
                const struct batch *b = h->captured->pdata[i];
                for (guint k = 0; r == 0 && k < b->versions->len; k++) {
                        const struct pending *v = b->versions->pdata[k];
                        if ((pending_is_kept(v) || v->held) && v->content && !v->content->written)
                                r = write_content(h, v->content);
                }
        }
        return r;
}

/* --- the transaction */

static void discard(struct pruning *p, const struct pending *v) {
        if (v->content)
                g_array_append_vals(p->freed, v->content->place.extents,
                                    (guint)v->content->place.n_extents);
}

static errint_t put_version(struct pruning *p, struct pending *v) {
        struct history_new_row row = {.id = p->meta.next_id++,
                                      .ino = v->ino,
                                      .version = pending_encoded(v),
                                      .label = {v->queue, v->path},
                                      .place.borrows = v->borrows && v->fate == THIN_KEPT};
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, HISTORY_VALUE_MAX);
        if (v->fate == THIN_ENDS_GAP) {
                const struct history_version whole = pending_version(v),
                                             rest = gaps_placeholder(&whole);
                history_version_encode(&rest, &e);
                dec_init(&row.version, e.data, e.len);
        }
        if (v->fate == THIN_ENDS_GAP && !v->held) {
                discard(p, v);
        } else if (v->content && v->content->written) {
                row.place = v->content->place;
                row.inlined = v->content->data;
        }
        if (v->ref.id != 0 || !v->held)
                v->ref.id = row.id;
        else
                history_rows_delete(&p->rows, row.id); /* it is in no entry */
        return history_rows_add(&p->rows, &row, &v->ref.bytes);
}

struct move_writer {
        struct pruning *pruning;
        uint64_t versions_max, count;
};

static errint_t put_moved(void *ctx, struct pending *v) {
        struct move_writer *w = ctx;
        struct pruning *p = w->pruning;

        prune_choose_queues(&v, 1);
        errint_t r = put_version(p, v);
        if (r == 0)
                r = prune_add(p, v->path, &v, 1, w->versions_max);
        return r == 0 && ++w->count % FLUSH_EVERY == 0 ? contents_flush(p) : r;
}

/* The batch's other versions must be flushed, as these may push them out. */
static errint_t put_move(struct pruning *p, const struct pending_move *m, uint64_t versions_max) {
        errint_t r = pending_move_each(m, put_moved, &(struct move_writer){p, versions_max, 0});

        return r < 0 ? r : contents_flush(p);
}

static errint_t add_to_paths(struct pruning *p, const GArray *paths, uint64_t versions_max) {
        errint_t r = 0;

        for (guint i = 0; r == 0 && i < paths->len; i++) {
                const struct batch_path *x = &g_array_index(paths, struct batch_path, i);
                r = prune_add(p, x->versions[0]->path, x->versions, x->n, versions_max);
        }
        return r;
}

static errint_t put_paths(struct pruning *p, const GPtrArray *sorted, uint64_t versions_max) {
        g_autoptr(GArray) paths = g_array_new(FALSE, FALSE, sizeof(struct batch_path));
        g_autoptr(GArray) scattered = g_array_new(FALSE, FALSE, sizeof(struct batch_path));

        for (guint from = 0, to = 0; from < sorted->len; from = to) {
                to = end_of_path(sorted, from);
                const struct batch_path x = {(struct pending *const *)sorted->pdata + from,
                                             to - from};
                if (x.versions[0]->path_len > 0)
                        g_array_append_val(paths, x);
        }
        errint_t r = scatter_choose(p, paths, scattered);
        if (r == 0)
                r = add_to_paths(p, paths, versions_max);
        if (r < 0 || scattered->len == 0)
                return r;
        p->into_segment = true;
        r = segments_expect(p->home, scattered->len, scatter_capacity(p));
        if (r == 0)
                r = add_to_paths(p, scattered, versions_max);
        p->into_segment = false;
        return r;
}

static errint_t put_batch(struct pruning *p, struct batch *b, uint64_t versions_max) {
        const GPtrArray *sorted = sorted_by_path(b);
        struct pending *const *all = (struct pending *const *)sorted->pdata;
        errint_t r = 0;

        for (guint from = 0, to = 0; from < sorted->len; from = to) {
                to = end_of_path(sorted, from);
                prune_choose_queues(all + from, to - from);
        }
        for (guint i = 0; r == 0 && i < b->versions->len; i++) {
                struct pending *v = b->versions->pdata[i];
                if (v->ref.id != 0 || v->held)
                        r = put_version(p, v);
                else
                        discard(p, v);
        }
        r = r < 0 ? r : history_rows_flush(&p->rows);
        r = r < 0 ? r : put_paths(p, sorted, versions_max);
        r = r < 0 ? r : contents_flush(p);
        if (r == 0 && b->move)
                r = put_move(p, b->move, versions_max);
        if (r == 0)
                r = prune_put_messages(p, b->messages);
        history_span_add(&p->meta.span, b);
        if (r < 0 || !b->forget[0])
                return r;
        failpoint_pause("history.forget");
        p->has_forgotten = true;
        r = contents_forget(p, b->forget);
        return r < 0 ? r : prune_forget(p, b->forget);
}

/* Extents of damaged tables stay in use until the next start. */
static errint_t clear(struct history *h, struct pruning *p, bool exists, bool create) {
        errint_t r =
                exists && !h->unowned && !h->salvage ? history_db_extents(p->home, p->freed) : 0;

        if (r == 0 && exists)
                r = history_drop_tables(h);
        p->meta.lost = (struct history_mark){0};
        if (h->drops_all)
                p->early->by_size += p->meta.count;
        history_usage_reset(&p->usage, true);
        p->meta.count = p->meta.bytes = 0;
        p->meta.next_id = MAX_OF(p->meta.next_id, UINT64_C(1));
        p->meta.span.begin = p->meta.span.end;
        p->meta.span.n_gaps = 0;
        return r == 0 && create ? history_db_create(p->home) : r;
}

bool history_has_large_move(const struct history *h) {
        size_t renamed = 0;

        for (guint i = 0; h && !h->drops_all && i < h->captured->len; i++) {
                const struct batch *b = h->captured->pdata[i];
                if (b->move || b->versions->len > MANY_VERSIONS)
                        return true;
                for (guint k = 0; k < b->versions->len; k++)
                        renamed += ((const struct pending *)b->versions->pdata[k])->borrows;
        }
        return renamed >= MANY_MOVED;
}

/* Erasing needs more room in the journal, so the last resort on a full disk does without. */
errint_t history_prepare(struct history *h) {
        if (h)
                h->at_fault = false;
        for (guint i = 0; h && !h->drops_all && i < h->captured->len; i++)
                if (((const struct batch *)h->captured->pdata[i])->forget[0])
                        return history_db_erase(h->config.home);
        return 0;
}

/* It may prune more than the checkpoint has added. A second try leaves all that for later, as the
 * disk may be full. */
static errint_t apply_limits(struct history *h, struct pruning *p, uint64_t added) {
        const struct settings *settings = &h->captured_settings;
        const uint64_t effort = MAX_OF(EFFORT_STEP, 2 * EFFORT_REMOVAL * added);
        errint_t r = prune_move_beginning(p, settings->history_age_max, h->captured_timeline);

        if (p->meta.versions_max == 0)
                p->meta.versions_max = settings->history_versions_max;
        /* A revert lifts the limit for a while. Unless a path makes use of that, no sweep follows.
         */
        p->meta.versions_max = MAX_OF(p->meta.versions_max, p->most_saves);
        if (r < 0)
                return r;
        return maintain_step(h, p, h->has_tried ? 0 : effort);
}

static errint_t put(struct history *h) {
        CLEANUP(pruning_freep) struct pruning *p = pruning_new(h, PURPOSE_CHECKPOINT);
        const struct settings *settings = &h->captured_settings;
        const guint first = first_valid(h), n = h->captured->len;
        const struct batch *last = h->captured->pdata[n - 1];
        const bool on = versions_enabled(settings);
        errint_t found = pruning_begin(h, p), r = found == -ENOENT || found == -EBADMSG ? 0 : found;

        const uint64_t first_id = p->meta.next_id;
        const struct batch *valid = first < n ? h->captured->pdata[first] : NULL;
        if (r == 0 && (found < 0 || !valid || (valid->reset && valid->serial > p->meta.serial))) {
                p->meta.span.end = valid ? valid->begin : last->end;
                r = clear(h, p, found != -ENOENT, on);
                if (valid && !valid->reset)
                        r = -EBADMSG; /* the versions before it are lost */
        }
        for (guint i = 0; r == 0 && i < n; i++) {
                struct batch *b = h->captured->pdata[i];
                if (b->serial <= p->meta.serial)
                        continue;
                for (guint k = 0; i < first && k < b->versions->len; k++)
                        discard(p, b->versions->pdata[k]);
                if (i >= first)
                        r = put_batch(p, b, settings->history_versions_max);
        }
        p->meta.serial = last->serial;
        p->meta.span.end = last->end;
        if (r == 0 && on)
                r = apply_limits(h, p, p->meta.next_id - first_id);
        if (r == 0 && on)
                r = history_db_put_timeline(p->home, last->end.pos, h->captured_timeline);
        if (r == 0 && on && grant_starts_count(h->captured_grant_starts) > 0)
                r = history_db_put_grant_starts(p->home, last->end.pos, h->captured_grant_starts);
        return r == 0 && on ? pruning_end(h, p) : r;
}

errint_t history_put(struct history *h) {
        if (!h)
                return 0;
        errint_t r = put(h);
        h->has_tried = true;
        h->at_fault = r == -EBADMSG || r == -EIO;
        return r;
}

bool history_drop_all(struct history *h, bool drops) {
        if (!h || h->drops_all == drops || !versions_enabled(&h->captured_settings))
                return false;
        h->drops_all = drops;
        return true;
}

void history_committed(struct history *h, uint64_t tick) {
        if (!h)
                return;
        content_free_at(h->config.content, (void *)h->freed->data, h->freed->len, tick);
        g_array_unref(h->freed);
        h->freed = g_array_new(FALSE, FALSE, sizeof(struct oplog_extent));
        h->commits++;
        atomic_store(&h->stored, h->stored_after);
        atomic_store(&h->maintenance, h->maintenance_after);
        pruned_paths_committed(&h->pruned_paths);
        prune_report(h);
        g_clear_pointer(&h->salvage, history_scan_free);
        h->abandoned = h->abandoned || h->abandons;
        h->pages_damaged = false;
        if (h->purpose != PURPOSE_CHECKPOINT)
                return;
        history_holds_expire(h->holds, env_now_ms());
        h->unowned = h->drops_all = h->has_tried = false;
        timeline_free(h->stored_timeline);
        h->stored_timeline = steal_pointer(&h->captured_timeline);
        HOLD(&h->lock);
        g_ptr_array_remove_range(h->batches, 0, h->captured->len);
        g_ptr_array_set_size(h->captured, 0);
}
