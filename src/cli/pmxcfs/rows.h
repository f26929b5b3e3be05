/* rows.h: the table `tree` of a pmxcfs database, checked and in an order for building.
 *
 *   inode    primary key; 0 is no file, but the row __version__ with the change counter
 *   parent   inode of the directory; 0 is the root
 *   version  the counter at the last change
 *   writer   node id of the last change; 0 in local mode
 *   mtime    seconds, unsigned 32 bits
 *   type     4 directory, 8 file
 *   name     any bytes
 *   data     NULL or empty for directories and empty files */
#pragma once

#include "problems.h"
#include "sql_dump.h"

#include "core/op.h"

#include <glib.h>

#define ROWS_FAULT_COTERIE "not a pmxcfs database: it is Coterie's, and needs no import"

enum { ROW_DIRECTORY = 4, ROW_FILE = 8 };

struct pmxcfs_row {
        int64_t inode, parent;
        uint32_t writer, mtime;
        bool is_dir;
        GBytes *name, *data;
        struct pmxcfs_row *up; /* NULL: in the root */
        bool reached;
        uint64_t ino; /* for whoever builds a tree */
};

/* Gives an array of struct pmxcfs_row in which directories come before their entries. Faulty rows
 * are reported as problems, and the array must not be used then. -EBADMSG, with the cause in
 * ret_fault: the table cannot be read at all. */
errint_t rows_read(sqlite3 *db, struct problems *problems, GPtrArray **ret,
                   char ret_fault[SQL_FAULT_MAX]);
/* The change counter; 0 if the table has none. */
uint64_t rows_version(sqlite3 *db);
struct op_name row_name(const struct pmxcfs_row *r);
void row_problem(struct problems *problems, const struct pmxcfs_row *r, const char *problem);
