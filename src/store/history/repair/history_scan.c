/* history_scan.c: see history_scan.h. */
#include "history_scan.h"
#include "history/history_messages.h"
#include "history/history_segments.h"
#include "history_probe.h"

#include "base/compare.h"
#include "base/log.h"
#include "core/feed.h"

#include <stdarg.h>
#include <stdio.h>

#define QUOTED_PATH 300u

struct history_scanner {
        struct history_scan *scan;
        const struct history_scan_ops *ops;
        struct history_entry entry; /* scratch */
        GArray *index;              /* struct index_row */
        uint64_t lost_paths;        /* rows */
        bool has_holes;             /* more than whole rows of paths may be missing */
        errint_t error;
};

struct index_row {
        uint64_t id, ino;
};

__attribute__((format(printf, 2, 3))) static void fault(const struct history_scan_ops *ops,
                                                        const char *format, ...) {
        char line[512] = "history: ";
        const size_t at = strlen(line);
        va_list args;

        va_start(args, format);
        (void)vsnprintf(line + at, sizeof(line) - at, format, args); /* cut if need be */
        va_end(args);
        if (ops && ops->fault)
                ops->fault(ops->ctx, line);
}
#define FAULT(s, ...) ((s)->scan->faults++, fault((s)->ops, __VA_ARGS__))

static const char *quote(const char *path, char buf[QUOTED_PATH]) {
        return path ? log_quote(path, strlen(path), buf, QUOTED_PATH) : "an unknown path";
}

/* Every struct that is sorted here begins with its id. */
static int by_id(const void *a, const void *b) {
        const uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
        return x < y ? -1 : x > y;
}

static int by_key(const void *a, const void *b) {
        return by_id(*(void *const *)a, *(void *const *)b);
}

static struct scanned_version *find_among(const GArray *versions, guint n, uint64_t id) {
        return n > 0 ? bsearch(&id, versions->data, n, sizeof(struct scanned_version), by_id)
                     : NULL;
}

struct scanned_version *history_scan_find(const struct history_scan *s, uint64_t id) {
        return find_among(s->versions, s->versions->len, id);
}

/* --- paths */

static void path_free(void *path) {
        free(((struct scanned_path *)path)->refs);
        free(path);
}

static void drop_repeated_refs(struct scanned_path *p) {
        guint kept = 0;

        for (guint i = 0; i < p->n_refs; i++)
                if (kept == 0 || p->refs[i].id != p->refs[kept - 1].id)
                        p->refs[kept++] = p->refs[i];
        p->n_refs = kept;
}

/* A checkpoint that missed a row because of its damaged key has made a second one. A damaged
 * pointer to a page can show a row twice. */
static void add_path(struct history_scan *scan, const char *path, const struct history_entry *x) {
        struct scanned_path *p = g_hash_table_lookup(scan->paths, path);

        if (!p) {
                p = NEW(struct scanned_path);
                g_hash_table_insert(scan->paths, g_strdup(path), p);
        }
        if (p->n_refs == 0 || (x->n > 0 && x->refs[0].id > p->refs[0].id))
                p->deleted = x->deleted;
        if (position_cmp(x->floor.pos, p->floor.pos) > 0)
                p->floor = x->floor;
        if (x->n == 0)
                return;
        p->refs = xrealloc(p->refs, (p->n_refs + x->n) * sizeof(*p->refs));
        memcpy(p->refs + p->n_refs, x->refs, x->n * sizeof(*p->refs));
        p->n_refs += x->n;
        qsort(p->refs, p->n_refs, sizeof(*p->refs), by_id);
        drop_repeated_refs(p);
}

void history_scan_each_path(const struct history_scan *s, GTraverseFunc visit, void *ctx) {
        guint n = 0;
        g_autofree gpointer *paths = g_hash_table_get_keys_as_array(s->paths, &n);

        qsort(paths, n, sizeof(*paths), compare_string_elements);
        for (guint i = 0; i < n; i++)
                if (visit(paths[i], g_hash_table_lookup(s->paths, paths[i]), ctx))
                        break;
}

