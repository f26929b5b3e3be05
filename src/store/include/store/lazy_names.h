/* lazy_names.h: which paths the patterns of the option lazy_paths cover. No I/O; any thread. */
#pragma once

#include "base/base.h"

/* The same patterns without the mount point, which must be canonical. g_free them. */
char *lazy_names_rooted(const char *patterns, const char *mountpoint);
/* Also true for a temporary name of a lazy file, such as NAME.tmp.123 or .NAME.tmp. `temp_names`
 * is the setting, and `whole` begins with a slash. */
bool lazy_names_match(const char *patterns, const char *temp_names, const char *whole);
