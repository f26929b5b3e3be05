/* history_holds.h (private to store): suspends pruning while a revert is unfinished.
 *
 * A revert of several steps adds versions, which could push out those that its later steps need.
 * So could other writers, between an interrupted revert and the run that finishes it. A hold is an
 * empty file in PATH-holds, named after the reverted path, so that it outlasts the daemon. One that
 * nobody releases lapses when the daemon has run for a day; no wall clock is involved.
 *
 * The caller holds home_lock, except for history_holds_limits. */
#pragma once

#include "core/settings.h"

struct history_holds;
struct history_holds *history_holds_load(const char *db);
void history_holds_free(struct history_holds *h);

/* Takes, renews or releases the hold of a path. False: it was in that state already. If the file
 * cannot be written, that is logged, and the hold lasts as long as the daemon. */
bool history_holds_set(struct history_holds *h, const char *path, bool held);
void history_holds_expire(struct history_holds *h, uint64_t now_ms);

/* The settings that pruning and readers go by. During a hold, the history may grow by as much as a
 * revert can displace, which is the whole tree. Any thread. */
struct settings history_holds_limits(const struct history_holds *h, struct settings s);
