/* displaced.h (private to store): keeps the files that somebody has put at the names of a running
 * database, since the repair is about to take those names back. They may be the only backup.
 *
 * They are kept as the database PATH-displaced-N, which takes no room from the repair. Nothing
 * reads or removes them. Any thread. */
#pragma once

#include "base/base.h"

/* `suffixes` names the files, and ends with nullptr. It logs each new name. After an error, the
 * files must not be replaced. The caller flushes the directory. */
errint_t displaced_keep(const char *db, const char *const *suffixes);
