/* temp_names.h: the syntax of the setting temp_names, and the name that a temporary file gets in a
 * clash. The request layer does the matching.
 *
 * The setting is a list of patterns for fnmatch(3), separated by commas. Pure, any thread. */
#pragma once

#include "base/temp_match.h"
#include "core/op.h"

/* NULL if the list is valid; otherwise a static sentence with the cause and the remedy. */
const char *temp_names_fault(const char *text, size_t len);

/* Copies the first pattern of a valid, zero-terminated list and advances *list. False at the
 * end. */
bool temp_names_next(const char **list, char ret[LIMIT_NAME + 1]);

/* "NAME.conflict-INO", with NAME shortened to fit. The result points into buffer. */
struct op_name temp_names_aside(struct op_name name, uint64_t ino, char buffer[LIMIT_NAME + 1]);
