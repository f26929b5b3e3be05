/* process_state.h: what /proc says about the end of a process or thread. Any thread. */
#pragma once

#include "base/base.h"

#include <sys/types.h>

struct process_state {
        bool killed;  /* by any fatal signal that writes no core */
        bool dumping; /* its threads have stopped, and a core is being written */
};

struct process_state process_state_of(pid_t pid); /* all false if there is no such process */
