/* unpack.h: reads a copy of config.db as people keep it: a database or its SQL dump, plain or
 * compressed. The first bytes decide, so that a wrong file is refused at once. */
#pragma once

#include "core/limits.h"
#include "sql_dump.h"

#define SQLITE_MAGIC       "SQLite format 3"
#define UNPACKED_MAX       GIB /* pmxcfs holds 128 MiB, which a dump writes in hexadecimal */
#define UNPACKED_TOO_LARGE "it is larger than 1 GiB, which no config.db and no dump of one is"

/* Gives a database in memory. Errors come with their cause in ret_fault; -ENOMSG means that it is
 * another kind of file. */
errint_t unpack_database(int fd, sqlite3 **ret, char ret_fault[SQL_FAULT_MAX]);
/* Takes `bytes`, a database from sqlite3_malloc64. */
errint_t unpack_bytes(uint8_t *bytes, size_t len, sqlite3 **ret, char ret_fault[SQL_FAULT_MAX]);