static void see_path(struct history_scanner *s, const struct history_raw_row *row) {
        cleanup_free char *path = memcpy(xcalloc(row->key_len + 1, 1), row->key, row->key_len);
        cleanup_free uint8_t *value = memcpy(xmalloc(row->len + 1), row->value, row->len);
        const bool corrected = history_value_correct(path, row->key_len, value, row->len);
        char quoted[QUOTED_PATH];
        errint_t r = -EBADMSG;

        if (row->key_len == 0) {
                r = history_meta_decode(value, row->len, &s->scan->meta);
                s->scan->has_meta = r == 0;
                s->error = r == -ENOTSUP ? r : s->error;
        } else if (path[0] == '/' && strlen(path) == row->key_len && row->key_len <= LIMIT_PATH) {
                r = history_entry_decode(path, value, row->len, &s->entry);
                if (r == 0)
                        add_path(s->scan, path, &s->entry);
        }
        if (r == 0 && (corrected || !row->well_typed)) {
                FAULT(s, "the row of %s is damaged, but can be corrected",
                      quote(path[0] ? path : "/", quoted));
        } else if (r < 0 && row->key_len > 0) {
                s->lost_paths++;
                FAULT(s, "%s: the list of its versions is damaged", quote(path, quoted));
        }
}

static void see_segmented(struct history_scanner *s, const struct history_raw_row *row) {
        cleanup_free char *key = memcpy(xcalloc(row->key_len + 1, 1), row->key, row->key_len);
        cleanup_free uint8_t *value = memcpy(xmalloc(row->len + 1), row->value, row->len);
        const bool corrected = history_value_correct(key, row->key_len, value, row->len);
        const char *path = segments_path_of(key, row->key_len);
        char quoted[QUOTED_PATH];

        if (!path || history_entry_decode(key, value, row->len, &s->entry) < 0) {
                s->lost_paths++;
                FAULT(s, "%s: the list of its versions is damaged", quote(path, quoted));
                return;
        }
        add_path(s->scan, path, &s->entry);
        if (corrected || !row->well_typed)
                FAULT(s, "the row of %s is damaged, but can be corrected", quote(path, quoted));
}

/* --- blocks */

/* NULL: nothing of it can be saved. */
static struct scanned_block *take_block(struct history_scanner *s,
                                        const struct history_raw_row *row,
                                        struct history_block *ret) {
        cleanup_free struct scanned_block *b = xmalloc(sizeof(*b) + row->len);
        uint8_t key[8];
        struct dec d;

        le_put(key, row->number, sizeof(key));
        b->len = row->len;
        memcpy(b->value, row->value, row->len);
        const bool corrected = history_value_correct(key, sizeof(key), b->value, row->len);
        dec_init(&d, key, sizeof(key));
        b->key = dec_u64(&d);
        if (history_block_decode(b->key, b->value, b->len, ret) == 0) {
                if (corrected)
                        FAULT(s, "block %ju is damaged, but can be corrected", (uintmax_t)b->key);
                return steal_pointer(&b);
        }
        FAULT(s, "block %ju is damaged", (uintmax_t)b->key);
        return history_block_salvage(b->key, b->value, b->len, ret) == 0 ? steal_pointer(&b) : NULL;
}

static void see_versions(struct history_scanner *s, const struct history_raw_row *row) {
        CLEANUP(history_block_done) struct history_block b = {0};
        struct scanned_block *kept = take_block(s, row, &b);

        if (!kept) {
                s->has_holes = true;
                return;
        }
        g_ptr_array_add(s->scan->blocks, kept);
        for (const struct history_item *x = b.items; x < b.items + b.n; x++) {
                struct history_version v;
                struct history_place place;
                if (history_item_decode(&b, x, &v, &place) < 0)
                        continue; /* its path finds it missing */
                const struct scanned_version found = {.id = x->id,
                                                      .ino = v.was.ino,
                                                      .at = v.at,
                                                      .indexed = history_place_is_indexed(&place),
                                                      .in_extents = place.kind != CONTENT_NONE &&
                                                                    x->inlined_len == 0,
                                                      .content_lost = x->damaged};
                g_array_append_val(s->scan->versions, found);
        }
}

