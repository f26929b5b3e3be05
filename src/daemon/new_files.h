/* new_files.h: the database files that a start creates, so that a failed start can remove them.
 *
 * Main thread only. Keeps no state. */
#pragma once

/* Call before the database is opened. Returns a bit mask, which never has a file that is there
 * already, and is 0 if the database itself is. */
unsigned new_files_find(const char *db);
void new_files_remove(const char *db, unsigned mask);
