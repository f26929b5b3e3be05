/* history_contents.c: see history_contents.h. */
#include "history_contents.h"
#include "history/history_unpack.h"
#include "history_earlier_name.h"
#include "history_evict.h"
#include "history_gaps.h"
#include "history_patches.h"
#include "history_trail.h"

#include <inttypes.h>
#include <stdio.h>

#define HELD_PATH 24u

static bool has_number(const GArray *sorted, uint64_t n) {
        return sorted->len > 0 && bsearch(&n, sorted->data, sorted->len, sizeof(n), history_by_id);
}

/* A table of numbers by inode. */
struct by_inode {
        uint64_t ino, value;
};

static GHashTable *by_inode_new(void) {
        return g_hash_table_new_full(g_int64_hash, g_int64_equal, free, NULL);
}

static void by_inode_set(GHashTable *table, uint64_t ino, uint64_t value) {
        struct by_inode *x = NEW(struct by_inode);

        *x = (struct by_inode){ino, value};
        (void)g_hash_table_add(table, x);
}

static bool is_whole(enum content_kind kind) {
        return kind == CONTENT_PLAIN || kind == CONTENT_SPARSE;
}

errint_t contents_get_dependent(struct history_rows *rows, uint64_t ino, uint64_t id,
                                struct history_row *ret) {
        errint_t r = history_db_previous_content(rows->home, ino, id, &id);

        if (r == 0)
                r = history_rows_get(rows, id, ret);
        return r == 0 && is_whole(ret->place.kind) ? -ENOENT : r;
}

/* --- versions that wait */

/* Patches alone do not count: they are of the path whose newer versions are about to prune them. */
static bool has_stored_borrower(struct history *h, struct history_rows *rows, uint64_t ino) {
        if (h->salvage || h->unowned || h->pages_damaged)
                return !h->unowned;
        for (uint64_t id = INT64_MAX;;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                if (contents_get_dependent(rows, ino, id, &row) < 0)
                        return false; /* the transaction will meet any damage itself */
                if (row.place.borrows)
                        return true;
                id = row.id;
        }
}

static bool may_join(const struct history_place *a, const struct history_place *b) {
        return a->kind == CONTENT_PATCH && b->kind == CONTENT_PATCH &&
               a->raw_len + b->raw_len <= PATCHES_JOIN_MAX;
}

static bool is_raw(const struct pending_content *c) {
        return !c->written && c->place.form == FORM_RAW;
}

/* `last`: by inode, the held content that no other row follows. Readers may still apply both. */
static void join_pending(GHashTable *last, struct pending *v) {
        struct pending_content *a = g_hash_table_lookup(last, &v->ino), *b = v->content;

        if (a && may_join(&a->place, &b->place) && is_raw(a) && is_raw(b) &&
            patches_join(&a->data, &a->place.raw_len, b->data, b->place.raw_len)) {
                a->place.stored_len = a->place.raw_len;
                v->held = false;
        } else {
                g_hash_table_replace(last, &v->ino, b);
        }
}

void contents_choose(struct history *h, guint first) {
        CLEANUP(history_rows_done) struct history_rows rows = {.home = h->config.home};
        g_autoptr(GHashTable) borrowed = by_inode_new();
        bool moved = false; /* any inode may have a borrower then */

        for (guint i = first; i < h->captured->len; i++) {
                const struct batch *b = h->captured->pdata[i];
                g_autoptr(GHashTable) last = g_hash_table_new(g_int64_hash, g_int64_equal);
                for (guint k = 0; k < b->versions->len; k++) {
                        struct pending *v = b->versions->pdata[k];
                        const bool patch = v->content && v->content->place.kind == CONTENT_PATCH;
                        if (pending_is_kept(v) && (v->borrows || v->content)) {
                                by_inode_set(borrowed, v->ino, v->borrows || patch);
                                (void)g_hash_table_remove(last, &v->ino);
                        }
                        if (pending_is_kept(v) || !v->content)
                                continue;
                        const struct by_inode *known = g_hash_table_lookup(borrowed, &v->ino);
                        v->held = known ? known->value
                                        : moved || has_stored_borrower(h, &rows, v->ino);
                        by_inode_set(borrowed, v->ino, v->held && patch);
                        if (v->held)
                                join_pending(last, v);
                }
                moved = moved || b->move;
                if (b->move)
                        g_hash_table_remove_all(borrowed);
        }
}

/* --- deleting */

