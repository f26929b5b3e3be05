/* foreground.h: lends the terminal to a command in a process group of its own, once the kernel has
 * stopped it for using the terminal, as for a password prompt. Main thread only. */
#pragma once

#include "base/base.h"

#include <sys/types.h>

struct foreground {
        pid_t owner; /* the process group that the shell knows */
        bool wanted; /* the command is stopped until it gets the terminal */
        bool lent;
};

void foreground_note_stop(struct foreground *f, int signal);
/* Resumes a command that wants the terminal, unless the owner is in the background itself. */
void foreground_lend(struct foreground *f, pid_t command);
void foreground_take_back(const struct foreground *f, pid_t command);
