/* history_record.c: turns operations and takeovers into pending versions. See history.c. */
#include "history_record.h"
#include "history/prune/history_patches.h"
#include "history_announced.h"
#include "history_saves.h"

#include "base/log.h"
#include "base/scratch.h"

#define ALLOCATION   24u /* malloc's overhead, and a pointer in an array */
#define UNNEEDED_MAX 4096u
#define CHAIN_FACTOR 8u /* patches of so many times its size, and a content is kept whole */

/* --- versions */

uint64_t pending_memory(const struct pending *p) {
        return sizeof(*p) + p->size + ALLOCATION;
}

/* The file no longer has the path. */
static bool leaves(unsigned what) {
        return (what & (VERSION_DELETED | VERSION_REPLACED)) != 0;
}

struct pending *pending_new(const char *path, const struct history_version *v, struct enc *e) {
        size_t path_len = strlen(path);

        enc_reset(e);
        history_version_encode(v, e);
        POST(e->err == 0);
        struct pending *p = xmalloc(sizeof(*p) + path_len + 1 + e->len);
        *p = (struct pending){.at = v->at,
                              .ino = v->was.ino,
                              .size = (uint32_t)(path_len + 1 + e->len),
                              .what = (uint16_t)v->what,
                              .continues = v->step_back > 0,
                              .borrows = v->was.size > 0 && leaves(v->what),
                              .path_len = (uint16_t)path_len};
        memcpy(p->path, path, path_len + 1);
        memcpy(p->path + path_len + 1, e->data, e->len);
        return p;
}

static struct pending *content_of_now(const struct batch *b, uint64_t ino, struct position now) {
        struct pending *p = g_hash_table_lookup(b->contents, &ino);
        return p && position_cmp(p->at.pos, now) == 0 ? p : NULL;
}

static bool loses_content(const struct version_item *n) {
        return n->was.size > 0 &&
               (blob_size(n->after) != n->was.size || version_check(n->after) != n->was.check);
}

/* Of several hard links, the last one gets the content, so that borrowers always precede it. */
static void append(struct batch *b, struct pending *p, const struct version_item *n) {
        struct pending *link = content_of_now(b, p->ino, p->at.pos);

        g_ptr_array_add(b->versions, p);
        b->memory += pending_memory(p);
        if (!loses_content(n))
                return;
        if (link) {
                p->content = steal_pointer(&link->content);
                link->borrows = true;
        } else {
                p->content = NEW(struct pending_content);
                p->content->blob = blob_ref(n->content);
                p->content->earlier = g_hash_table_lookup(b->contents, &p->ino);
        }
        p->borrows = false;
        g_hash_table_replace(b->contents, &p->ino, p);
}

static void add(struct history *h, const struct version_item *n, struct history_version v) {
        v.what |= n->what;
        v.was = n->was;
        v.other = n->other && v.temp_states_len > 0 ? strrchr(n->other, '/') + 1 : n->other;
        v.other_len = v.other ? strlen(v.other) : 0;
        (void)g_hash_table_remove(h->unneeded, &n->was.ino);
        append(batch_current(h), pending_new(n->path, &v, &h->version), n);
}

static void mark_unneeded(struct history *h, uint64_t ino) {
        if (g_hash_table_size(h->unneeded) == UNNEEDED_MAX)
                g_hash_table_remove_all(h->unneeded);
        (void)g_hash_table_add(h->unneeded, g_memdup2(&ino, sizeof(ino)));
}

/* A file with an excluded name may have had another, whose versions borrow its content. Only the
 * checkpoint can tell, so the content waits for it in a version without a path. It is whole, so
 * the file's later contents are not needed. */
static void add_excluded(struct history *h, const struct version_item *n,
                         struct history_version v) {
        struct batch *b = batch_current(h);

        if (!loses_content(n) || g_hash_table_contains(h->unneeded, &n->was.ino) ||
            content_of_now(b, n->was.ino, v.at.pos))
                return;
        v.what = VERSION_DELETED;
        v.was = n->was;
        v.step_back = 0;
        append(b, pending_new("", &v, &h->version), n);
        mark_unneeded(h, n->was.ino);
}

static bool is_excluded(const char *patterns, const struct version_item *n) {
        return history_excludes(patterns, n->path) ||
               (!n->of_directory && scratch_matches(n->path));
}

