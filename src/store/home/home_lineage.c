/* home_lineage.c: the table `lineage`. It is optional in every schema version: a program that does
 * not know it leaves a row behind that no longer matches the history, and that row is ignored.
 *
 * The view `tree` is optional too, and is added with it. pmxcfs would create a table of that name
 * and serve it, empty; with the view there, it refuses to start. */
#include "home_private.h"

errint_t home_put_lineage(struct home *h, const void *p, size_t n) {
        sqlite3_stmt *st = NULL;
        errint_t r = home_exec(h, "CREATE TABLE IF NOT EXISTS lineage(id INTEGER PRIMARY KEY "
                                  "CHECK(id = 1), data BLOB NOT NULL, crc INTEGER NOT NULL);"
                                  "CREATE VIEW IF NOT EXISTS tree AS SELECT 0 AS coterie");
        if (r < 0)
                return r;
        int code = sqlite3_prepare_v2(h->db,
                                      "INSERT INTO lineage(id, data, crc) VALUES(1, ?1, ?2)"
                                      " ON CONFLICT(id) DO UPDATE SET data = ?1, crc = ?2",
                                      -1, &st, NULL);
        if (code == SQLITE_OK)
                code = sqlite3_bind_blob64(st, 1, p, n, SQLITE_STATIC);
        /* As a signed number the CRC nearly always takes four bytes. SQLite overwrites a row of
         * unchanged size in place and skips the pages that are the same. */
        if (code == SQLITE_OK)
                code = sqlite3_bind_int(st, 2, (int32_t)home_bytes_crc(1, p, n));
        if (code == SQLITE_OK)
                code = sqlite3_step(st);
        r = home_error(h, code);
        (void)sqlite3_finalize(st); /* repeats the error of step */
        return r;
}

errint_t home_load_lineage(struct home *h, struct state *state) {
        sqlite3_stmt *st = NULL;
        int code = sqlite3_prepare_v2(h->db, "SELECT data, crc FROM lineage", -1, &st, NULL);

        if (code == SQLITE_OK)
                code = sqlite3_step(st);
        const void *p = code == SQLITE_ROW ? sqlite3_column_blob(st, 0) : NULL;
        size_t n = p ? (size_t)sqlite3_column_bytes(st, 0) : 0;
        bool intact = p && (uint32_t)sqlite3_column_int(st, 1) == home_bytes_crc(1, p, n);
        state_restore_lineage(state, p, intact ? n : 0);
        errint_t r = home_error(h, code);
        (void)sqlite3_finalize(st); /* repeats the error of step */
        return r == -EBADMSG || r == -EIO ? 0 : r;
}
