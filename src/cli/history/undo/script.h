/* script.h: which change `undo --yes` means if a script gives it no position. That is what the
 * script's own job (base/job.h) has done, and never the work of a job that has called it. Main
 * thread only. */
#pragma once

#include "history/list/recent.h"

/* False if a person has typed this command at a shell's prompt, perhaps after sudo. Call it before
 * starting any child. */
bool script_is_caller(void);

/* As recent_read, for the change of this job. It fails unless there is exactly one, and the history
 * has all of it. */
int script_read_change(struct recent *r);
