/* history_sql.h (private to history_db.c, the segments and the messages): the statements for the
 * history's tables. A connection prepares each when it is first needed. */
#pragma once

#include "home/home_private.h"

enum statement {
        HAS_TABLES,
        HAS_TIMELINE,
        GET_TIMELINE,
        PUT_TIMELINE,
        HAS_USAGE,
        GET_USAGE,
        PUT_USAGE,
        GET_META,
        PUT_META,
        GET_ENTRY,
        NEXT_ENTRY,
        PREVIOUS_ENTRY,
        PUT_ENTRY,
        DELETE_ENTRY,
        UPDATE_ENTRY,
        HAS_SEGMENTS,
        GET_SEGMENTED,
        NEXT_SEGMENTED,
        PREVIOUS_SEGMENTED,
        PUT_SEGMENTED,
        DELETE_SEGMENTED,
        NEXT_VERSIONS,
        PUT_VERSIONS,
        DELETE_VERSIONS,
        NEXT_CONTENT,
        PREVIOUS_CONTENT,
        PUT_CONTENT,
        DELETE_CONTENT,
        NEXT_PLACES,
        PUT_PLACES,
        DELETE_PLACES,
        HAS_MESSAGES,
        FIND_MESSAGE,
        NEXT_MESSAGES,
        PUT_MESSAGE,
        DELETE_MESSAGE,
        DELETE_OLD_MESSAGES,
        STATEMENTS
};
static_assert(STATEMENTS <= HOME_HISTORY_STATEMENTS, "struct home has a slot for each statement");

/* One execution of a statement. The first error sticks. */
struct sql_query {
        struct home *home;
        sqlite3_stmt *st;
        errint_t error;
        int bound;
};

struct sql_query history_sql_begin(struct home *h, enum statement which);

static inline void query_end(struct sql_query *q) {
        if (!q->st)
                return;
        (void)sqlite3_reset(q->st); /* repeats the error of step */
        (void)sqlite3_clear_bindings(q->st);
}
#define QUERY(name, home, which)                                                                   \
        CLEANUP(query_end) struct sql_query name = history_sql_begin(home, which)

static inline void bind_number(struct sql_query *q, uint64_t v) {
        if (q->error == 0)
                q->error = home_error(q->home, sqlite3_bind_int64(q->st, ++q->bound, (int64_t)v));
}

static inline void bind_bytes(struct sql_query *q, const void *p, size_t n) {
        if (q->error == 0)
                q->error = home_error(
                        q->home, sqlite3_bind_blob64(q->st, ++q->bound, p, n, SQLITE_TRANSIENT));
}

static inline void bind_value(struct sql_query *q, const struct enc *e) {
        q->error = q->error < 0 ? q->error : e->err;
        bind_bytes(q, e->data, e->len);
}

/* -ENOENT: there are no more rows. */
static inline errint_t fetch(struct sql_query *q) {
        if (q->error < 0)
                return q->error;
        int code = sqlite3_step(q->st);
        return code == SQLITE_DONE ? -ENOENT : home_error(q->home, code);
}

static inline errint_t run(struct sql_query *q) {
        return q->error < 0 ? q->error : home_error(q->home, sqlite3_step(q->st));
}

static inline const void *column(struct sql_query *q, int i, size_t *ret_len) {
        const void *p = sqlite3_column_blob(q->st, i);

        *ret_len = p ? (size_t)sqlite3_column_bytes(q->st, i) : 0;
        return p ? p : "";
}
