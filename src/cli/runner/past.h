/* past.h: reads a service's files as they were at an earlier position. Main thread only. */
#pragma once

#include "runner_private.h"

/* As target_take, from this node's history. The tree must hold the report's failed change. */
char *past_take(struct worker *w, struct position at, GTree **ret);
