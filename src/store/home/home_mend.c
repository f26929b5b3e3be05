/* home_mend.c: makes the tables of a damaged database readable despite a damaged schema.
 *
 * No checksum covers SQLite's schema, and one bad definition makes it refuse every table. So bad
 * definitions are skipped, and those of the tree's tables are replaced by the ones that a new
 * database gets. The VFS is frozen first: the file does not change. */
#include "home_private.h"

/* One flipped bit leaves the name or the type and table, and either identifies the row. */
static const char restore_sql[] =
        "UPDATE sqlite_master SET type = ?1, name = ?2, tbl_name = ?3, sql = ?4"
        " WHERE (name = ?2 OR (type = ?1 AND tbl_name = ?3))"
        " AND NOT (type IS ?1 AND name IS ?2 AND tbl_name IS ?3 AND sql IS ?4)";

static int restore_definition(void *ctx, int n, char **values, char **names) {
        struct home *h = ctx;
        sqlite3_stmt *st = NULL;
        int code = sqlite3_prepare_v2(h->db, restore_sql, -1, &st, NULL);

        (void)names;
        for (int i = 0; code == SQLITE_OK && i < n; i++)
                code = sqlite3_bind_text(st, i + 1, values[i], -1, SQLITE_STATIC);
        if (code == SQLITE_OK)
                (void)sqlite3_step(st); /* a table that stays unreadable is reported when read */
        (void)sqlite3_finalize(st);
        return 0;
}

void home_mend_schema(struct home *h) {
        sqlite3 *model = NULL;

        vfs_freeze(h->vfs);
        (void)home_exec(h, "PRAGMA writable_schema = ON; PRAGMA cell_size_check = ON;"
                           "PRAGMA trusted_schema = OFF; PRAGMA journal_mode = PERSIST");
        if (sqlite3_open(":memory:", &model) == SQLITE_OK && home_create_tables(model) == SQLITE_OK)
                (void)sqlite3_exec(model, "SELECT type, name, tbl_name, sql FROM sqlite_master",
                                   restore_definition, h, NULL);
        (void)sqlite3_close(model);
        (void)home_exec(h, "PRAGMA writable_schema = RESET; PRAGMA writable_schema = ON");
        (void)vfs_take_error(h->vfs); /* it would be blamed on the next statement */
}
