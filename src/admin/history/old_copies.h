/* old_copies.h: finds what lies beside the database and may hold forgotten contents. It may also
 * hold what no other file has, so only the administrator removes it. Any thread. */
#pragma once

#include <jansson.h>

/* Sets "copies" to the first few paths, and "more_copies" to the number of the others, if there are
 * any. `patterns` are further ones for glob(3); NULL ends them, or is none. */
void old_copies_report(const char *db, const char *const *patterns, json_t *status);
