/* history_record.c: turns operations and takeovers into pending versions. See history.c. */
#include "history_private.h"

#include <sys/stat.h>

#define ALLOCATION    24u  /* malloc's overhead, and a pointer in an array */
#define TEMP_LOOKBACK 256u /* versions of other paths that may lie within a replace */
#define TEMP_SECONDS  60
#define TEMP_BYTES    (16 * KIB) /* of a temporary file's versions */

/* --- versions */

static uint64_t pending_memory(const struct pending *p) {
        return sizeof(*p) + p->path_len + p->len + ALLOCATION;
}

static struct pending *pending_new(const char *path, const struct history_version *v,
                                   struct enc *e) {
        size_t path_len = strlen(path);

        enc_reset(e);
        history_version_encode(v, e);
        POST(e->err == 0);
        struct pending *p = xmalloc(sizeof(*p) + path_len + 1 + e->len);
        *p = (struct pending){.at = v->at,
                              .ino = v->was.ino,
                              .len = (uint32_t)e->len,
                              .what = (uint16_t)v->what,
                              .path_len = (uint16_t)path_len};
        memcpy(p->path, path, path_len + 1);
        memcpy(p->path + path_len + 1, e->data, e->len);
        return p;
}

static struct pending *content_of_now(const struct batch *b, uint64_t ino, struct position now) {
        struct pending *p = g_hash_table_lookup(b->contents, &ino);
        return p && position_cmp(p->at.pos, now) == 0 ? p : NULL;
}

static void add(struct history *h, const struct version_item *n, struct history_version v) {
        struct batch *b = batch_current(h);

        v.what |= n->what;
        v.was = n->was;
        v.other = n->other && v.temp_states_len > 0 ? strrchr(n->other, '/') + 1 : n->other;
        v.other_len = v.other ? strlen(v.other) : 0;
        struct pending *p = pending_new(n->path, &v, &h->version);
        g_ptr_array_add(b->versions, p);
        b->memory += pending_memory(p);

        bool same = blob_size(n->after) == n->was.size && version_check(n->after) == n->was.check;
        if (n->was.size == 0 || same || content_of_now(b, p->ino, p->at.pos))
                return;
        p->content = NEW(struct pending_content);
        p->content->blob = blob_ref(n->content);
        p->content->earlier = g_hash_table_lookup(b->contents, &p->ino);
        g_hash_table_replace(b->contents, &p->ino, p);
}

static bool same_directory(const char *a, const char *b) {
        size_t n = (size_t)(strrchr(a, '/') - a);
        return strncmp(a, b, n + 1) == 0 && !strchr(b + n + 1, '/');
}

/* The index of the version that created the temporary file, if all its versions can be folded. */
static bool find_creation(const struct batch *b, const char *path, struct history_mark now,
                          guint *ret) {
        size_t bytes = 0;

        for (guint back = 1; back <= MIN_OF(b->versions->len, TEMP_LOOKBACK); back++) {
                const guint i = b->versions->len - back;
                const struct pending *p = b->versions->pdata[i];
                if (strcmp(p->path, path) != 0)
                        continue;
                bytes += p->len;
                if (p->content || bytes > TEMP_BYTES || p->what & VERSION_REPLACED ||
                    p->at.pos.epoch != now.pos.epoch)
                        return false;
                *ret = i;
                if (p->what & VERSION_CREATED)
                        return p->what == VERSION_CREATED &&
                               p->at.time.sec >= now.time.sec - TEMP_SECONDS;
        }
        return false;
}

/* A new file is renamed over its neighbor: its versions become part of the target's. */
static bool add_replace(struct history *h, const struct version_list *l, struct history_version v) {
        struct batch *b = batch_current(h);
        guint at = 0;

        if (l->n != 2)
                return false;
        bool first_moves = (l->items[0].what & VERSION_MOVED_OUT) != 0;
        const struct version_item *temp = &l->items[!first_moves], *target = &l->items[first_moves];
        if (!(temp->what & VERSION_MOVED_OUT) || !(target->what & VERSION_REPLACED) ||
            S_ISDIR(temp->was.mode) || !same_directory(temp->path, target->path) ||
            history_excludes(h->settings.history_exclude, target->path) ||
            !find_creation(b, temp->path, v.at, &at))
                return false;
        enc_reset(&h->temp_states);
        while (at < b->versions->len) {
                const struct pending *p = b->versions->pdata[at];
                if (strcmp(p->path, temp->path) != 0) {
                        at++;
                        continue;
                }
                const struct history_version step = pending_version(p);
                history_temp_states_add(&v, step.at.pos.seq, &step.was, &h->temp_states);
                b->memory -= pending_memory(p);
                g_ptr_array_remove_index(b->versions, at);
        }
        history_temp_states_add(&v, v.at.pos.seq, &temp->was, &h->temp_states);
        POST(h->temp_states.err == 0);
        v.temp_states = h->temp_states.data;
        v.temp_states_len = h->temp_states.len;
        add(h, target, v);
        return true;
}

static void add_all(struct history *h, const struct version_list *l, struct history_version v) {
        for (size_t i = 0; i < l->n; i++)
                if (!history_excludes(h->settings.history_exclude, l->items[i].path))
                        add(h, &l->items[i], v);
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

        if (history_excludes(x->move->exclude, n->path))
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
        b->move->paths = paths;
        b->move->common = v;
        memcpy(b->move->exclude, h->settings.history_exclude, SETTING_TEXT_MAX);
        b->memory += moved_paths_memory(paths);
        (void)pending_move_each(b->move, count_memory, b); /* which cannot fail */
}

