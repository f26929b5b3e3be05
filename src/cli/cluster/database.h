/* database.h: prepares a database that is not in use for a cluster. Private to the command.
 *
 * Each function returns NULL, or the problem, which the caller frees. */
#pragma once

#include "base/base.h"

struct database_facts {
        bool used;             /* it has a history of its own, or was made a founder */
        uint64_t files;        /* in its tree, without the root */
        uint64_t conf_version; /* of the corosync.conf in its tree; 0: there is none */
};
/* Writes nothing. A missing database is unused and empty. */
char *database_inspect(const char *path, struct database_facts *ret);
/* Makes an unused or missing database the founder of a cluster. */
char *database_found(const char *path);
/* Gives a standalone database the note that a member needs (repl/vouch.h), unless it has one. */
char *database_vouch(const char *path);
/* Creates an empty database if there is none. */
char *database_create(const char *path);
/* Moves the database and the files beside it into a new directory, PATH.LABEL.XXXXXX. Unless
 * ret_directory is NULL, it receives that name, which the caller frees. */
char *database_set_aside(const char *path, const char *label, char **ret_directory);
