/* interrupt.h: an end from outside (^C, SIGTERM, SIGHUP) that lets a command remove what it made. Once for the process, before it starts
 * threads. */
#pragma once

#include "base/base.h"

/* From now on these signals only say so; one that is ignored stays ignored (nohup). */
void interrupt_catch(void);
void interrupt_breaks_calls(void); /* after it: they also end a call that blocks, with EINTR */
bool interrupted(void); /* any thread */
/* Instead: they end the process as ever, and take this file with them. It stays the caller's; NULL: no file any more. */
void interrupt_removes_at(int dir, const char *path);