/* v.step_back is that of `continued`, or with NULL of all paths. */
static void add_all(struct history *h, const struct version_list *l, struct history_version v,
                    const char *continued) {
        const uint64_t step_back = v.step_back;

        for (const struct version_item *n = l->items; n < l->items + l->n; n++) {
                v.step_back = !continued || n->path == continued ? step_back : 0;
                if (is_excluded(h->settings.history_exclude, n))
                        add_excluded(h, n, v);
                else
                        add(h, n, v);
        }
}

struct expansion {
        const struct pending_move *move;
        pending_fn fn;
        void *ctx;
        struct enc buffer;
};

static errint_t expand(void *ctx, const struct version_item *n) {
        struct expansion *x = ctx;
        struct history_version v = x->move->common;

        if (is_excluded(x->move->exclude, n))
                return 0;
        v.what = n->what;
        v.was = n->was;
        v.other = n->other;
        v.other_len = strlen(n->other);
        cleanup_free struct pending *p = pending_new(n->path, &v, &x->buffer);
        return x->fn(x->ctx, p);
}

errint_t pending_move_each(const struct pending_move *m, pending_fn fn, void *ctx) {
        struct expansion x = {.move = m, .fn = fn, .ctx = ctx};

        enc_init(&x.buffer, HISTORY_VALUE_MAX);
        errint_t r = moved_paths_each(m->paths, expand, &x);
        enc_done(&x.buffer);
        return r;
}

static errint_t count_memory(void *batch, struct pending *p) {
        ((struct batch *)batch)->memory += pending_memory(p);
        return 0;
}

/* Takes `paths`. The backlog counts them unpacked too, as a view copies them in that form. */
static void add_move(struct history *h, struct moved_paths *paths, struct history_version v) {
        struct batch *b = batch_current(h);

        PRE(!b->move);
        b->move = NEW(struct pending_move);
        saves_end_all(h->saves);
        g_hash_table_remove_all(h->unneeded);
        b->move->paths = paths;
        b->move->common = v;
        memcpy(b->move->exclude, h->settings.history_exclude, SETTING_TEXT_MAX);
        b->memory += moved_paths_memory(paths);
        (void)pending_move_each(b->move, count_memory, b); /* which cannot fail */
}

/* Reduces an old content to a patch if its inode lives on. False: it needs none. */
static bool make_patch(struct pending_content *c, const struct blob *next, uint64_t *patched) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, 2 * LIMIT_FILE_SIZE_MAX);
        bool needed = history_patch_encode(c->blob, next, &e);
        if (e.err < 0 || (needed && e.len > blob_allocated(c->blob) / 2))
                return true; /* the whole content is about as cheap, and depends on nothing */
        /* Otherwise an old version could depend on any number of patches too large to join. */
        *patched += e.len;
        if (needed && *patched > CHAIN_FACTOR * MAX_OF(blob_allocated(c->blob), PATCHES_JOIN_MAX)) {
                *patched = 0;
                return true;
        }
        blob_unref(steal_pointer(&c->blob));
        c->place = (struct history_place){
                .kind = CONTENT_PATCH, .raw_len = e.len, .stored_len = e.len};
        c->data = needed ? xrealloc(steal_pointer(&e.data), e.len) : NULL;
        return needed;
}

/* For the contents whose extents were not kept. */
static void finish_contents(struct history *h, const struct version_list *l, struct position now) {
        struct batch *b = batch_current(h);

        for (size_t i = 0; i < l->n; i++) {
                const struct version_item *n = &l->items[i];
                struct pending *p = content_of_now(b, n->was.ino, now);
                if (!p || p->content->finished)
                        continue;
                struct pending_content *c = p->content;
                c->finished = true;
                if (!c->blob || !n->after || leaves(p->what) ||
                    make_patch(c, n->after, &h->patched[p->ino % ARRAY_LEN(h->patched)])) {
                        const uint64_t bytes =
                                blob_allocated(c->blob) + (c->data ? c->place.stored_len : 0);
                        b->memory += sizeof(*c) + 3 * ALLOCATION + bytes;
                        b->content_memory += bytes;
                        continue;
                }
                if (c->earlier)
                        g_hash_table_replace(b->contents, &c->earlier->ino, c->earlier);
                else
                        g_hash_table_remove(b->contents, &p->ino);
                pending_content_free(steal_pointer(&p->content));
        }
}

static void keep_extents(struct batch *b, struct pending_content *c,
                         const struct history_place *place) {
        blob_unref(steal_pointer(&c->blob));
        c->place = *place;
        c->written = true;
        b->kept += place->stored_len;
}

