/* limit_log.h: logs which replicated setting has refused a request on this node.
 *
 * Refusals happen under locks, so they are noted first and logged later. Private to fs. Any thread
 * may note; only one logs. */
#pragma once

#include "base/base.h"

struct limit_log;

struct limit_log *limit_log_new(void);
void limit_log_free(struct limit_log *l);
/* Returns whether a call of limit_log_write is newly needed. */
bool limit_log_note(struct limit_log *l, const char *setting);
/* At most one line per setting and minute. Call with no lock held. */
void limit_log_write(struct limit_log *l, uint64_t now_ms);
