/* log_queue.h (private to engine): keeps a log on a hung disk from blocking every thread that logs.
 *
 * While the queue is on, lines are written in order by a thread of its own. If too many wait, new
 * ones are dropped and counted. One thread at a time switches it or waits for it. */
#pragma once

#include "base/base.h"

void log_queue_set(bool on);
void log_queue_wait(void); /* until all lines are written */
