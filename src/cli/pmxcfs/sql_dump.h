/* sql_dump.h: turns the output of sqlite3's .dump into a database in memory.
 *
 * The text is untrusted. SQLite runs it under an authorizer that allows only what a dump needs:
 * creating tables and indexes and inserting constants. It cannot attach, open or write a file,
 * load an extension, run a query or install a trigger or a view, and its memory is limited. */
#pragma once

#include "base/base.h"

#include <sqlite3.h>

#define SQL_FAULT_MAX 512u

/* text has a NUL behind its len bytes. 0, or -EBADMSG with the cause in ret_fault. */
errint_t sql_dump_load(const char *text, size_t len, sqlite3 **ret, char ret_fault[SQL_FAULT_MAX]);

static inline void sql_closep(sqlite3 **db) {
        (void)sqlite3_close(*db);
}

static inline void sql_finalizep(sqlite3_stmt **statement) {
        (void)sqlite3_finalize(*statement);
}
