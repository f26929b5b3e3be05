/* history_db.c: see history_db.h. Versions are appended in the order of time, so that a checkpoint
 * writes few pages however long the history is. A path's row lists the ids of its versions.
 * The meta row is that of the empty path. */
#include "history_db.h"

#include "history_segments.h"
#include "history_sql.h"

errint_t history_db_create(struct home *h) {
        segments_forget(h);
        return home_exec(
                h, "DROP TABLE IF EXISTS history_segments;" /* an older release leaves it */
                   "DROP TABLE IF EXISTS history_messages;" /* likewise */
                   "CREATE TABLE history_paths(path BLOB PRIMARY KEY, data BLOB)"
                   " WITHOUT ROWID;"
                   "CREATE TABLE history_versions(id INTEGER PRIMARY KEY, data BLOB);"
                   "CREATE TABLE history_contents(ino, id, PRIMARY KEY(ino, id)) WITHOUT ROWID;"
                   "CREATE TABLE history_extents(id INTEGER PRIMARY KEY, data BLOB)");
}

errint_t history_db_drop(struct home *h) {
        segments_forget(h);
        return home_exec(h, "DROP TABLE IF EXISTS history_paths;"
                            "DROP TABLE IF EXISTS history_segments;"
                            "DROP TABLE IF EXISTS history_timeline;"
                            "DROP TABLE IF EXISTS history_usage;"
                            "DROP TABLE IF EXISTS history_floors;"
                            "DROP TABLE IF EXISTS history_messages;"
                            "DROP TABLE IF EXISTS history_versions;"
                            "DROP TABLE IF EXISTS history_contents;"
                            "DROP TABLE IF EXISTS history_extents");
}

errint_t history_db_abandon(struct home *h) {
        errint_t r = home_exec(h, "PRAGMA writable_schema = ON;"
                                  "DELETE FROM sqlite_master WHERE name GLOB 'history_*'");
        errint_t reset = home_exec(h, "PRAGMA writable_schema = RESET");

        segments_forget(h);
        for (size_t i = 0; i < STATEMENTS; i++)
                (void)sqlite3_finalize(steal_pointer(&h->history[i])); /* they name the old pages */
        return r < 0 ? r : reset;
}

bool history_db_exists(struct home *h) {
        QUERY(has, h, HAS_TABLES);
        return fetch(&has) != -ENOENT;
}

static void statement_end(sqlite3_stmt **st) {
        (void)sqlite3_finalize(*st); /* repeats the error of step */
}

static errint_t prepare(struct home *h, const char *text, sqlite3_stmt **ret) {
        return h->db ? home_error(h, sqlite3_prepare_v2(h->db, text, -1, ret, NULL)) : -EIO;
}

errint_t history_db_check(struct home *h, const char *table) {
        g_autofree char *text = g_strdup_printf("PRAGMA integrity_check(%s)", table ? table : "1");
        CLEANUP(statement_end) sqlite3_stmt *st = NULL;
        errint_t r = prepare(h, text, &st);

        if (r == 0)
                r = home_error(h, sqlite3_step(st));
        const char *verdict = r == 0 ? (const char *)sqlite3_column_text(st, 0) : NULL;
        return r < 0 ? r : verdict && strcmp(verdict, "ok") == 0 ? 0 : -EBADMSG;
}

errint_t history_db_each(struct home *h, const char *table, bool backwards,
                         void (*fn)(void *ctx, const struct history_raw_row *row), void *ctx) {
        const bool is_index = strcmp(table, "history_contents") == 0;
        const bool has_blob_keys = strcmp(table, "history_paths") == 0 ||
                                   strcmp(table, "history_segments") == 0 ||
                                   strcmp(table, "history_messages") == 0;
        const int key_type = has_blob_keys ? SQLITE_BLOB : SQLITE_INTEGER;
        g_autofree char *text =
                g_strdup_printf("SELECT * FROM %s ORDER BY 1 %s", table, backwards ? "DESC" : "");
        CLEANUP(statement_end) sqlite3_stmt *st = NULL;
        struct sql_query q = {.home = h, .error = prepare(h, text, &st)};
        errint_t r = 0;

        q.st = st;
        while ((r = fetch(&q)) == 0) {
                struct history_raw_row row = {
                        .well_typed = sqlite3_column_type(st, 0) == key_type &&
                                      (!is_index || sqlite3_column_type(st, 1) == SQLITE_INTEGER)};
                row.number = (uint64_t)sqlite3_column_int64(st, 0);
                row.second_number = is_index ? (uint64_t)sqlite3_column_int64(st, 1) : 0;
                row.key = column(&q, 0, &row.key_len);
                row.value = column(&q, 1, &row.len);
                fn(ctx, &row);
        }
        return r == -ENOENT ? 0 : r;
}

