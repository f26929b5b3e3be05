/* database.h: prepares a database that is not in use for a cluster. Private to the command.
 *
 * Each function returns NULL, or the problem, which the caller frees. */
#pragma once

#include "base/base.h"

/* Writes nothing. ret_used: it has a history of its own, or was made a founder. ret_files: in its
 * tree, without the root. A missing database is unused and empty. */
char *database_inspect(const char *path, bool *ret_used, uint64_t *ret_files);
/* Makes an unused or missing database the founder of a cluster. */
char *database_found(const char *path);
/* Creates an empty database if there is none. */
char *database_create(const char *path);
/* Moves the database and the files beside it into a new directory, PATH.before-join.XXXXXX. */
char *database_set_aside(const char *path);
