/* wal.h: finds out whether SQLite will ignore part of a write-ahead log, which it does silently.
 * The format is that of https://www.sqlite.org/fileformat2.html, section 4. */
#pragma once

/* What is wrong with the log, or NULL. A missing or empty log is in order. So is an unfinished end,
 * if the database was `in_use` when it was copied. */
const char *wal_damage(const char *path, bool in_use);