/* Each of the tables has two columns. */
static errint_t copy_rows(struct home *from, struct home *to, const char *table) {
        g_autofree char *select = g_strdup_printf("SELECT * FROM %s", table);
        g_autofree char *insert = g_strdup_printf("INSERT INTO %s VALUES(?1, ?2)", table);
        CLEANUP(statement_end) sqlite3_stmt *rows = NULL, *put = NULL;
        errint_t r = prepare(from, select, &rows) ?: prepare(to, insert, &put);

        while (r == 0 && (r = fetch(&(struct sql_query){.home = from, .st = rows})) == 0) {
                for (int i = 0; r == 0 && i < 2; i++)
                        r = home_error(
                                to, sqlite3_bind_value(put, i + 1, sqlite3_column_value(rows, i)));
                r = r ?: home_error(to, sqlite3_step(put));
                (void)sqlite3_reset(put); /* repeats the error of step */
        }
        return r == -ENOENT ? 0 : r;
}

errint_t history_db_copy(struct home *from, struct home *to) {
        CLEANUP(statement_end) sqlite3_stmt *tables = NULL;
        errint_t r = prepare(from,
                             "SELECT name, sql FROM sqlite_master"
                             " WHERE type = 'table' AND name GLOB 'history_*'",
                             &tables);

        segments_forget(to);
        while (r == 0 && (r = fetch(&(struct sql_query){.home = from, .st = tables})) == 0) {
                const char *name = (const char *)sqlite3_column_text(tables, 0);
                const char *create = (const char *)sqlite3_column_text(tables, 1);
                if (!name || !create)
                        return -ENOMEM;
                r = home_exec(to, create) ?: copy_rows(from, to, name);
        }
        return r == -ENOENT ? 0 : r;
}

errint_t history_db_erase(struct home *h) {
        return home_exec(h, "PRAGMA secure_delete = ON");
}

errint_t history_db_get_meta(struct home *h, struct history_meta *ret) {
        QUERY(has, h, HAS_TABLES);
        errint_t r = fetch(&has);
        size_t n = 0;

        if (r < 0)
                return r;
        QUERY(q, h, GET_META);
        r = fetch(&q);
        if (r < 0)
                return r == -ENOENT ? -EBADMSG : r;
        const void *p = column(&q, 0, &n);
        return history_meta_decode(p, n, ret);
}

errint_t history_db_put_meta(struct home *h, const struct history_meta *m) {
        CLEANUP(enc_done) struct enc e;
        QUERY(q, h, PUT_META);

        enc_init(&e, HISTORY_VALUE_MAX);
        history_meta_encode(m, &e);
        bind_value(&q, &e);
        return run(&q);
}

/* --- the usage */

bool history_db_has_usage(struct home *h) {
        QUERY(has, h, HAS_USAGE);
        return fetch(&has) != -ENOENT;
}

errint_t history_db_get_usage(struct home *h, const struct history_meta *m,
                              struct history_usage *usage) {
        uint32_t meta_crc = 0;
        size_t n = 0;

        history_usage_reset(usage, false);
        if (!history_db_has_usage(h))
                return 0;
        QUERY(q, h, GET_USAGE);
        errint_t r = fetch(&q);
        if (r < 0)
                return r == -ENOENT ? 0 : r;
        if (sqlite3_column_int64(q.st, 0) != 0)
                return -EBADMSG; /* it would hide the row that is written next */
        const void *p = column(&q, 1, &n);
        if (history_usage_decode(p, n, usage, &meta_crc) == 0 && meta_crc != history_meta_crc(m))
                history_usage_reset(usage, false);
        return 0;
}

