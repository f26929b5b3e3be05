/* rows.c: see rows.h. */
#include "rows.h"

#include "base/log.h"

#include <inttypes.h>
#include <string.h>

#define VIRTUAL_DIRECTORY ".coterie"

enum {
        COLUMN_INODE,
        COLUMN_PARENT,
        COLUMN_WRITER,
        COLUMN_MTIME,
        COLUMN_TYPE,
        COLUMN_NAME,
        COLUMN_DATA
};

static void row_free(void *p) {
        struct pmxcfs_row *r = p;

        g_bytes_unref(r->name);
        g_bytes_unref(r->data);
        free(r);
}

struct op_name row_name(const struct pmxcfs_row *r) {
        struct op_name name = {0};
        const char *text = g_bytes_get_data(r->name, &name.len);

        name.text = text ? text : "";
        return name;
}

static bool name_is(const struct pmxcfs_row *r, const char *text) {
        struct op_name name = row_name(r);

        return name.len == strlen(text) && memcmp(name.text, text, name.len) == 0;
}

/* A row that is not connected to the root has only its name to show. */
void row_problem(struct problems *problems, const struct pmxcfs_row *r, const char *problem) {
        g_autoptr(GString) path = g_string_new("");

        if (!r->reached)
                g_string_append_len(path, row_name(r).text, (gssize)row_name(r).len);
        for (const struct pmxcfs_row *at = r; at && r->reached && path->len < LIMIT_PATH;
             at = at->up) {
                g_string_prepend_len(path, row_name(at).text, (gssize)row_name(at).len);
                g_string_prepend_c(path, '/');
        }
        problem_add(problems, path->str, path->len, "(inode %" PRId64 ", parent %" PRId64 ") %s",
                    r->inode, r->parent, problem);
}

/* --- reading */

static errint_t fail(const char *what, const char *detail, char fault[SQL_FAULT_MAX]) {
        char quoted[256] = "";

        if (detail)
                (void)log_quote(detail, strlen(detail), quoted, sizeof(quoted));
        (void)snprintf(fault, SQL_FAULT_MAX, "%s%s", what, quoted);
        return -EBADMSG;
}

static GBytes *column_bytes(sqlite3_stmt *s, int column) {
        const void *p = sqlite3_column_blob(s, column);

        return g_bytes_new(p, (size_t)sqlite3_column_bytes(s, column));
}

static void read_row(sqlite3_stmt *s, struct problems *problems, GPtrArray *rows) {
        struct pmxcfs_row *r = NEW(struct pmxcfs_row);
        bool has_numbers = true;

        for (int column = COLUMN_INODE; column <= COLUMN_TYPE; column++)
                has_numbers &= sqlite3_column_type(s, column) == SQLITE_INTEGER;
        int64_t type = sqlite3_column_int64(s, COLUMN_TYPE);
        *r = (struct pmxcfs_row){.inode = sqlite3_column_int64(s, COLUMN_INODE),
                                 .parent = sqlite3_column_int64(s, COLUMN_PARENT),
                                 .writer = (uint32_t)sqlite3_column_int64(s, COLUMN_WRITER),
                                 .mtime = (uint32_t)sqlite3_column_int64(s, COLUMN_MTIME),
                                 .is_dir = type == ROW_DIRECTORY,
                                 .name = column_bytes(s, COLUMN_NAME),
                                 .data = column_bytes(s, COLUMN_DATA)};
        if (!has_numbers)
                row_problem(problems, r, "has a non-numeric value in a numeric column");
        else if (type != ROW_DIRECTORY && type != ROW_FILE)
                row_problem(problems, r, "has a type that is neither 4 (directory) nor 8 (file)");
        else if (r->inode == 0 && !name_is(r, "__version__"))
                row_problem(problems, r, "has the inode that is reserved for __version__");
        if (r->inode == 0)
                row_free(r);
        else
                g_ptr_array_add(rows, r);
}

/* The first column of the first row, or NULL. */
static char *query_text(sqlite3 *db, const char *sql) {
        CLEANUP(sql_finalizep) sqlite3_stmt *s = NULL;

        if (sqlite3_prepare_v2(db, sql, -1, &s, NULL) != SQLITE_OK || sqlite3_step(s) != SQLITE_ROW)
                return NULL;
        return g_strdup((const char *)sqlite3_column_text(s, 0));
}

uint64_t rows_version(sqlite3 *db) {
        g_autofree char *text = query_text(db, "SELECT version FROM tree WHERE inode = 0");
        guint64 version = 0;

        if (!text || !g_ascii_string_to_unsigned(text, 10, 0, INT64_MAX, &version, NULL))
                return 0;
        return version;
}