static void place_free(void *place) {
        free(((struct scanned_place *)place)->place.extents);
        free(place);
}

static void see_places(struct history_scanner *s, const struct history_raw_row *row) {
        CLEANUP(history_block_done) struct history_block b = {0};

        free(take_block(s, row, &b));
        for (size_t i = 0; i < b.n; i++) {
                const struct history_item *x = &b.items[i];
                struct scanned_place *p = NEW(struct scanned_place);
                p->id = x->id;
                if (history_place_decode(b.records.data + x->record_at, x->record_len, &p->place) <
                    0)
                        free(p); /* its version finds it missing */
                else
                        g_hash_table_replace(s->scan->places, &p->id, p);
        }
}

static void see_index(struct history_scanner *s, const struct history_raw_row *row) {
        const struct index_row found = {.id = row->second_number, .ino = row->number};

        if (row->well_typed)
                g_array_append_val(s->index, found);
}

static void see_timeline(struct history_scanner *s, const struct history_raw_row *row) {
        CLEANUP(timeline_freep) struct timeline *t = NULL;
        struct position end;

        if (row->number != 0 || history_timeline_decode(row->value, row->len, &end, &t) == -EBADMSG)
                FAULT(s, "the record of this node's clock is damaged, but can be rebuilt");
}

static void see_usage(struct history_scanner *s, const struct history_raw_row *row) {
        if (!history_usage_is_sound(row->number, row->value, row->len))
                FAULT(s, "the record of its usage is damaged, but can be rebuilt");
}

static void see_message(struct history_scanner *s, const struct history_raw_row *row) {
        const enum message_row state = message_row_decode(row, s->scan->messages);

        if (state == MESSAGE_DAMAGED)
                FAULT(s, "the message of a change is damaged");
        else if (state == MESSAGE_CORRECTED || !row->well_typed)
                FAULT(s, "the message of a change is damaged, but can be corrected");
}

/* --- tables */

struct pass {
        struct history_scanner *scanner;
        void (*see)(struct history_scanner *s, const struct history_raw_row *row);
        GArray *seen; /* a hash of each row */
        guint sorted; /* of them, from the first pass */
};

static void see_once(void *ctx, const struct history_raw_row *row) {
        struct pass *p = ctx;
        const uint64_t hash =
                (uint64_t)crc32c(0, row->key, row->key_len) << 32 | crc32c(0, row->value, row->len);

        if (p->sorted > 0 && bsearch(&hash, p->seen->data, p->sorted, sizeof(hash), by_id))
                return;
        g_array_append_val(p->seen, hash);
        p->see(p->scanner, row);
}

static void read_table(struct history_scanner *s, struct home *home, const char *table,
                       void (*see)(struct history_scanner *s, const struct history_raw_row *row)) {
        g_autoptr(GArray) seen = g_array_new(FALSE, FALSE, sizeof(uint64_t));
        struct pass p = {s, see, seen, 0};
        errint_t r = history_db_each(home, table, false, see_once, &p);

        if (r == -EBADMSG || r == -EIO) {
                FAULT(s, "table %s cannot be read to its end", table);
                s->has_holes = true;
                g_array_sort(seen, by_id);
                p.sorted = seen->len;
                r = history_db_each(home, table, true, see_once, &p);
        } else if (r == 0 && history_db_check(home, table) < 0) {
                FAULT(s, "the pages of table %s are damaged", table);
        }
        if (r < 0 && r != -EBADMSG && r != -EIO)
                s->error = r;
}

/* --- whether the tables agree */

struct linking {
        struct history_scanner *scanner;
        guint sound; /* the versions that have a record */
        uint64_t refs;
};