errint_t history_db_put_usage(struct home *h, const struct history_meta *m,
                              const struct history_usage *usage) {
        CLEANUP(enc_done) struct enc e = {0};
        errint_t r = 0;

        if (!history_db_has_usage(h))
                r = home_exec(h, "CREATE TABLE history_usage(id INTEGER PRIMARY KEY, data BLOB)");
        if (r < 0)
                return r;
        QUERY(q, h, PUT_USAGE);
        enc_init(&e, HISTORY_VALUE_MAX);
        history_usage_encode(usage, history_meta_crc(m), &e);
        bind_value(&q, &e);
        return run(&q);
}

/* --- the timeline */

bool history_db_has_timeline(struct home *h) {
        QUERY(has, h, HAS_TIMELINE);
        return fetch(&has) != -ENOENT;
}

errint_t history_db_get_timeline(struct home *h, struct position *ret_end, struct timeline **ret) {
        size_t n = 0;

        if (!history_db_has_timeline(h))
                return -ENOENT;
        QUERY(q, h, GET_TIMELINE);
        errint_t r = fetch(&q);
        if (r < 0)
                return r;
        const void *p = column(&q, 0, &n);
        cleanup_free uint8_t *value = memcpy(xmalloc(n + 1), p, n);
        (void)history_value_correct(value, 0, value, n); /* a scan reports it */
        return history_timeline_decode(value, n, ret_end, ret);
}

errint_t history_db_put_timeline(struct home *h, struct position end, const struct timeline *t) {
        CLEANUP(enc_done) struct enc e = {0};
        errint_t r = history_db_has_timeline(h)
                             ? 0
                             : home_exec(h, "CREATE TABLE history_timeline"
                                            "(id INTEGER PRIMARY KEY, data BLOB)");

        if (r < 0)
                return r;
        QUERY(q, h, PUT_TIMELINE);
        enc_init(&e, HISTORY_VALUE_MAX);
        history_timeline_encode(end, t, &e);
        bind_value(&q, &e);
        return run(&q);
}

/* --- the starts of grants. Few trees have any, so these statements are not kept. */

errint_t history_db_get_grant_starts(struct home *h, struct position end,
                                     struct grant_starts **ret) {
        CLEANUP(statement_end) sqlite3_stmt *st = NULL;
        struct sql_query q = {.home = h};
        size_t n = 0;

        if (sqlite3_table_column_metadata(h->db, NULL, "history_floors", NULL, NULL, NULL, NULL,
                                          NULL, NULL) != SQLITE_OK)
                return -ENOENT;
        q.error = prepare(h, "SELECT data FROM history_floors", &st);
        q.st = st;
        errint_t r = fetch(&q);
        if (r < 0)
                return r;
        const void *p = column(&q, 0, &n);
        return grant_starts_decode(p, n, end, ret);
}

errint_t history_db_put_grant_starts(struct home *h, struct position end,
                                     const struct grant_starts *starts) {
        CLEANUP(enc_done) struct enc e = {0};
        CLEANUP(statement_end) sqlite3_stmt *st = NULL;
        struct sql_query q = {.home = h};

        q.error = home_exec(h, "CREATE TABLE IF NOT EXISTS history_floors"
                               "(id INTEGER PRIMARY KEY, data BLOB)");
        if (q.error == 0)
                q.error = prepare(h, "INSERT OR REPLACE INTO history_floors VALUES(0, ?1)", &st);
        q.st = st;
        enc_init(&e, HISTORY_VALUE_MAX);
        grant_starts_encode(starts, end, &e);
        bind_value(&q, &e);
        return run(&q);
}

/* --- paths */

static errint_t fetch_path(struct sql_query *q, char ret_path[LIMIT_PATH + 1]) {
        size_t n = 0;
        errint_t r = fetch(q);

        if (r < 0)
                return r;
        if (sqlite3_column_type(q->st, 0) != SQLITE_BLOB)
                return -EBADMSG;
        const char *p = column(q, 0, &n);
        if (n > LIMIT_PATH || p[0] != '/' || memchr(p, '\0', n))
                return -EBADMSG;
        memcpy(ret_path, p, n);
        ret_path[n] = '\0';
        return 0;
}

