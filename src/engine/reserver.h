/* reserver.h (private to engine): reserves room in the store for callers that must be able to give
 * up while the disk hangs.
 *
 * Most reservations need no disk. One that has to grow a file is made by a thread of the reserver,
 * and the caller waits for that. Any thread may call. */
#pragma once

#include "store/store.h"

struct reserver;

struct reserver *reserver_new(void);
void reserver_wait(struct reserver *r); /* until its thread no longer uses a store */
void reserver_free(struct reserver *r);
errint_t reserver_reserve(struct reserver *r, struct store *store, uint64_t bytes, bool frees);
/* While this is on, whoever waits or would have to wait gets -EROFS. */
void reserver_refuse(struct reserver *r, bool on);
