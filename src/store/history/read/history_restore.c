/* history_restore.c: puts an old content together from the steps that the history has of its inode.
 * Holds home_lock for one content at a time. */
#include "history/history_unpack.h"
#include "history_read.h"

#include <unistd.h>

#define FORGET_WAIT_MS 5000u

/* One step back in an inode's contents: a stored version or one that waits. */
struct restore_step {
        uint64_t id;
        const struct pending_content *pending;
};

struct chain {
        struct history *history;
        struct history_rows *stored;
        uint64_t ino;
        struct position at, live_pos;
        GArray *steps; /* oldest first */
        bool complete; /* the last step depends on nothing */
        bool damaged;  /* some step is */
};

static void chain_add(struct chain *c, struct position pos, struct restore_step step,
                      bool depends) {
        if (c->complete || position_cmp(pos, c->at) <= 0 || position_cmp(pos, c->live_pos) > 0)
                return;
        g_array_append_val(c->steps, step);
        c->complete = !depends;
}

/* A row of the inode from before the wanted content, and few before it; or 0. The search goes back
 * from the newest row in doubling steps, and unpacks one version for each. */
static errint_t find_start(const struct chain *c, uint64_t *ret_id) {
        uint64_t id = INT64_MAX;
        errint_t r = 0;

        for (uint64_t step = 1; r == 0; step *= 2) {
                CLEANUP(history_row_done) struct history_row row = {};
                for (uint64_t i = 0; r == 0 && i < step; i++)
                        r = history_db_previous_content(c->stored->home, c->ino, id, &id);
                if (r == 0)
                        r = history_rows_get(c->stored, id, &row);
                if (r == 0 && position_cmp(row.version.at.pos, c->at) <= 0)
                        break;
        }
        *ret_id = r == 0 ? id : 0;
        return r == -ENOENT ? 0 : r;
}

static errint_t chain_add_stored(struct chain *c) {
        uint64_t id = 0;
        const errint_t error = find_start(c, &id);

        if (error < 0)
                return error;
        while (!c->complete) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = history_db_next_content(c->stored->home, c->ino, id, &id);
                if (r == 0)
                        r = history_rows_get(c->stored, id, &row);
                if (r < 0)
                        return r == -ENOENT ? 0 : r;
                if (!row.place.borrows)
                        chain_add(c, row.version.at.pos, (struct restore_step){.id = id},
                                  row.place.kind == CONTENT_PATCH || row.place.lost);
        }
        return 0;
}

static errint_t chain_find(struct chain *c) {
        struct history *h = c->history;
        g_autoptr(GPtrArray) pending = g_ptr_array_new(); /* newest first */
        struct history_meta meta;
        bool tables_count = false;
        errint_t r = history_read_meta(h, &meta);

        if (r < 0)
                return r;
        {
                HOLD(&h->lock);
                c->live_pos = history_position(h->end.pos, c->live_pos);
                guint first = history_first_pending(h, meta.serial, &tables_count);
                for (guint i = h->batches->len; i-- > first;) {
                        const struct batch *b = h->batches->pdata[i];
                        struct pending *p = g_hash_table_lookup(b->contents, &c->ino);
                        for (; p; p = p->content->earlier)
                                if (position_cmp(p->at.pos, h->end.pos) <= 0)
                                        g_ptr_array_add(pending, p);
                }
        }
        r = tables_count && meta.next_id > 0 ? chain_add_stored(c) : 0;
        for (guint i = pending->len; i-- > 0;) {
                const struct pending *p = pending->pdata[i];
                chain_add(c, p->at.pos, (struct restore_step){.pending = p->content},
                          p->content->place.kind == CONTENT_PATCH);
        }
        return r;
}

/* Damaged bytes are used as they are: the wanted content may not depend on them, and its digest
 * tells. -EBADMSG: they give no content at all. */
static errint_t restore(struct chain *c, const struct history_place *place, const uint8_t *data,
                        struct blob *next, struct blob **ret) {
        cleanup_free uint8_t *memory = NULL;

        if (place->kind == CONTENT_NONE)
                return place->lost ? -EBADMSG : -ENODATA;
        errint_t r = history_unpack(c->history->config.content, place, &data, &memory, &c->damaged);
        if (r < 0)
                return r;
        return place->kind == CONTENT_PLAIN ? blob_from_bytes(data, place->raw_len, ret)
                                            : history_patch_apply(data, place->raw_len, next, ret);
}

static errint_t step_back(struct chain *c, struct restore_step step, struct blob *next,
                          struct blob **ret) {
        CLEANUP(history_row_done) struct history_row row = {0};

        if (step.pending && step.pending->blob) {
                *ret = blob_ref(step.pending->blob);
                return 0;
        }
        errint_t r = step.pending ? 0 : history_rows_get(c->stored, step.id, &row);
        if (r == 0)
                r = step.pending ? restore(c, &step.pending->place, step.pending->data, next, ret)
                                 : restore(c, &row.place, row.inlined, next, ret);
        if (r != -EBADMSG)
                return r;
        c->damaged = true;
        *ret = blob_ref(next); /* an older step may replace all that this one would have */
        return 0;
}

/* An append leaves no content behind, so the result may have to be cut off. The digest tells
 * whether a step was missing. */
static errint_t cut_to(const struct path_state *state, struct blob *content, struct blob **ret) {
        CLEANUP(blob_unrefp) struct blob *cut = NULL;

        if (blob_size(content) < state->size)
                return -ENODATA;
        errint_t r = blob_edit(content, state->size, NULL, 0, NULL, 0, state->size, &cut);
        if (r < 0 || version_check(cut) != state->check)
                return r < 0 ? r : -ENODATA;
        *ret = steal_pointer(&cut);
        return 0;
}

static bool is_forgetting(struct history *h) {
        HOLD(&h->lock);
        for (guint i = 0; i < h->batches->len; i++)
                if (((const struct batch *)h->batches->pdata[i])->forget[0])
                        return true;
        return false;
}

errint_t history_content(struct history *h, const struct path_state *state, struct position at,
                         struct blob *live, struct position live_pos, struct blob **ret) {
        errint_t r = cut_to(state, live, ret);

        if (r != -ENODATA)
                return r;
        r = h ? history_wait_for(h, live_pos) : -ESTALE;
        if (r < 0)
                return r;
        /* The checkpoint that follows a request to forget finds the content's other names. */
        for (unsigned waited = 0; waited < FORGET_WAIT_MS && is_forgetting(h); waited++)
                (void)usleep(1000);
        g_autoptr(GArray) steps = g_array_new(FALSE, FALSE, sizeof(struct restore_step));
        CLEANUP(blob_unrefp) struct blob *content = blob_ref(live);
        CLEANUP(history_rows_done)
        struct history_rows stored = {.home = h->config.home, .shared = h->unpacked};
        struct chain c = {h, &stored, state->ino, at, live_pos, steps, false, false};
        HOLD(h->config.home_lock);
        r = noting_damage(h, chain_find(&c));
        for (guint i = steps->len; r == 0 && i-- > 0;) {
                struct blob *older = NULL;
                r = step_back(&c, g_array_index(steps, struct restore_step, i), content, &older);
                blob_unref(content);
                content = older;
        }
        history_trim_unpacked(h, UNPACKED_KEPT_BYTES);
        r = r < 0 ? r : cut_to(state, content, ret);
        return r == -ENODATA && c.damaged ? -EBADMSG : r;
}
