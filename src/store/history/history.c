/* history.c: how the history works, and its batches of pending versions.
 *
 * The history is an undo log by path, local to the node. A version says who changed a path and what
 * the path was before. So the state of a path at a position is that in its first version after the
 * position, or the present one if there is none. Contents are found by inode number.
 * Only positions order the versions; store/timeline.h says what their times mean.
 *
 * The ordinary path:
 * 1. Apply lists the paths that an operation changed (core/versions.h).
 * 2. record/history_record.c appends them to the current batch, in memory. An old content that is
 *    one piece of the content file stays there, and the history takes over its extents. Any other
 *    is kept whole or as a patch against the inode's next content; an append needs neither.
 *    record/history_saves.h tells which of these steps make one version for the user.
 * 3. A checkpoint closes the batch. record/history_commit.c writes its contents, then its rows
 *    within the checkpoint's transaction, so the tables always end at the database's position.
 * 4. prune/history_maintain.c removes the versions beyond the limits: in that transaction, and if
 *    there are many, in further ones. For the size, prune/history_space.c chooses them.
 * 5. read/history_read.c presents the tables and the pending batches as one history.
 *
 * What can fail:
 * - After a crash, replay of the log rebuilds the pending versions.
 * - A checkpoint that fails keeps its batches for the next one. Batches are numbered, so none is
 *   written twice if the commit took effect after all.
 * - Operations wait for a checkpoint only if their versions take far more memory than
 *   they take of the log, as when large directories are renamed again and again.
 * - If a full disk prevents checkpoints, the history starts anew above MEMORY_FULL.
 * - On a full disk, a content that does not fit is left out. If the commit does not fit, stored
 *   versions are pruned while that helps (store_space.c).
 * - Tables that end at another position are dropped by the next checkpoint.
 * - Damaged tables are replaced by what repair/history_scan.c can save. A start, a checkpoint and
 *   a reader may each find the damage. If that fails, the next checkpoint drops the tables.
 * - A takeover, or a start from the tail, records a gap, with one version per path that differs
 *   (store/replaced.h). If the node has missed requests to forget that it cannot learn, the
 *   history starts anew.
 * - A content whose chain of patches has lost a step fails its digest, and counts as pruned,
 *   or as damaged if a step was. */
#include "history_private.h"

#include "base/env.h"

#define MEMORY_DUE  (2 * MIB)
#define MEMORY_FULL (64 * MIB) /* far more than ordinary writes make of a full log */

/* So much memory of lazy operations does not count for MEMORY_DUE. A checkpoint writes as many
 * versions of a heartbeat after hours as after minutes, so it should wait for the log to fill. */
#define MEMORY_OF_LAZY (8 * MIB)

/* What new versions may take before operations wait. A writer that outruns the checkpoints is
 * slowed down early. While other work delays them, it gets the larger allowance. */
#define MEMORY_WHILE_STORING (1 * MIB)
#define MEMORY_WHILE_DELAYED (16 * MIB)
#define MEMORY_PER_LOG_BYTE  4u /* besides */

/* A further allowance for old contents, which were in the tree's memory before. Those that a
 * checkpoint is storing count against it. */
#define MEMORY_OF_CONTENTS (16 * MIB)

struct timestamp history_now(void) {
        struct timestamp t;

        env_system()->realtime(NULL, &t.sec, &t.nsec);
        return t;
}

char *history_temporary_path(const struct history_version *v, const char *path) {
        return g_strdup_printf("%.*s/%.*s", (int)(strrchr(path, '/') - path), path,
                               (int)v->other_len, v->other);
}

/* --- batches */

void pending_content_free(struct pending_content *c) {
        if (!c)
                return;
        free(c->place.extents);
        free(c->data);
        blob_unref(c->blob);
        free(c);
}

static void pending_free(void *pending) {
        pending_content_free(((struct pending *)pending)->content);
        free(pending);
}

void batch_free(void *batch) {
        struct batch *b = batch;

        if (b->move)
                moved_paths_free(b->move->paths);
        free(b->move);
        g_clear_pointer(&b->messages, g_tree_unref);
        g_hash_table_destroy(b->contents);
        g_clear_pointer(&b->by_path, g_ptr_array_unref);
        g_ptr_array_unref(b->versions);
        free(b);
}

struct batch *batch_current(const struct history *h) {
        return h->batches->pdata[h->batches->len - 1];
}

struct batch *batch_add(struct history *h, uint64_t serial) {
        struct batch *b = NEW(struct batch);

        b->serial = serial;
        b->memory = sizeof(*b) + KIB;
        b->versions = g_ptr_array_new_with_free_func(pending_free);
        b->contents = g_hash_table_new(g_int64_hash, g_int64_equal);
        g_ptr_array_add(h->batches, b);
        return b;
}

struct batch *batch_close(struct history *h) {
        struct batch *b = batch_current(h);

        b->end = h->end;
        (void)batch_add(h, b->serial + 1);
        return b;
}

void history_reset(struct history *h) {
        struct batch *b = batch_current(h);

        if (b->versions->len > 0) {
                (void)batch_close(h);
                b = batch_current(h);
        }
        b->reset = true;
        b->begin = h->end;
        timeline_restart(h->timeline, h->end);
}