static errint_t read_table(sqlite3 *db, struct problems *problems, GPtrArray *rows,
                           char fault[SQL_FAULT_MAX]) {
        CLEANUP(sql_finalizep) sqlite3_stmt *s = NULL;
        int r = 0;

        (void)sqlite3_exec(db, "PRAGMA trusted_schema = OFF", NULL, NULL, NULL);
        /* pmxcfs adds its table to any database that it is started on. */
        g_autofree char *ours = query_text(db, "SELECT count(*) FROM sqlite_master WHERE type = "
                                               "'table' AND name IN ('meta', 'inodes', 'entries')");
        if (g_strcmp0(ours, "3") == 0)
                return fail(ROWS_FAULT_COTERIE, NULL, fault);
        g_autofree char *check = query_text(db, "PRAGMA quick_check(1)");
        if (g_strcmp0(check, "ok") != 0)
                return fail("the database is damaged or truncated: ",
                            check ? check : sqlite3_errmsg(db), fault);
        g_autofree char *table = query_text(db, "SELECT name FROM sqlite_master WHERE type = "
                                                "'table' AND name = 'tree' AND rootpage > 0");
        if (!table)
                return fail("not a pmxcfs database: it has no table named tree", NULL, fault);
        if (sqlite3_prepare_v2(db,
                               "SELECT inode, parent, writer, mtime, type, name, data, version "
                               "FROM tree",
                               -1, &s, NULL) != SQLITE_OK)
                return fail("not a pmxcfs database: ", sqlite3_errmsg(db), fault);
        while ((r = sqlite3_step(s)) == SQLITE_ROW)
                read_row(s, problems, rows);
        return r == SQLITE_DONE
                       ? 0
                       : fail("the database is damaged or truncated: ", sqlite3_errmsg(db), fault);
}

/* --- connecting */

static int by_parent_and_name(const void *a, const void *b) {
        const struct pmxcfs_row *x = *(struct pmxcfs_row *const *)a,
                                *y = *(struct pmxcfs_row *const *)b;

        if (x->parent != y->parent)
                return x->parent < y->parent ? -1 : 1;
        return g_bytes_compare(x->name, y->name);
}

/* Appends the entries of a directory; rows is sorted by parent. */
static void reach(GPtrArray *rows, int64_t parent, GPtrArray *order) {
        unsigned low = 0, high = rows->len;

        while (low < high) {
                unsigned middle = low + (high - low) / 2;
                if (((struct pmxcfs_row *)rows->pdata[middle])->parent < parent)
                        low = middle + 1;
                else
                        high = middle;
        }
        for (; low < rows->len; low++) {
                struct pmxcfs_row *r = rows->pdata[low];
                if (r->parent != parent || r->reached)
                        return;
                r->reached = true;
                g_ptr_array_add(order, r);
        }
}

static const char *name_problem(const struct pmxcfs_row *r) {
        struct op_name name = row_name(r);

        if (name.len > LIMIT_NAME)
                return "has a name of more than 255 bytes; rename it in pmxcfs";
        if (r->parent == 0 && name_is(r, VIRTUAL_DIRECTORY))
                return "has a name that Coterie reserves; rename it in pmxcfs";
        return op_name_valid(name.text, name.len) ? NULL : "has an invalid name";
}

static const char *row_fault(GPtrArray *rows, unsigned i) {
        const struct pmxcfs_row *r = rows->pdata[i];

        if (r->parent != 0 && !r->up)
                return "is orphaned: its parent does not exist";
        if (r->up && !r->up->is_dir)
                return "is orphaned: its parent is not a directory";
        if (!r->reached)
                return "is orphaned: its parents do not lead to the root";
        if ((i > 0 && by_parent_and_name(&rows->pdata[i - 1], &rows->pdata[i]) == 0) ||
            (i + 1 < rows->len && by_parent_and_name(&rows->pdata[i], &rows->pdata[i + 1]) == 0))
                return "is a duplicate: another row has the same parent and name";
        return name_problem(r);
}

static void find_parents(GPtrArray *rows, struct problems *problems) {
        g_autoptr(GHashTable) by_inode = g_hash_table_new(g_int64_hash, g_int64_equal);

        for (unsigned i = 0; i < rows->len; i++) {
                struct pmxcfs_row *r = rows->pdata[i];
                if (g_hash_table_contains(by_inode, &r->inode))
                        row_problem(problems, r, "is a duplicate: another row has the same inode");
                else
                        (void)g_hash_table_insert(by_inode, &r->inode, r);
        }
        for (unsigned i = 0; i < rows->len; i++) {
                struct pmxcfs_row *r = rows->pdata[i];
                r->up = g_hash_table_lookup(by_inode, &r->parent);
        }
}

errint_t rows_read(sqlite3 *db, struct problems *problems, GPtrArray **ret,
                   char ret_fault[SQL_FAULT_MAX]) {
        g_autoptr(GPtrArray) rows = g_ptr_array_new_with_free_func(row_free);
        g_autoptr(GPtrArray) order = g_ptr_array_new();
        errint_t error = read_table(db, problems, rows, ret_fault);

        if (error < 0)
                return error;
        g_ptr_array_sort(rows, by_parent_and_name);
        find_parents(rows, problems);
        reach(rows, 0, order);
        for (unsigned i = 0; i < order->len; i++) {
                const struct pmxcfs_row *r = order->pdata[i];
                if (r->is_dir)
                        reach(rows, r->inode, order);
        }
        for (unsigned i = 0; i < rows->len; i++) {
                const char *fault = row_fault(rows, i);
                if (fault)
                        row_problem(problems, rows->pdata[i], fault);
        }
        for (unsigned i = 0; order->len == rows->len && i < rows->len; i++)
                rows->pdata[i] = order->pdata[i];
        *ret = steal_pointer(&rows);
        return 0;
}