struct held_content {
        uint64_t ino;
        struct history_ref ref;
        uint8_t *patch; /* if later ones were joined to it */
        uint64_t patch_len;
};

static void held_clear(void *held) {
        free(((struct held_content *)held)->patch);
}

struct contents_settling {
        struct pruning *pruning;
        GArray *ids;        /* of the rows that leave their entries */
        GHashTable *floors; /* by inode: the sequence up to which a limit took held contents */
        GArray *held;       /* struct held_content */
        struct eviction *stranded; /* the rows that needed such a content, or an evicted one */
};

static const char *held_path(uint64_t ino, char buf[HELD_PATH]) {
        (void)snprintf(buf, HELD_PATH, HELD_PREFIX "%" PRIu64, ino);
        return buf;
}

errint_t contents_held_bytes(struct pruning *p, uint64_t ino, struct queue_key queue,
                             uint64_t *ret) {
        cleanup_free struct history_entry *x = xmalloc(sizeof(*x));
        CLEANUP(history_row_done) struct history_row newest = {0};
        char path[HELD_PATH];
        errint_t r = history_db_get_entry(p->home, held_path(ino, path), x);

        *ret = 0;
        if (r < 0 || x->n == 0)
                return r == -ENOENT ? 0 : r;
        r = history_rows_get(&p->rows, x->refs[x->n - 1].id, &newest);
        if (r == 0 && prune_is_in_queue(p, newest.label.queue, newest.id, queue))
                for (size_t i = 0; i < x->n; i++)
                        *ret += x->refs[i].bytes;
        return r;
}

/* Dissolves the held entry of the inode. What is still needed gets a new one. */
static errint_t release(struct contents_settling *s, uint64_t ino) {
        struct pruning *p = s->pruning;
        char path[HELD_PATH];
        errint_t r = history_db_get_entry(p->home, held_path(ino, path), &p->entry);

        if (r < 0)
                return r == -ENOENT ? 0 : r;
        by_inode_set(s->floors, ino, p->entry.floor.pos.seq);
        return prune_remove(p, path);
}

static errint_t release_all(struct contents_settling *s) {
        char path[LIMIT_PATH + 1];
        errint_t r = history_db_next_entry(s->pruning->home, HELD_PREFIX, path, &s->pruning->entry);

        if (r < 0 || !history_path_is_held(path))
                return r == -ENOENT ? 0 : r;
        for (guint i = 0; r == 0 && i < s->ids->len; i++) {
                CLEANUP(history_row_done) struct history_row row = {0};
                r = history_rows_get(&s->pruning->rows, g_array_index(s->ids, uint64_t, i), &row);
                if (r == 0 && history_place_is_indexed(&row.place))
                        r = release(s, row.version.was.ino);
        }
        for (guint i = 0; r == 0 && i < s->pruning->unneeded->len; i++)
                r = release(s, g_array_index(s->pruning->unneeded, uint64_t, i));
        g_autoptr(GArray) more = g_steal_pointer(&s->pruning->rows.released);
        if (more)
                g_array_sort(g_array_append_vals(s->ids, more->data, more->len), history_by_id);
        return r;
}

static errint_t strand_dependents(struct contents_settling *s, uint64_t ino, uint64_t id) {
        for (;;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = contents_get_dependent(&s->pruning->rows, ino, id, &row);
                if (r < 0)
                        return r == -ENOENT ? 0 : r;
                id = row.id;
                eviction_add(s->stranded, &row);
        }
}

/* False: the row is still needed. */
static bool join_stored(struct contents_settling *s, const struct history_row *older,
                        const struct history_row *row) {
        struct history_place place = older->place;
        guint i = may_join(&place, &row->place) && has_number(s->ids, older->id) ? s->held->len : 0;

        while (i > 0 && g_array_index(s->held, struct held_content, i - 1).ref.id != older->id)
                i--;
        if (i == 0)
                return false;
        struct held_content *x = &g_array_index(s->held, struct held_content, i - 1);
        place.raw_len = x->patch_len;
        if (!may_join(&place, &row->place))
                return false;
        cleanup_free uint8_t *newer = history_read_patch(s->pruning->content, row);
        x->patch = x->patch ?: history_read_patch(s->pruning->content, older);
        return newer && x->patch &&
               patches_join(&x->patch, &x->patch_len, newer, row->place.raw_len);
}