/* Reduces an old content to a patch if its inode lives on. False: it needs none. */
static bool make_patch(struct pending_content *c, const struct blob *next) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, 2 * LIMIT_FILE_SIZE_MAX);
        bool needed = history_patch_encode(c->blob, next, &e);
        if (e.err < 0 || (needed && e.len > blob_allocated(c->blob) / 2))
                return true; /* the whole content is about as cheap, and depends on nothing */
        blob_unref(steal_pointer(&c->blob));
        c->place = (struct history_place){
                .kind = CONTENT_PATCH, .raw_len = e.len, .stored_len = e.len};
        c->data = needed ? xrealloc(steal_pointer(&e.data), e.len) : NULL;
        return needed;
}

/* For the contents whose extents were not kept. */
static void finish_contents(struct batch *b, const struct version_list *l, struct position now) {
        for (size_t i = 0; i < l->n; i++) {
                const struct version_item *n = &l->items[i];
                struct pending *p = content_of_now(b, n->was.ino, now);
                if (!p || strcmp(p->path, n->path) != 0)
                        continue;
                struct pending_content *c = p->content;
                if (!c->blob || !n->after || make_patch(c, n->after)) {
                        b->memory += sizeof(*c) + 3 * ALLOCATION + blob_allocated(c->blob) +
                                     (c->data ? c->place.stored_len : 0);
                        continue;
                }
                if (c->earlier)
                        g_hash_table_replace(b->contents, &c->earlier->ino, c->earlier);
                else
                        g_hash_table_remove(b->contents, &p->ino);
                pending_content_free(steal_pointer(&p->content));
        }
}

bool history_offer(struct history *h, uint64_t ino, const struct history_place *place) {
        if (!h)
                return false;
        HOLD(&h->lock);
        struct batch *b = batch_current(h);
        struct pending *p = g_hash_table_lookup(b->contents, &ino);
        if (!p || position_cmp(p->at.pos, h->end.pos) <= 0 || !p->content->blob ||
            blob_size(p->content->blob) != place->raw_len)
                return false;
        blob_unref(steal_pointer(&p->content->blob));
        p->content->place = *place;
        p->content->written = true;
        b->kept += place->stored_len;
        return true;
}

/* --- settings */

/* Takes effect at h->end. */
static void take_settings(struct history *h, const struct settings *next) {
        const struct settings *was = &h->settings;
        bool on = versions_enabled(was);

        if (on != versions_enabled(next)) {
                history_reset(h);
                h->urgent |= on;
        } else if (on && strcmp(was->history_forget, next->history_forget) != 0) {
                memcpy(batch_close(h)->forget, next->history_forget, HISTORY_FORGET_TEXT);
                h->urgent = true;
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

void history_record_begin(struct history *h, const struct store_record *r,
                          struct moved_paths **moved, bool checkpoints_fail) {
        if (!h)
                return;
        HOLD(&h->lock);
        h->stamp = history_stamp(h, r);
        const struct history_version v = {
                .at = {r->pos, h->stamp}, .node = r->op->origin.node, .caller = r->op->caller};
        struct batch *b = batch_current(h);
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
        if (!add_replace(h, &r->changes->versions, v))
                add_all(h, &r->changes->versions, v);
        if (*moved)
                add_move(h, steal_pointer(moved), v);
}

void history_record_end(struct history *h, const struct store_record *r) {
        if (!h)
                return;
        HOLD(&h->lock);
        finish_contents(batch_current(h), &r->changes->versions, r->pos);
        h->end = (struct history_mark){r->pos, h->stamp};
        if (batch_current(h)->move)
                (void)batch_close(h);
        if (r->op->kind == OP_SETTING && r->changes->n > 0) {
                struct settings next = h->settings;
                (void)settings_set(&next, r->op->setting.name.text, r->op->setting.name.len,
                                   r->op->setting.text, r->op->setting.len); /* apply took it */
                take_settings(h, &next);
        }
}

void history_replaced(struct history *h, const struct state *old, const struct state *now) {
        CLEANUP(version_list_done) struct version_list l = {0};
        const struct settings *next = tree_settings(now->tree);

        if (!h)
                return;
        HOLD(&h->lock);
        const struct history_mark from = h->end, to = {now->pos, history_stamp_now(h)};
        bool same = position_cmp(now->pos, from.pos) == 0 &&
                    hash128_equal(tree_digest(old->tree), tree_digest(now->tree));
        if (same)
                return;
        /* A missed request to forget names no path that is known here, so everything goes. */
        bool goes_on = versions_enabled(&h->settings) && versions_enabled(next) &&
                       from.pos.seq > 0 && position_cmp(now->pos, from.pos) > 0 &&
                       strcmp(h->settings.history_forget, next->history_forget) == 0;
        h->end = to;
        h->fresh = false;
        if (!goes_on) {
                history_reset(h);
                h->settings = *next;
                return;
        }
        versions_between(old->tree, now->tree, &l);
        add_all(h, &l, (struct history_version){.at = to, .what = VERSION_CAUGHT_UP});
        finish_contents(batch_current(h), &l, to.pos);
        struct batch *b = batch_close(h);
        b->has_gap = true;
        b->gap = (struct history_gap){.from = from, .to = to};
        take_settings(h, next);
}
