/* edits.h: says what to do about a definition that was added, changed or removed since the runner
 * started. A runner reads its definitions only then. Main thread only. */
#pragma once

#include "view.h"

/* One line for each node whose runner works with another definition than its file has. */
void edits_print(const struct view *v, FILE *f, const char *prefix);
/* For a service that no present node runs; g_free it. */
char *edits_advice_for_unknown(const char *service);
