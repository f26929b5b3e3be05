/* oplog_holes.h (private to store): gives a sparse copy of the log its blocks back.
 *
 * Tools such as `rsync -S` turn the log's zeros into holes, and the log then has no room of its own
 * on a full disk. Both functions do nothing unless all holes fit. `info` is about its filesystem.
 */
#pragma once

#include "store/disk.h"

struct oplog;

/* For oplog_open, before anything else writes. A full disk is no error. */
errint_t oplog_fill_holes(struct oplog *l, const struct disk_info *info);
/* For room that comes later. It changes no byte, so it may run beside any call but oplog_set_level.
 */
void oplog_allocate_holes(struct oplog *l, const struct disk_info *info);