static gboolean link_path(gpointer path, gpointer value, gpointer ctx) {
        struct linking *l = ctx;
        GArray *versions = l->scanner->scan->versions;
        const struct scanned_path *p = value;

        for (guint i = 0; i < p->n_refs; i++) {
                const uint64_t id = p->refs[i].id;
                struct scanned_version *v = find_among(versions, l->sound, id);
                const struct scanned_version lost = {.id = id, .path = path, .lost = true};
                if (v)
                        v->path = path;
                else
                        g_array_append_val(versions, lost);
        }
        l->refs += p->n_refs;
        return FALSE;
}

/* A version without a path may have been that of any path that has no row. */
static void link_paths(struct history_scanner *s) {
        struct history_scan *scan = s->scan;
        struct linking l = {s, scan->versions->len, 0};
        struct history_mark next = scan->meta.span.end, newest = {0};
        uint64_t nameless = 0;

        history_scan_each_path(scan, link_path, &l);
        g_array_sort(scan->versions, by_id);
        for (guint i = scan->versions->len; i-- > 0;) {
                struct scanned_version *v = &g_array_index(scan->versions, typeof(*v), i);
                next = v->at = v->lost ? next : v->at;
                if (!v->path && nameless++ == 0)
                        newest = v->at;
        }
        if (s->lost_paths == 0 && nameless == 0 && l.refs >= scan->meta.count)
                return;
        const bool exact = nameless > 0 && s->lost_paths <= 1 && !s->has_holes;
        newest = exact ? newest : scan->meta.span.end;
        if (position_cmp(newest.pos, scan->meta.lost.pos) > 0)
                scan->meta.lost = newest;
        FAULT(s, "versions whose path is lost: %ju",
              (uintmax_t)MAX_OF(nameless, scan->meta.count - MIN_OF(l.refs, scan->meta.count)));
}

static void check_index(struct history_scanner *s) {
        uint64_t wanted = 0, found = 0;

        for (guint i = 0; i < s->index->len; i++) {
                const struct index_row *row = &g_array_index(s->index, struct index_row, i);
                struct scanned_version *v = history_scan_find(s->scan, row->id);
                if (v && v->lost) {
                        v->indexed = true;
                        v->ino = row->ino;
                }
                found += v && v->indexed && v->ino == row->ino;
        }
        for (guint i = 0; i < s->scan->versions->len; i++)
                wanted += g_array_index(s->scan->versions, struct scanned_version, i).indexed;
        if (found != wanted || found != s->index->len)
                FAULT(s, "the index of the contents is damaged, but can be rebuilt");
}

static void check_versions(struct history_scanner *s) {
        char quoted[QUOTED_PATH], position[POSITION_TEXT];

        for (guint i = 0; i < s->scan->versions->len; i++) {
                struct scanned_version *v = &g_array_index(s->scan->versions, typeof(*v), i);
                if (v->in_extents && !g_hash_table_contains(s->scan->places, &v->id))
                        v->content_lost = true;
                if (!v->lost && !v->content_lost)
                        continue;
                position_text(v->at.pos, position);
                FAULT(s, "%s: %s %s is damaged", quote(v->path, quoted),
                      v->lost ? "a version up to" : "its content before", position);
        }
}

