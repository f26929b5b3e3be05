/* herald_parking.h: saves the mounts of a directory whose move cannot be replayed.
 *
 * A replay needs both names, and a later change may have given one to another directory. The old
 * name is invalidated after the replay in any case, which would detach the mounts. So the directory
 * is parked: a lookup takes it to a name that exists only in the kernel, in one of its parents. Its
 * next replay fetches it from there. After the last one, a lookup of its real name does.
 *
 * Private to the herald. Only its thread may call. */
#pragma once

#include "herald_queue.h"

struct herald;
struct herald_parking;
struct herald_place;

struct herald_parking *herald_parking_new(struct herald *h);
void herald_parking_free(struct herald_parking *p);

/* After the replay of the move `e` has failed. */
void herald_parking_add(struct herald_parking *p, const struct herald_entry *e);
/* After any replay of the move `e`: completes it at once if no later change is in the way. */
void herald_parking_finish(struct herald_parking *p, const struct herald_entry *e);
/* After a replay has moved the directory. */
void herald_parking_remove(struct herald_parking *p, uint64_t ino);
/* Leaves *ret alone unless the directory is parked. */
void herald_parking_place(const struct herald_parking *p, uint64_t ino, struct herald_place *ret);

/* Takes directories to their real names, where that is possible by now. */
void herald_parking_retry(struct herald_parking *p);
/* When herald_parking_retry is due; UINT64_MAX: never. */
uint64_t herald_parking_due_ms(const struct herald_parking *p);
