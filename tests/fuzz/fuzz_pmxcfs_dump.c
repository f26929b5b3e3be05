/* fuzz_pmxcfs_dump.c: the SQL dump of a pmxcfs database, from its text to a tree.
 *
 * Checked: a refusal has a cause; no file is opened; and without a problem, the tree is sound and
 * has every row. */
#include "convert.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static int open_nothing(sqlite3_vfs *vfs, const char *name, sqlite3_file *file, int flags,
                        int *ret_flags) {
        (void)vfs, (void)name, (void)file, (void)flags, (void)ret_flags;
        UNREACHABLE();
}

static void check_rows(sqlite3 *db) {
        CLEANUP(state_done) struct state state = {0};
        g_autoptr(GPtrArray) rows = NULL;
        struct problems problems = {0};
        char fault[SQL_FAULT_MAX] = "";
        struct tree_usage usage;

        if (rows_read(db, &problems, &rows, fault) < 0) {
                POST(fault[0]);
                return;
        }
        if (problems.count == 0)
                convert_rows(rows, rows_version(db), true, &problems, &state);
        if (problems.count > 0)
                return;
        tree_usage(state.tree, &usage);
        POST(usage.inodes == rows->len + 1 && tree_check(state.tree, fault, sizeof(fault)) == 0);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        cleanup_free char *text = xcalloc(size + 1, 1);
        CLEANUP(sql_closep) sqlite3 *db = NULL;
        char fault[SQL_FAULT_MAX] = "";

        sqlite3_vfs_find(NULL)->xOpen = open_nothing;
        if (size > 0)
                memcpy(text, data, size);
        if (sql_dump_load(text, size, &db, fault) < 0)
                POST(fault[0]);
        else
                check_rows(db);
        return 0;
}
