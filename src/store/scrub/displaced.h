/* displaced.h (private to store): keeps a file that somebody has put at the name of a running
 * database, since the repair is about to take that name back.
 *
 * The file gets a hard link, PATH-displaced-N, which takes no room from the repair. Nothing reads
 * or removes such a file, so their number is limited. Any thread. */
#pragma once

/* Returns the new name, for g_free. nullptr: the file has one from an earlier attempt, or cannot
 * get one. The caller flushes the directory. */
char *displaced_keep(const char *db);