static errint_t put_joined(struct pruning *p, struct held_content *x) {
        CLEANUP(history_row_done) struct history_row row = {0};
        errint_t r = history_rows_get(&p->rows, x->ref.id, &row);
        struct history_row next = {.version = row.version,
                                   .place = {.kind = CONTENT_PATCH,
                                             .raw_len = x->patch_len,
                                             .stored_len = x->patch_len},
                                   .inlined = x->patch};

        r = r ?: history_rows_replace(&p->rows, &row, &next, p->freed);
        x->ref.bytes = history_row_ref(&next).bytes;
        return r;
}

/* The rows with lower ids are settled already. */
static errint_t settle(struct contents_settling *s, uint64_t id) {
        CLEANUP(history_row_done) struct history_row row = {0}, dependent = {0};
        struct pruning *p = s->pruning;
        errint_t r = history_rows_get(&p->rows, id, &row);
        const uint64_t ino = row.version.was.ino;

        if (r < 0)
                return r;
        r = row.place.kind == CONTENT_NONE ? -ENOENT
                                           : contents_get_dependent(&p->rows, ino, id, &dependent);
        const struct by_inode *floor = g_hash_table_lookup(s->floors, &ino);
        if (r == 0 && !has_number(p->evicted, id) &&
            (!floor || row.version.at.pos.seq > floor->value)) {
                if (join_stored(s, &dependent, &row))
                        return history_rows_remove(&p->rows, &row, p->freed);
                const struct held_content held = {ino, history_row_ref(&row), NULL,
                                                  row.place.raw_len};
                g_array_append_val(s->held, held);
                return 0;
        }
        if (r == 0)
                r = strand_dependents(s, ino, id);
        return r < 0 && r != -ENOENT ? r : history_rows_remove(&p->rows, &row, p->freed);
}

/* The contents of an inode count as one version. */
static errint_t put_held(struct pruning *p, GArray *held) {
        char path[HELD_PATH];
        errint_t r = 0;

        for (guint i = 0; r == 0 && i < held->len; i++)
                if (g_array_index(held, struct held_content, i).patch)
                        r = put_joined(p, &g_array_index(held, struct held_content, i));
        g_array_sort(held, history_by_id); /* stable */
        for (guint i = 0, end = 0; r == 0 && i < held->len;) {
                const struct held_content *all = (const void *)held->data;
                const uint64_t ino = all[i].ino;
                while (end < held->len && all[end].ino == ino)
                        end++;
                for (; end - i > ARRAY_LEN(p->entry.refs); i++)
                        history_rows_delete(&p->rows, all[i].ref.id); /* below the new floor */
                p->entry.floor = (struct history_mark){0};
                p->entry.deleted = true;
                for (p->entry.n = 0; i < end; i++) {
                        p->entry.refs[p->entry.n] = all[i].ref;
                        p->entry.refs[p->entry.n++].continues = true;
                }
                r = prune_restore(p, held_path(ino, path));
        }
        return r;
}

static errint_t settle_all(struct pruning *p, GArray *ids) {
        g_autoptr(GHashTable) floors = by_inode_new();
        g_autoptr(GArray) held = g_array_new(FALSE, FALSE, sizeof(struct held_content));
        CLEANUP(eviction_freep) struct eviction *stranded = eviction_new();
        struct contents_settling s = {p, ids, floors, held, stranded};

        g_array_sort(ids, history_by_id);
        g_array_set_clear_func(held, held_clear);
        errint_t r = release_all(&s);
        g_array_set_size(p->unneeded, 0);
        for (guint i = 0; r == 0 && i < ids->len; i++)
                r = settle(&s, g_array_index(ids, uint64_t, i));
        if (r == 0)
                r = put_held(p, held);
        if (r == 0)
                r = eviction_detach(stranded, p);
        return r == -ENOENT ? -EBADMSG : r;
}

errint_t contents_flush(struct pruning *p) {
        errint_t r = history_rows_flush(&p->rows);

        while (r == 0 && (p->rows.released || p->unneeded->len > 0)) {
                g_autoptr(GArray) ids = g_steal_pointer(&p->rows.released);
                ids = ids ?: g_array_new(FALSE, FALSE, sizeof(uint64_t));
                r = settle_all(p, ids) ?: history_rows_flush(&p->rows);
        }
        return r;
}

/* --- forgetting */