errint_t history_scan(struct home *home, const struct history_scan_ops *ops,
                      struct history_scan **ret) {
        if (!history_db_exists(home))
                return -ENOENT;
        CLEANUP(history_scan_freep) struct history_scan *scan = NEW(struct history_scan);
        cleanup_free struct history_scanner *s = NEW(struct history_scanner);
        g_autoptr(GArray) index = g_array_new(FALSE, FALSE, sizeof(struct index_row));

        scan->paths = g_hash_table_new_full(g_str_hash, g_str_equal, g_free, path_free);
        scan->blocks = g_ptr_array_new_with_free_func(free);
        scan->versions = g_array_new(FALSE, FALSE, sizeof(struct scanned_version));
        scan->places = g_hash_table_new_full(g_int64_hash, g_int64_equal, NULL, place_free);
        scan->messages = history_messages_new();
        s->scan = scan;
        s->ops = ops;
        s->index = index;
        read_table(s, home, "history_paths", see_path);
        if (s->error == 0 && scan->has_meta) {
                if (segments_have_table(home))
                        read_table(s, home, "history_segments", see_segmented);
                read_table(s, home, "history_versions", see_versions);
                read_table(s, home, "history_extents", see_places);
                read_table(s, home, "history_contents", see_index);
                if (history_db_has_timeline(home))
                        read_table(s, home, "history_timeline", see_timeline);
                if (history_db_has_usage(home))
                        read_table(s, home, "history_usage", see_usage);
                if (messages_have_table(home))
                        read_table(s, home, MESSAGES_TABLE, see_message);
        }
        if (s->error < 0)
                return s->error;
        if (scan->has_meta) {
                g_ptr_array_sort(scan->blocks, by_key);
                g_array_sort(scan->versions, by_id);
                link_paths(s);
                check_index(s);
                check_versions(s);
        } else {
                FAULT(s, "the row that says what it covers is damaged; all versions are lost");
        }
        *ret = steal_pointer(&scan);
        return 0;
}

void history_scan_free(struct history_scan *s) {
        if (!s)
                return;
        g_hash_table_destroy(s->paths);
        g_ptr_array_unref(s->blocks);
        g_array_unref(s->versions);
        g_hash_table_destroy(s->places);
        g_tree_unref(s->messages);
        free(s);
}

/* --- with the contents */

errint_t history_verify_place(struct content *content, const struct history_place *place) {
        cleanup_free uint8_t *bytes = try_malloc(place->stored_len);

        if (!bytes)
                return -ENOMEM;
        return content && content_read(content, place->extents, place->n_extents, bytes,
                                       place->stored_len, place->crc) == 0
                       ? 0
                       : -EBADMSG;
}

static errint_t name_faults(struct home *home, struct content *content,
                            const struct history_scan_ops *ops, struct history_faults *ret) {
        CLEANUP(history_scan_freep) struct history_scan *scan = NULL;
        char quoted[QUOTED_PATH], position[POSITION_TEXT];

        errint_t r = history_scan(home, ops, &scan);
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        ret->rows = scan->faults;
        for (guint i = 0; i < scan->versions->len; i++) {
                const struct scanned_version *v = &g_array_index(scan->versions, typeof(*v), i);
                const struct scanned_place *p = g_hash_table_lookup(scan->places, &v->id);
                if (!p || v->lost)
                        continue;
                r = history_verify_place(content, &p->place);
                if (r == 0)
                        continue;
                if (r != -EBADMSG)
                        return r;
                position_text(v->at.pos, position);
                fault(ops,
                      "%s: its content before %s is damaged in the content file; "
                      "`coterie history forget` removes the versions of a path",
                      quote(v->path, quoted), position);
                ret->contents++;
        }
        return 0;
}

struct content_check {
        struct content *content;
        uint64_t damaged;
        errint_t error;
};

static bool check_content(void *check, const struct history_place *place) {
        struct content_check *c = check;
        errint_t r = history_verify_place(c->content, place);

        if (r == -EBADMSG)
                c->damaged++;
        else
                c->error = r;
        return c->error == 0;
}

errint_t history_verify(struct home *home, struct content *content, struct position pos,
                        const struct history_scan_ops *ops, struct history_faults *ret) {
        struct content_check c = {.content = content};
        struct history_meta meta;
        errint_t r = history_db_get_meta(home, &meta);

        *ret = (struct history_faults){0};
        if (r == -ENOENT || (r == 0 && !history_ends_at(meta.span.end.pos, pos)))
                return 0;
        if (r == -ENOTSUP)
                return r;
        const bool sound = history_probe(home, check_content, &c);
        if (c.error < 0 || (sound && c.damaged == 0))
                return c.error;
        if (ops->fault)
                return name_faults(home, content, ops, ret);
        *ret = (struct history_faults){.rows = !sound, .contents = c.damaged};
        return 0;
}