static errint_t decode_entry(struct sql_query *q, const char *path, struct history_entry *ret) {
        size_t n = 0;
        const void *p = column(q, 1, &n);

        return history_entry_decode(path, p, n, ret);
}

static errint_t fetch_entry(struct home *h, enum statement which, const char *key,
                            char ret_path[LIMIT_PATH + 1], struct history_entry *ret) {
        QUERY(q, h, which);

        bind_bytes(&q, key, strlen(key));
        const errint_t r = fetch_path(&q, ret_path);
        return r < 0 ? r : decode_entry(&q, ret_path, ret);
}

errint_t history_db_get_entry(struct home *h, const char *path, struct history_entry *ret) {
        char found[LIMIT_PATH + 1];
        const errint_t r = fetch_entry(h, GET_ENTRY, path, found, ret);

        return r == -ENOENT ? segments_get(h, path, ret) : r;
}

errint_t history_db_next_unsegmented(struct home *h, const char *after,
                                     char ret_path[LIMIT_PATH + 1], struct history_entry *ret) {
        return fetch_entry(h, NEXT_ENTRY, after, ret_path, ret);
}

static bool takes_first(void *, const char *, const struct history_entry *) {
        return false;
}

errint_t history_db_next_entry(struct home *h, const char *after, char ret_path[LIMIT_PATH + 1],
                               struct history_entry *ret) {
        if (ret_path != after)
                (void)g_strlcpy(ret_path, after, LIMIT_PATH + 1); /* no path is longer */
        return history_db_each_entry(h, ret_path, ret, takes_first, nullptr);
}

errint_t history_db_each_entry(struct home *h, char cursor[LIMIT_PATH + 1],
                               struct history_entry *scratch, history_entry_fn fn, void *ctx) {
        char next[LIMIT_PATH + 1]; /* in history_paths */
        QUERY(q, h, NEXT_ENTRY);

        bind_bytes(&q, cursor, strlen(cursor));
        for (;;) {
                errint_t r = fetch_path(&q, next);
                if (r < 0 && r != -ENOENT)
                        return r;
                const char *limit = r == 0 ? next : nullptr;
                while ((r = segments_next(h, cursor, limit, scratch)) == 0)
                        if (!fn(ctx, cursor, scratch))
                                return 0;
                if (r != -ENOENT || !limit)
                        return r;
                memcpy(cursor, next, strlen(next) + 1);
                r = decode_entry(&q, cursor, scratch);
                if (r < 0 || !fn(ctx, cursor, scratch))
                        return r;
        }
}

errint_t history_db_check_absent(struct home *h, const char *path, struct history_entry *scratch) {
        char found[LIMIT_PATH + 1];
        errint_t r = fetch_entry(h, PREVIOUS_ENTRY, path, found, scratch);

        if (r == 0 || r == -ENOENT)
                r = fetch_entry(h, NEXT_ENTRY, path, found, scratch);
        return r == -ENOENT ? 0 : r;
}

static errint_t write_entry(struct home *h, enum statement which, const char *path,
                            const struct history_entry *x) {
        CLEANUP(enc_done) struct enc e;
        QUERY(q, h, which);

        enc_init(&e, HISTORY_VALUE_MAX);
        history_entry_encode(path, x, &e);
        bind_bytes(&q, path, strlen(path));
        bind_value(&q, &e);
        return run(&q);
}

errint_t history_db_put_entry(struct home *h, const char *path, const struct history_entry *x,
                              bool into_segment) {
        bool has_segments = false;
        errint_t r = segments_exist(h, &has_segments);

        if (r < 0)
                return r;
        if (!has_segments && !into_segment)
                return write_entry(h, PUT_ENTRY, path, x);
        r = write_entry(h, UPDATE_ENTRY, path, x);
        if (r < 0 || sqlite3_changes(h->db) > 0)
                return r;
        r = segments_update(h, path, x);
        if (r == -ENOENT && into_segment)
                r = segments_add(h, path, x);
        return r == -ENOENT || r == -EOVERFLOW ? write_entry(h, PUT_ENTRY, path, x) : r;
}