/* Whether the version shows that a file had a forgotten name, and that file's state then. */
static bool had_name(const char *request, const char *path, const struct history_version *v,
                     bool temporary, struct path_state *ret) {
        const struct position before = {v->at.pos.epoch, v->at.pos.seq - 1};
        g_autofree char *other = NULL;

        if (temporary) {
                if (!history_temporary_at(v, before, ret))
                        return false;
                other = history_temporary_path(v, path);
                return prune_forgets(request, other);
        }
        *ret = v->was;
        if (v->what & VERSION_MOVED_OUT && v->other_len > 0)
                other = g_strndup(v->other, v->other_len);
        return prune_forgets(request, path) || (other && prune_forgets(request, other));
}

/* A forgotten name may have lost the version of a rename to pruning. The new name has one too, but
 * only its next version tells which file came. */
struct later_name {
        uint64_t arrival; /* the id of its last version, if that brought a forgotten file; else 0 */
        struct by_inode oldest; /* the file that its oldest version removed, until another comes */
        bool in_gap, has_arrivals;
        GArray *after_gaps; /* struct by_inode: the files whose arrivals were pruned likewise */
};

static void later_name_free(void *name) {
        g_array_unref(((struct later_name *)name)->after_gaps);
        free(name);
}

struct forgetting {
        struct pruning *pruning;
        const char *request;
        GHashTable *last;  /* by inode: 2 * the id of its last version there, + 1 if not empty */
        GHashTable *names; /* path -> struct later_name */
        GArray *mentions;  /* the ascending ids of the versions that may name a forgotten path */
        GArray *earlier;   /* likewise of those that a request for an earlier name covers */
};

static struct by_inode file_at(const struct path_state *state, uint64_t id) {
        return (struct by_inode){state->ino, 2 * id + (state->size > 0)};
}

static void add_forgotten(const struct forgetting *f, struct by_inode file) {
        const struct by_inode *known = g_hash_table_lookup(f->last, &file.ino);

        if (file.ino != 0 && (!known || known->value < file.value))
                by_inode_set(f->last, file.ino, file.value);
}

static bool came_from(const char *request, const struct history_version *v) {
        if (!(v->what & VERSION_MOVED_IN) || v->other_len == 0 || v->temp_states_len > 0)
                return false;
        g_autofree char *other = g_strndup(v->other, v->other_len);
        return prune_forgets(request, other);
}

static bool was_pruned(struct pruning *p, const char *path) {
        return history_db_get_entry(p->home, path, &p->entry) == 0 && p->entry.floor.pos.seq > 0;
}

/* A backup name that is used again and again is pruned too, so nothing says where its oldest file
 * came from. That file is taken to have come from where its successor did. */
static void follow_renames(const struct forgetting *f, const char *path,
                           const struct history_row *row) {
        const struct history_version *v = &row->version;
        struct later_name *name = g_hash_table_lookup(f->names, path);

        if (!name) {
                name = NEW(struct later_name);
                name->after_gaps = g_array_new(FALSE, FALSE, sizeof(struct by_inode));
                if (v->what & (VERSION_DELETED | VERSION_REPLACED))
                        name->oldest = file_at(&v->was, row->id);
                g_hash_table_insert(f->names, xstrdup(path), name);
        }
        if (name->arrival != 0)
                add_forgotten(f, file_at(&v->was, name->arrival));
        name->arrival = came_from(f->request, v) ? row->id : 0;
        if (name->arrival != 0 && name->oldest.ino != 0 && was_pruned(f->pruning, path))
                add_forgotten(f, name->oldest);
        if (v->what & (VERSION_CREATED | VERSION_REPLACED))
                name->oldest.ino = 0;
        const struct by_inode file = file_at(&v->was, row->id);
        if (name->in_gap)
                g_array_append_val(name->after_gaps, file);
        name->in_gap = gaps_is_placeholder(v);
        name->has_arrivals |= name->arrival != 0;
        for (GArray *a = name->after_gaps; name->has_arrivals && a->len > 0;
             g_array_set_size(a, a->len - 1))
                add_forgotten(f, g_array_index(a, struct by_inode, a->len - 1));
}

static void find_forgotten(void *ctx, const char *path, const struct history_row *row) {
        const struct forgetting *f = ctx;
        struct path_state state;

        follow_renames(f, path, row);
        /* An earlier request has stripped this row, so the file's later contents are others. */
        struct by_inode *known = g_hash_table_lookup(f->last, &row->version.was.ino);
        if (known && row->version.was.check == row->id)
                known->value -= known->value % 2;
        if (has_number(f->earlier, row->id))
                add_forgotten(f, file_at(&row->version.was, row->id));
        for (int temporary = 0; temporary <= 1; temporary++)
                if (had_name(f->request, path, &row->version, temporary, &state))
                        add_forgotten(f, file_at(&state, row->id));
}

