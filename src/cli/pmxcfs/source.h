/* source.h: opens a pmxcfs database or dump without changing it, or anything beside it. */
#pragma once

#include "sql_dump.h"

/* Gives a private copy in memory. A database is first copied, with its write-ahead log, into a
 * directory that is made in scratch_dir and removed again: SQLite would create or write files
 * beside the original. 0, or a negative errno with the cause in ret_fault. For a database,
 * *ret_wal_damage is set as by wal_damage, also if it then fails to open. */
errint_t source_open(const char *path, const char *scratch_dir, sqlite3 **ret,
                     const char **ret_wal_damage, char ret_fault[SQL_FAULT_MAX]);

/* Whether it is a regular file that the store cannot judge: no plain database, and without a log
 * beside it, which would show that it is a database with a damaged header. */
bool source_needs_unpacking(const char *path);
/* For such a file: its database as a file in memory, since it holds secrets, and the disk may be
 * full. Errors as unpack_database. */
errint_t source_unpack(const char *path, int *ret_fd, char ret_fault[SQL_FAULT_MAX]);