bool history_offer(struct history *h, uint64_t ino, const struct history_place *place) {
        if (!h)
                return false;
        HOLD(&h->lock);
        struct batch *b = batch_current(h);
        struct pending *p = g_hash_table_lookup(b->contents, &ino);
        if (h->is_copied || !p || position_cmp(p->at.pos, h->end.pos) <= 0 || !p->content->blob ||
            blob_size(p->content->blob) != place->raw_len)
                return false;
        keep_extents(b, p->content, place);
        return true;
}

bool history_offer_late(struct history *h, uint64_t ino, const struct blob *content,
                        const struct history_place *place) {
        if (!h)
                return false;
        HOLD(&h->lock);
        for (guint i = h->captured->len; i < h->batches->len; i++) {
                struct batch *b = h->batches->pdata[i];
                struct pending *p = g_hash_table_lookup(b->contents, &ino);
                while (p && p->content->blob != content)
                        p = p->content->earlier;
                if (!p)
                        continue;
                b->memory -= blob_allocated(content);
                b->content_memory -= blob_allocated(content);
                keep_extents(b, p->content, place);
                return true;
        }
        return false;
}

/* --- settings */

static void forget(struct history *h, const char request[HISTORY_FORGET_TEXT]) {
        memcpy(batch_close(h)->forget, request, HISTORY_FORGET_TEXT);
        h->urgent = true;
}

/* Takes effect at h->end. */
static void take_settings(struct history *h, const struct settings *next) {
        const struct settings *was = &h->settings;
        bool on = versions_enabled(was);

        saves_end_all(h->saves);
        if (on != versions_enabled(next)) {
                history_reset(h);
                h->urgent |= on;
        } else if (on && strcmp(was->history_forget, next->history_forget) != 0) {
                forget(h, next->history_forget);
        } else if (on && was->history_exclude[0] &&
                   strcmp(was->history_exclude, next->history_exclude) != 0) {
                struct batch *b = batch_close(h);
                b->has_gap = true;
                b->gap.to = h->end;
                memcpy(b->gap.patterns, was->history_exclude, SETTING_TEXT_MAX);
        }
        h->urgent |= on && (next->history_age_max < was->history_age_max ||
                            next->history_versions_max < was->history_versions_max ||
                            next->history_bytes_max < was->history_bytes_max);
        h->settings = *next;
}

/* --- operations */

static void add_message(struct batch *b, struct position pos, const char *text) {
        if (!b->messages)
                b->messages = history_messages_new();
        history_messages_add(b->messages, pos, text);
        b->memory += sizeof(pos) + strlen(text) + 4 * ALLOCATION;
}

void history_record_begin(struct history *h, const struct store_record *r,
                          struct moved_paths **moved, bool checkpoints_fail) {
        if (!h)
                return;
        HOLD(&h->lock);
        h->stamp = history_stamp(h, r);
        const struct position pos = history_position(h->end.pos, r->pos);
        if (pos.epoch > h->end.pos.epoch)
                timeline_begin_epoch(h->timeline, (struct position){pos.epoch, pos.seq - 1});
        struct history_version v = {
                .at = {pos, h->stamp}, .node = r->op->origin.node, .caller = r->op->caller};
        struct batch *b = batch_current(h);
        const char *continued = NULL;
        h->memory_before = b->memory;
        v.step_back = saves_step(h->saves, r->op, pos, &r->changes->versions, &continued);
        const char *message = announced_step(h->announced, r->op);
        if (r->changes->versions.n == 0)
                return;
        if (checkpoints_fail && history_backlog_locked(h).full) {
                h->end = v.at;
                history_reset(h);
                return;
        }
        if (h->fresh && timestamp_cmp(v.at.time, b->begin.time) < 0)
                b->begin.time = v.at.time; /* replayed: the history began in an earlier run */
        h->fresh = false;
        if (message)
                add_message(b, pos, message);
        const struct version_item *target = temporary_fold(h, &r->changes->versions, &v);
        if (target)
                add(h, target, v);
        else
                add_all(h, &r->changes->versions, v, continued);
        if (r->op->kind == OP_CREATE &&
            is_excluded(h->settings.history_exclude, &r->changes->versions.items[0]))
                mark_unneeded(h, r->changes->versions.items[0].ino_now);
        if (*moved)
                add_move(h, steal_pointer(moved), v);
}