/* Whether find_forgotten may learn anything from this version, other than by its own path. */
static bool may_mention(const char *request, const struct history_row *row) {
        const struct history_version *v = &row->version;
        g_autofree char *other = NULL;

        if (v->was.check == row->id || (v->temp_states_len > 0 && !row->label.path[0]))
                return true;
        if (v->temp_states_len > 0)
                other = history_temporary_path(v, row->label.path);
        else if (v->other_len > 0)
                other = g_strndup(v->other, v->other_len);
        return other && prune_forgets(request, other);
}

/* Following all paths would take memory for each of them. */
static errint_t find_mentions(const struct forgetting *f) {
        for (uint64_t id = 0;;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = history_rows_next(&f->pruning->rows, id, &row);
                if (r < 0)
                        return r == -ENOENT ? 0 : r;
                id = row.id;
                if (may_mention(f->request, &row))
                        g_array_append_val(f->mentions, id);
        }
}

static bool is_concerned(void *ctx, const char *path, const struct history_entry *x) {
        const struct forgetting *f = ctx;

        for (size_t i = 0; i < x->n; i++)
                if (has_number(f->mentions, x->refs[i].id))
                        return true;
        return prune_request_covers(f->request, path);
}

/* All that the file contained until it lost the name, and what it takes to restore that. */
static errint_t strip_inode(struct pruning *p, const struct by_inode *last) {
        for (uint64_t id = 0;;) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = history_db_next_content(p->home, last->ino, id, &id);
                if (r < 0 || (id > last->value / 2 && last->value % 2 == 0))
                        return r == -ENOENT ? 0 : r;
                r = history_rows_get(&p->rows, id, &row);
                if (r == 0 && !row.place.borrows)
                        r = history_rows_strip(&p->rows, &row, p->freed);
                if (r < 0 || (id >= last->value / 2 && is_whole(row.place.kind)))
                        return r == -ENOENT ? -EBADMSG : r;
        }
}

static bool is_of_forgotten_file(void *last, const struct history_row *row) {
        const struct by_inode *file = g_hash_table_lookup(last, &row->version.was.ino);

        return file && row->id <= file->value / 2;
}

/* `next`: as `earlier` of trail_forget. */
static errint_t forget_files(struct pruning *p, const char *request, GArray *next) {
        g_autoptr(GHashTable) last = by_inode_new();
        g_autoptr(GHashTable) names =
                g_hash_table_new_full(g_str_hash, g_str_equal, free, later_name_free);
        g_autoptr(GArray) mentions = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        g_autoptr(GArray) earlier = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        struct forgetting f = {p, request, last, names, mentions, earlier};
        const struct history_selection concerned = {.wants = is_concerned};
        errint_t r = find_mentions(&f);

        if (r == 0 && history_forget_until(request) != 0)
                r = earlier_name_versions(p, request, earlier);
        if (r == 0)
                r = history_rows_each(&p->rows, &concerned, find_forgotten, &f);
        GList *inodes = g_list_sort(g_hash_table_get_keys(last), history_by_id);

        for (const GList *x = inodes; r == 0 && x; x = x->next)
                r = strip_inode(p, x->data);
        g_list_free(inodes);
        r = r ?: history_rows_flush(&p->rows);
        if (r < 0 || g_hash_table_size(last) == 0)
                return r;
        return trail_forget(p, request, is_of_forgotten_file, last, next);
}

/* The request for the present name comes last, and follows those for the earlier ones. */
errint_t contents_forget(struct pruning *p, const char *request) {
        g_autoptr(GArray) earlier = g_array_new(FALSE, FALSE, sizeof(struct forget_request));
        g_autoptr(GHashTable) done = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, NULL);
        errint_t r = forget_files(p, request, history_forget_until(request) ? NULL : earlier);

        for (guint i = 0; r == 0 && i < earlier->len; i++) {
                const struct forget_request name = g_array_index(earlier, struct forget_request, i);
                if (g_hash_table_size(done) < HISTORY_EARLIER_NAMES_MAX &&
                    history_forget_until(name.text) && g_hash_table_add(done, g_strdup(name.text)))
                        r = forget_files(p, name.text, earlier);
        }
        return r;
}