errint_t history_db_delete_entry(struct home *h, const char *path) {
        QUERY(q, h, DELETE_ENTRY);

        bind_bytes(&q, path, strlen(path));
        errint_t r = run(&q);
        if (r == 0 && sqlite3_changes(h->db) == 0)
                r = segments_delete(h, path);
        return r == -ENOENT ? 0 : r;
}

/* --- blocks */

errint_t history_db_next_block(struct home *h, enum history_table table, uint64_t id,
                               struct history_block *ret) {
        QUERY(q, h, table == HISTORY_PLACES ? NEXT_PLACES : NEXT_VERSIONS);
        size_t n = 0;

        bind_number(&q, id);
        errint_t r = fetch(&q);
        if (r < 0)
                return r;
        const void *p = column(&q, 1, &n);
        return history_block_decode((uint64_t)sqlite3_column_int64(q.st, 0), p, n, ret);
}

errint_t history_db_put_block(struct home *h, enum history_table table,
                              const struct history_block *block) {
        CLEANUP(enc_done) struct enc e;
        QUERY(q, h, table == HISTORY_PLACES ? PUT_PLACES : PUT_VERSIONS);

        enc_init(&e, HISTORY_VALUE_MAX);
        history_block_encode(block, &e);
        bind_number(&q, history_block_key(block));
        bind_value(&q, &e);
        return run(&q);
}

errint_t history_db_delete_block(struct home *h, enum history_table table, uint64_t key) {
        QUERY(q, h, table == HISTORY_PLACES ? DELETE_PLACES : DELETE_VERSIONS);

        bind_number(&q, key);
        return run(&q);
}

static errint_t append_extents(const struct history_block *b, GArray *extents) {
        for (const struct history_item *x = b->items; x < b->items + b->n; x++) {
                struct history_place place = {0};
                errint_t r =
                        history_place_decode(b->records.data + x->record_at, x->record_len, &place);
                if (r < 0)
                        return r;
                g_array_append_vals(extents, place.extents, (guint)place.n_extents);
                free(place.extents);
        }
        return 0;
}

struct extent_collection {
        GArray *extents;
        errint_t error;
};

static void gather_extents(void *ctx, const struct history_raw_row *row) {
        CLEANUP(history_block_done) struct history_block b = {0};
        struct extent_collection *g = ctx;

        if (g->error == 0)
                g->error = history_block_decode(row->number, row->value, row->len, &b);
        if (g->error == 0)
                g->error = append_extents(&b, g->extents);
}

/* With the check, no damaged page can hide a block now that a scan finds later. */
errint_t history_db_extents(struct home *h, GArray *extents) {
        struct extent_collection g = {extents, history_db_check(h, "history_extents")};
        errint_t r = history_db_each(h, "history_extents", false, gather_extents, &g);

        return r < 0 ? r : g.error;
}

/* --- contents */

static errint_t fetch_content(struct home *h, enum statement which, uint64_t ino, uint64_t id,
                              uint64_t *ret_id) {
        QUERY(q, h, which);

        bind_number(&q, ino);
        bind_number(&q, id);
        errint_t r = fetch(&q);
        if (r == 0)
                *ret_id = (uint64_t)sqlite3_column_int64(q.st, 0);
        return r;
}

errint_t history_db_next_content(struct home *h, uint64_t ino, uint64_t id, uint64_t *ret_id) {
        return fetch_content(h, NEXT_CONTENT, ino, id, ret_id);
}

errint_t history_db_previous_content(struct home *h, uint64_t ino, uint64_t id, uint64_t *ret_id) {
        return fetch_content(h, PREVIOUS_CONTENT, ino, id, ret_id);
}

static errint_t run_on_content(struct home *h, enum statement which, uint64_t ino, uint64_t id) {
        QUERY(q, h, which);

        bind_number(&q, ino);
        bind_number(&q, id);
        return run(&q);
}

errint_t history_db_put_content(struct home *h, uint64_t ino, uint64_t id) {
        return run_on_content(h, PUT_CONTENT, ino, id);
}

errint_t history_db_delete_content(struct home *h, uint64_t ino, uint64_t id) {
        return run_on_content(h, DELETE_CONTENT, ino, id);
}
