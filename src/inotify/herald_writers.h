/* herald_writers.h: delays IN_CLOSE_WRITE until the writer on the other node has closed the file.
 *
 * Before a change of content is replayed, the writer's node is asked (core/close_notice.h). If it
 * does not answer "closed" at once, the herald process raises IN_MODIFY and keeps the file open
 * until the answer comes.
 *
 * Private to the herald. Except for herald_writers_closed, only the herald's thread may call. */
#pragma once

#include "core/close_notice.h"
#include "herald_queue.h"

struct herald;
struct herald_writers;

struct herald_writers *herald_writers_new(struct herald *h);
void herald_writers_free(struct herald_writers *w);

/* Replays any entry. */
void herald_writers_replay(struct herald_writers *w, struct herald_entry *e);
/* Closes the files that this entry renames or removes, whether or not it will be replayed. */
void herald_writers_release(struct herald_writers *w, const struct herald_entry *e);
/* Closes the files whose writers have done so, and asks again for the others when it is time. */
void herald_writers_poll(struct herald_writers *w);
/* When herald_writers_poll is due at the latest; UINT64_MAX: never. */
uint64_t herald_writers_due_ms(const struct herald_writers *w);
/* For a restart, while the thread is paused: the change that each open file stands for. */
void herald_writers_each(const struct herald_writers *w, GFunc fn, gpointer ctx);
/* Any thread. True if a file was waiting for this answer. */
bool herald_writers_closed(struct herald_writers *w, const struct close_notice *answer);
