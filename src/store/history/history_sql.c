/* history_sql.c: see history_sql.h. */
#include "history_sql.h"

static const char *const sql[STATEMENTS] = {
        [HAS_TABLES] = "SELECT 1 FROM sqlite_master WHERE name = 'history_paths'",
        [HAS_TIMELINE] = "SELECT 1 FROM sqlite_master WHERE name = 'history_timeline'",
        [GET_TIMELINE] = "SELECT data FROM history_timeline",
        [PUT_TIMELINE] = "INSERT OR REPLACE INTO history_timeline VALUES(0, ?1)",
        [HAS_USAGE] = "SELECT 1 FROM sqlite_master WHERE name = 'history_usage'",
        [GET_USAGE] = "SELECT id, data FROM history_usage",
        [PUT_USAGE] = "INSERT OR REPLACE INTO history_usage VALUES(0, ?1)",
        [GET_META] = "SELECT data FROM history_paths WHERE path = x''",
        [PUT_META] =
                "INSERT INTO history_paths VALUES(x'', ?1) ON CONFLICT DO UPDATE SET data = ?1",
        [GET_ENTRY] = "SELECT path, data FROM history_paths WHERE path = ?1",
        [NEXT_ENTRY] = "SELECT path, data FROM history_paths WHERE path > ?1 ORDER BY path",
        [PREVIOUS_ENTRY] =
                "SELECT path, data FROM history_paths WHERE path < ?1 AND path > x'' ORDER BY 1 DESC",
        [PUT_ENTRY] =
                "INSERT INTO history_paths VALUES(?1, ?2) ON CONFLICT DO UPDATE SET data = ?2",
        [DELETE_ENTRY] = "DELETE FROM history_paths WHERE path = ?1",
        [UPDATE_ENTRY] = "UPDATE history_paths SET data = ?2 WHERE path = ?1",
        [HAS_SEGMENTS] = "SELECT 1 FROM sqlite_master WHERE name = 'history_segments'",
        [GET_SEGMENTED] = "SELECT key, data FROM history_segments WHERE key = ?1",
        [NEXT_SEGMENTED] = "SELECT key, data FROM history_segments WHERE key > ?1 ORDER BY key",
        [PREVIOUS_SEGMENTED] =
                "SELECT key, data FROM history_segments WHERE key < ?1 ORDER BY key DESC",
        [PUT_SEGMENTED] =
                "INSERT INTO history_segments VALUES(?1, ?2) ON CONFLICT DO UPDATE SET data = ?2",
        [DELETE_SEGMENTED] = "DELETE FROM history_segments WHERE key = ?1",
        [NEXT_VERSIONS] =
                "SELECT id, data FROM history_versions WHERE id >= ?1 ORDER BY id LIMIT 1",
        [PUT_VERSIONS] = "INSERT INTO history_versions VALUES(?1, ?2)",
        [DELETE_VERSIONS] = "DELETE FROM history_versions WHERE id = ?1",
        [NEXT_CONTENT] =
                "SELECT id FROM history_contents WHERE ino = ?1 AND id > ?2 ORDER BY id LIMIT 1",
        [PREVIOUS_CONTENT] =
                "SELECT id FROM history_contents WHERE ino = ?1 AND id < ?2 ORDER BY id DESC LIMIT 1",
        [PUT_CONTENT] = "INSERT INTO history_contents VALUES(?1, ?2)",
        [DELETE_CONTENT] = "DELETE FROM history_contents WHERE ino = ?1 AND id = ?2",
        [NEXT_PLACES] = "SELECT id, data FROM history_extents WHERE id >= ?1 ORDER BY id LIMIT 1",
        [PUT_PLACES] = "INSERT INTO history_extents VALUES(?1, ?2)",
        [DELETE_PLACES] = "DELETE FROM history_extents WHERE id = ?1",
        [HAS_MESSAGES] = "SELECT 1 FROM sqlite_master WHERE name = 'history_messages'",
        [FIND_MESSAGE] = "SELECT 1 FROM history_messages WHERE key = ?1",
        [NEXT_MESSAGES] = "SELECT key, data FROM history_messages WHERE key > ?1",
        [PUT_MESSAGE] = "INSERT OR REPLACE INTO history_messages VALUES(?1, ?2)",
        [DELETE_MESSAGE] = "DELETE FROM history_messages WHERE key = ?1",
        [DELETE_OLD_MESSAGES] = "DELETE FROM history_messages WHERE key < ?1",
};

struct sql_query history_sql_begin(struct home *h, enum statement which) {
        struct sql_query q = {.home = h, .error = h->db ? 0 : -EIO};

        if (q.error == 0 && !h->history[which])
                q.error = home_error(h, sqlite3_prepare_v3(h->db, sql[which], -1,
                                                           SQLITE_PREPARE_PERSISTENT,
                                                           &h->history[which], NULL));
        q.st = h->history[which];
        return q;
}
