/* missing_services.h: the services that a backup's node had, and that were not defined on this
 * machine when the database was restored. They are noted in a file beside the database, one name
 * per line, so that `coterie doctor` can miss them. Main thread only. */
#pragma once

#include "base/base.h"

#include <glib.h>

char *missing_services_path(const char *database); /* g_free it */
/* Replaces the note, or removes it if none is missing. `files` are as in repo/node_config.h. */
errint_t missing_services_note(const char *database, const GPtrArray *files);
/* Those of the note that still have no definition; none if it cannot be read. */
GPtrArray *missing_services_load(const char *database);
/* Removes the note if all of its services are defined by now. */
void missing_services_settle(const char *database);
