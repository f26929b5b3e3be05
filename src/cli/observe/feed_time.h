/* feed_time.h: finds the position in the change feed that a time stands for. */
#pragma once

#include "cli.h"
#include "core/feed.h"

/* The position before the first event that is stamped later than `time`. If the feed does not reach
 * back that far, watching from there begins with a gap. Returns 0, or the exit status after one
 * line. */
int feed_position_at(const struct cli *cli, struct timestamp time, char ret[POSITION_TEXT]);
