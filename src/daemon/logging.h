/* logging.h: chooses where log lines go.
 *
 * Main thread only; start before other threads exist. The module owns the log file, which stays
 * open until the process exits. */
#pragma once

#include "daemon/fault.h"

errint_t logging_start(const struct options *o, const char *run_dir, struct fault *f);
/* The descriptor of the log file, or -1 if there is none. */
int logging_file(void);
/* After a failed start, removes a log file that this start created in the run directory. */
void logging_discard(void);
