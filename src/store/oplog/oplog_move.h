/* oplog_move.h (private to store): what verifying and repairing need of a log. */
#pragma once

#include "oplog.h"

/* The last operation that is in the file; 0: none since it was opened. Any thread. */
uint64_t oplog_written_seq(struct oplog *l);
/* Creates a log with the size, level and method of `l`. */
errint_t oplog_create_like(struct oplog *l, const char *path, const uint8_t id[OPLOG_ID_SIZE],
                           struct oplog **ret);
/* Its file has this name now. Not during oplog_set_level. */
void oplog_renamed(struct oplog *l, const char *path);
