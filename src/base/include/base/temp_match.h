/* temp_match.h: which names are temporary. Any thread. */
#pragma once

#include "base/base.h"

#define TEMP_NAMES_COMMON "common"

/* A call of open(2) that creates a file. */
struct temp_creation {
        const char *name;
        int flags;
        const char *program; /* as in struct op_caller */
        int32_t pid;         /* of the process; 0: unknown */
};

/* Only its creator uses the name: sed's and rsync's from mkstemp(3), and NAME.tmp.PID with the
 * creator's own PID. */
bool temp_is_private(const struct temp_creation *c);

/* These two take the setting temp_names, which is valid by core/temp_names.h. */
bool temp_is_common(const char *list, const struct temp_creation *c); /* by the word "common" */
bool temp_is_listed(const char *list, const char *name);              /* by one of its patterns */

/* By the name alone, it is a well-known program's temporary name for the file that it contains. */
bool temp_looks_derived(const char *name);
