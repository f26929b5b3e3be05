/* sql_dump.c: see sql_dump.h. */
#include "sql_dump.h"

#include "base/log.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>

#define VALUE_MAX (17 * 1024 * 1024) /* bytes; pmxcfs stores at most 1 MiB in a row */

struct sql_dump_load {
        bool committed, rolled_back, denied;
        bool of_coterie; /* it has created the table `inodes` */
        bool running;    /* the statement has been accepted; further ones are SQLite's own */
};

static bool is_allowed(int action, const char *first, const char *second) {
        switch (action) {
        case SQLITE_CREATE_TABLE:
        case SQLITE_CREATE_INDEX:
        case SQLITE_REINDEX:
        case SQLITE_ANALYZE:
        case SQLITE_INSERT:
        case SQLITE_READ:
        case SQLITE_TRANSACTION:
                return true;
        case SQLITE_UPDATE:
        case SQLITE_DELETE:
                return g_str_has_prefix(first, "sqlite_"); /* SQLite's own bookkeeping */
        case SQLITE_FUNCTION: /* for control characters in names, and for the table's constraints */
                return g_strv_contains(
                        (const char *const[]){"replace", "char", "unistr", "typeof", NULL}, second);
        default:
                return false;
        }
}

static int authorize(void *ctx, int action, const char *first, const char *second,
                     const char *database, const char *trigger) {
        struct sql_dump_load *l = ctx;

        (void)database, (void)trigger;
        if (action == SQLITE_PRAGMA && (g_ascii_strcasecmp(first, "foreign_keys") == 0 ||
                                        g_ascii_strcasecmp(first, "writable_schema") == 0))
                return SQLITE_IGNORE;
        if (action == SQLITE_SELECT && l->running)
                return SQLITE_IGNORE; /* ANALYZE loads statistics, which nobody needs here */
        if (action == SQLITE_CREATE_TABLE && strcmp(first, "inodes") == 0)
                l->of_coterie = true;
        if (action == SQLITE_CREATE_VIEW && l->of_coterie && strcmp(first, "tree") == 0)
                return SQLITE_IGNORE; /* it only keeps pmxcfs out */
        if (action == SQLITE_TRANSACTION) {
                l->committed = strcmp(first, "COMMIT") == 0;
                l->rolled_back |= strcmp(first, "ROLLBACK") == 0;
        } else if (action == SQLITE_INSERT) {
                l->committed = false;
        }
        bool allowed = is_allowed(action, first, second);
        l->denied |= !allowed;
        return allowed ? SQLITE_OK : SQLITE_DENY;
}

/* Dumps by SQLite 3.50 and later need unistr(), which older libraries lack. They use the escapes
 * \\ and \u00XX only. */
static void unistr(sqlite3_context *context, int argc, sqlite3_value **argv) {
        const char *p = (const char *)sqlite3_value_text(argv[0]);
        g_autoptr(GString) out = g_string_new("");

        (void)argc;
        while (p && *p) {
                if (*p != '\\' || p[1] == '\\') {
                        g_string_append_c(out, *p);
                        p += *p == '\\' ? 2 : 1;
                } else if (strncmp(p, "\\u00", 4) == 0 && p[4] >= '0' && p[4] <= '7' &&
                           g_ascii_isxdigit(p[5])) {
                        g_string_append_c(out,
                                          (char)(16 * (p[4] - '0') + g_ascii_xdigit_value(p[5])));
                        p += 6;
                } else {
                        sqlite3_result_error(context, "unknown escape in unistr()", -1);
                        return;
                }
        }
        sqlite3_result_text(context, out->str, (int)out->len, SQLITE_TRANSIENT);
}

static int open_confined(struct sql_dump_load *l, sqlite3 **db) {
        int r = sqlite3_open(":memory:", db);

        if (r != SQLITE_OK)
                return r;
        (void)sqlite3_limit(*db, SQLITE_LIMIT_ATTACHED, 0);
        (void)sqlite3_limit(*db, SQLITE_LIMIT_LENGTH, VALUE_MAX);
        r = sqlite3_db_config(*db, SQLITE_DBCONFIG_DEFENSIVE, 1, NULL);
        if (r == SQLITE_OK) /* 1 GiB, and no temporary files */
                r = sqlite3_exec(*db,
                                 "PRAGMA page_size = 4096; PRAGMA max_page_count = 262144;"
                                 "PRAGMA temp_store = MEMORY; PRAGMA trusted_schema = OFF",
                                 NULL, NULL, NULL);
        if (r == SQLITE_OK)
                r = sqlite3_create_function(*db, "unistr", 1, SQLITE_UTF8, NULL, unistr, NULL,
                                            NULL);
        return r == SQLITE_OK ? sqlite3_set_authorizer(*db, authorize, l) : r;
}

static errint_t fail_at(const char *text, const char *at, const char *cause, const char *detail,
                        char fault[SQL_FAULT_MAX]) {
        char quoted[160] = "";
        size_t line = 1;

        at += strspn(at, " \t\r\n");
        for (const char *p = text; p < at; p++)
                line += *p == '\n';
        if (detail)
                (void)log_quote(detail, strlen(detail), quoted, sizeof(quoted));
        (void)snprintf(fault, SQL_FAULT_MAX, "line %zu: %s%s", line, cause, quoted);
        return -EBADMSG;
}

static errint_t fail_statement(sqlite3 *db, const struct sql_dump_load *l, const char *text,
                               const char *at, char fault[SQL_FAULT_MAX]) {
        if (l->denied)
                return fail_at(text, at,
                               "this statement does not belong in a dump, and was not run", NULL,
                               fault);
        if (sqlite3_extended_errcode(db) == SQLITE_CONSTRAINT_PRIMARYKEY)
                return fail_at(text, at, "duplicate row: an earlier one has the same inode", NULL,
                               fault);
        if (at != text && !sqlite3_complete(at))
                return fail_at(text, at, "the dump is truncated in the middle of a statement", NULL,
                               fault);
        return fail_at(text, at,
                       "neither a pmxcfs database nor a valid dump of one: ", sqlite3_errmsg(db),
                       fault);
}

errint_t sql_dump_load(const char *text, size_t len, sqlite3 **ret, char ret_fault[SQL_FAULT_MAX]) {
        struct sql_dump_load l = {0};
        CLEANUP(sql_closep) sqlite3 *db = NULL;
        const char *at = text;

        if (open_confined(&l, &db) != SQLITE_OK)
                return fail_at(text, at, "SQLite failed: ", sqlite3_errmsg(db), ret_fault);
        if (strlen(text) != len || len == 0)
                return fail_at(text, text + strlen(text),
                               "neither a pmxcfs database nor a dump of one", NULL, ret_fault);
        while (*at) {
                CLEANUP(sql_finalizep) sqlite3_stmt *statement = NULL;
                const char *next = NULL;
                l.denied = l.running = false;
                l.running = sqlite3_prepare_v2(db, at, -1, &statement, &next) == SQLITE_OK;
                if (!l.running || (statement && sqlite3_step(statement) != SQLITE_DONE))
                        return fail_statement(db, &l, text, at, ret_fault);
                if (l.rolled_back)
                        return fail_at(text, at, "the dump was made from a damaged database", NULL,
                                       ret_fault);
                at = next;
        }
        if (!l.committed || !sqlite3_get_autocommit(db))
                return fail_at(text, at, "the dump is truncated: it does not end with COMMIT", NULL,
                               ret_fault);
        (void)sqlite3_set_authorizer(db, NULL, NULL);
        *ret = steal_pointer(&db);
        return 0;
}
