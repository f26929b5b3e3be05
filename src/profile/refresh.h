/* refresh.h: when config.db is brought up to date (store/whole.h).
 *
 * It is refreshed as soon as the changes pause, which shares the filesystem's commit with them.
 * After a few such refreshes in a row, there is at most one every three seconds. For changes that
 * never pause, a timer refreshes it every 50 seconds, so a copy lacks at most a minute.
 *
 * The main thread owns the object. */
#pragma once

#include "daemon/extension.h"

struct refresh;
struct refresh *refresh_new(const struct extension_host *host); /* borrows `host` */
void refresh_free(struct refresh *r);

void refresh_tree_changed(struct refresh *r); /* any thread */
int refresh_tick(struct refresh *r); /* returns the milliseconds until the next call is due */
