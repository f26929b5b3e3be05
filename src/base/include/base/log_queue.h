/* log_queue.h: keeps a log on a hung disk from blocking every thread that has something to say.
 *
 * While the queue is on, lines are written in order by a thread of its own. If too many wait, new
 * ones are dropped and counted. One thread at a time switches it or waits for it. */
#pragma once

#include "base/log.h"

void log_queue_set(bool on);
void log_queue_wait(void); /* until all lines are written */
/* For log.c. False: the queue is not in use, and the caller writes the line. */
bool log_queue_add(enum log_level level, const char *line);
void log_write(enum log_level level, const char *line); /* log.c's: straight to the sink */
