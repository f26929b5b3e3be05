/* refresh.h: when config.db is brought up to date, so that a copy of it lacks at most a minute
 * (store/whole.h).
 *
 * A timer refreshes the file every 50 seconds if need be, which can take a checkpoint. Once in each
 * of these periods, the changes are appended earlier, as soon as they pause. That shares the
 * filesystem's commit with them, while a later write needs a commit of its own.
 *
 * The main thread owns the object. */
#pragma once

#include "daemon/extension.h"

struct refresh;
struct refresh *refresh_new(const struct extension_host *host); /* borrows `host` */
void refresh_free(struct refresh *r);

void refresh_tree_changed(struct refresh *r); /* any thread */
int refresh_tick(struct refresh *r); /* returns the milliseconds until the next call is due */