struct history_backlog history_backlog_locked(const struct history *h) {
        uint64_t memory = 0, kept = 0;
        int64_t lazy = 0;

        for (guint i = 0; i < h->batches->len; i++) {
                const struct batch *b = h->batches->pdata[i];
                memory += b->memory;
                kept += b->kept;
                lazy += b->lazy_memory;
        }
        const uint64_t memory_due = MEMORY_DUE + (uint64_t)CLAMP(lazy, 0, (int64_t)MEMORY_OF_LAZY);
        return (struct history_backlog){.due = h->urgent || memory > memory_due ||
                                               memory + kept > h->settings.history_bytes_max,
                                        .full = memory > MEMORY_FULL,
                                        .kept = kept};
}

struct history_backlog history_backlog(struct history *h) {
        if (!h)
                return (struct history_backlog){0};
        HOLD(&h->lock);
        return history_backlog_locked(h);
}

bool history_outgrows_log(struct history *h, uint64_t log_bytes, bool storing) {
        uint64_t allowed = storing ? MEMORY_WHILE_STORING : MEMORY_WHILE_DELAYED;
        uint64_t memory = 0, contents = 0, being_stored = 0;

        if (!h)
                return false;
        HOLD(&h->lock);
        for (guint i = 0; i < h->batches->len; i++) {
                const struct batch *b = h->batches->pdata[i];
                if (i >= h->captured->len) {
                        memory += b->memory;
                        contents += b->content_memory;
                } else if (b->forget[0]) {
                        allowed = MEMORY_WHILE_DELAYED;
                } else if (storing) {
                        being_stored += b->content_memory;
                }
        }
        const uint64_t left = MEMORY_OF_CONTENTS - MIN_OF(being_stored, MEMORY_OF_CONTENTS);
        allowed += MEMORY_PER_LOG_BYTE * log_bytes + MIN_OF(contents, left);
        return memory > allowed;
}

void history_capture(struct history *h, struct position pos) {
        if (!h)
                return;
        HOLD(&h->lock);
        history_observe_clock(h);
        h->end = timeline_advance(h->timeline, h->end, history_position(h->end.pos, pos));
        if (h->batches->len > 1 && batch_current(h)->versions->len == 0 && !batch_current(h)->reset)
                ((struct batch *)h->batches->pdata[h->batches->len - 2])->end =
                        h->end; /* a retry */
        else
                (void)batch_close(h);
        g_ptr_array_set_size(h->captured, 0);
        for (guint i = 0; i + 1 < h->batches->len; i++)
                g_ptr_array_add(h->captured, h->batches->pdata[i]);
        h->captured_settings = history_holds_limits(h->holds, h->settings);
        timeline_free(h->captured_timeline);
        h->captured_timeline = timeline_copy(h->timeline);
        grant_starts_free(h->captured_grant_starts);
        h->captured_grant_starts = grant_starts_copy(h->grant_starts);
        timeline_trim(h->timeline, h->captured_settings.history_age_max);
        h->urgent = h->fresh = false;
}

bool history_hold(struct history *h, const char *path, bool held) {
        if (!h)
                return false;
        HOLD(h->config.home_lock);
        return history_holds_set(h->holds, path, held);
}

bool history_grant_start(struct history *h, struct hash128 stamp, struct history_mark *ret) {
        if (!h)
                return false;
        HOLD(&h->lock);
        return grant_starts_find(h->grant_starts, stamp, ret);
}

uint64_t history_size(struct history *h) {
        struct history_meta meta = {0};

        if (!h)
                return 0;
        HOLD_AS(home, h->config.home_lock);
        if (h->unowned || h->salvage || history_db_get_meta(h->config.home, &meta) < 0)
                meta.bytes = 0;
        HOLD(&h->lock);
        for (guint i = 0; i < h->batches->len; i++) {
                const struct batch *b = h->batches->pdata[i];
                meta.bytes += b->memory + b->kept;
        }
        return meta.bytes;
}

bool history_has_stored(struct history *h) {
        return h && atomic_load(&h->stored) > 0;
}

/* --- the span */

void history_span_begin_at(struct history_span *span, struct history_mark begin) {
        size_t kept = 0;

        if (position_cmp(begin.pos, span->begin.pos) >= 0)
                span->begin = begin;
        for (size_t i = 0; i < span->n_gaps; i++)
                if (position_cmp(span->gaps[i].to.pos, span->begin.pos) > 0)
                        span->gaps[kept++] = span->gaps[i];
        span->n_gaps = kept;
}

void history_span_add(struct history_span *span, const struct batch *b) {
        if (b->reset) {
                span->begin = b->begin;
                span->n_gaps = 0;
        }
        span->end = b->end;
        if (b->has_gap && span->n_gaps == HISTORY_GAPS_MAX)
                history_span_begin_at(span, span->gaps[0].to);
        if (b->has_gap)
                span->gaps[span->n_gaps++] = b->gap;
}

void history_trim_unpacked(struct history *h, size_t bytes_max) {
        for (size_t i = 0; i < ARRAY_LEN(h->unpacked); i++) {
                if (bytes_max == 0)
                        history_cache_clear(&h->unpacked[i]);
                else
                        history_cache_trim(&h->unpacked[i], bytes_max);
        }
}