void history_record_end(struct history *h, const struct store_record *r) {
        if (!h)
                return;
        HOLD(&h->lock);
        const struct position pos = history_position(h->end.pos, r->pos);
        finish_contents(h, &r->changes->versions, pos);
        struct batch *b = batch_current(h);
        if (r->lazy)
                b->lazy_memory += (int64_t)b->memory - (int64_t)h->memory_before;
        h->end = (struct history_mark){pos, h->stamp};
        if (r->changes->versions.grants)
                grant_starts_update(h->grant_starts, r->changes->versions.grants, h->end);
        if (b->move)
                (void)batch_close(h);
        if (r->op->kind == OP_SETTING && r->changes->n > 0) {
                struct settings next = h->settings;
                (void)settings_set(&next, r->op->setting.name.text, r->op->setting.name.len,
                                   r->op->setting.text, r->op->setting.len); /* apply took it */
                take_settings(h, &next);
        }
}

/* --- another state */

static bool is_same_state(const struct state *a, const struct state *b) {
        return position_cmp(a->pos, b->pos) == 0 && hash128_equal(a->history, b->history) &&
               hash128_equal(tree_digest(a->tree), tree_digest(b->tree));
}

static bool missed_unknown_request(const struct history *h, const struct replacement *what) {
        return what->n_missed == 0 && strcmp(h->settings.history_forget,
                                             tree_settings(what->now->tree)->history_forget) != 0;
}

/* Whether the versions so far can stay, with a gap after them. */
static bool can_go_on(const struct history *h, const struct replacement *what) {
        const struct settings *next = tree_settings(what->now->tree);

        /* A new member would get a version of every file, and has none to keep. */
        if (what->reason == REPLACED_BY_TAKEOVER && h->end.pos.seq == 0)
                return false;
        /* If it is not known what was forgotten meanwhile, everything goes. */
        return versions_enabled(&h->settings) && versions_enabled(next) &&
               !missed_unknown_request(h, what);
}

/* Where a gap ends that leads to a state at `pos`; see history_position. */
static struct position end_of_gap(const struct history *h, struct position pos, uint64_t promised) {
        if (position_cmp(pos, h->end.pos) <= 0)
                pos.epoch = MAX_OF(promised, h->end.pos.epoch + 1);
        return pos;
}

/* Nobody knows what the grants were in between. */
static void reset_grant_starts(struct history *h, const struct tree *tree) {
        cleanup_free struct grant_stamps *stamps = grant_stamps_of(tree);

        grant_starts_free(h->grant_starts);
        h->grant_starts = grant_starts_new();
        grant_starts_update(h->grant_starts, stamps, h->end);
}

void history_replaced(struct history *h, const struct replacement *what, uint64_t promised) {
        CLEANUP(version_list_done) struct version_list l = {0};
        const struct state *old = what->old, *now = what->now;
        const struct settings *next = tree_settings(now->tree);
        const bool is_copy = what->reason == REPLACED_BY_COPY;

        if (!h || (!is_copy && is_same_state(old, now))) /* nothing was missed */
                return;
        HOLD(&h->lock);
        const struct history_mark from = h->end;
        struct history_mark to = {now->pos, history_stamp_now(h)};
        const bool goes_on = !is_copy && can_go_on(h, what);
        if (goes_on)
                to.pos = end_of_gap(h, now->pos, promised);
        h->end = to;
        h->fresh = false;
        reset_grant_starts(h, now->tree);
        saves_end_all(h->saves);
        g_hash_table_remove_all(h->unneeded);
        if (!goes_on) {
                if (!is_copy && from.pos.seq > 0 && missed_unknown_request(h, what))
                        log_warning("store: the history starts anew, since this node cannot tell "
                                    "what was forgotten while it was away");
                history_reset(h);
                h->settings = *next;
                return;
        }
        struct history_fork fork;
        if (what->reason == REPLACED_BY_TAKEOVER &&
            history_fork_find(&old->lineage, &now->lineage, from.pos, &fork))
                timeline_add_fork(h->timeline, &fork);
        versions_between(old->tree, now->tree, what->lost_ino, &l);
        add_all(h, &l, (struct history_version){.at = to, .what = VERSION_CAUGHT_UP}, NULL);
        finish_contents(h, &l, to.pos);
        struct batch *b = batch_close(h);
        b->has_gap = true;
        b->gap = (struct history_gap){.from = from, .to = to};
        for (size_t i = 0; i < what->n_missed; i++)
                forget(h, what->missed[i].text);
        memcpy(h->settings.history_forget, next->history_forget, SETTING_TEXT_MAX);
        take_settings(h, next);
}
