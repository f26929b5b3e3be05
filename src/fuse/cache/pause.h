/* pause.h: stops path walks through a directory whose stale names cannot be invalidated yet.
 *
 * The kernel checks a directory's permissions before it uses a cached name in it. If the
 * directory's attributes are invalid, that check is a GETATTR request. Invalidating attributes
 * takes no lock. So after pause_begin and that invalidation, every new path walk through the
 * directory waits here.
 *
 * Private to src/fuse. Any thread. The lock is not held while replying. */
#pragma once

#include "edge.h"
#include "retries.h"

struct pauses;
struct pauses *pauses_new(struct fuse_edge *e); /* which has its retries already */
void pauses_free(struct pauses *p);             /* after every pause has ended */
/* The mount is ending: answers all held requests and holds no more. Unmounting opens the root. */
void pauses_stop(struct pauses *p);

/* Pauses of one directory end in the order in which they began. A request waits only for those
 * that began before it. */
void pause_begin(struct pauses *p, uint64_t dir);
void pause_end(struct pauses *p, uint64_t dir);
/* The kernel must not cache the attributes of a paused directory. */
bool pause_active(struct pauses *p, uint64_t dir);

/* Takes the GETATTR `q` of thread `pid` and answers it later; false if its directory is not paused.
 * `locked`: a waiting request holds the directory's lock, so this thread does not. */
bool pause_hold(struct pauses *p, struct edge_req *q, int32_t pid, bool locked);

bool pause_holds_thread(struct pauses *p, uint64_t dir, int32_t pid);

/* The kernel also checks permissions with the directory's lock held. Such a thread blocks the
 * invalidation that it waits for. Requests that may be of this kind are called suspects. */
struct pause_suspects {
        uint64_t since_ns; /* of the oldest; 0: there is none */
        bool last_try;     /* the call of one may fail if it is restarted */
};
struct pause_suspects pause_suspects(struct pauses *p, uint64_t dir);
/* A waiting request holds the directory's lock, so none of those held before `ns` does. */
void pause_clear_suspects(struct pauses *p, uint64_t dir, uint64_t ns);

/* Each includes the one before. */
enum pause_selection { PAUSE_FIRST_TRIES, PAUSE_SUSPECTS, PAUSE_ALL };
/* Answers requests that have waited since `before_ns` with ESTALE. The kernel then releases its
 * locks and repeats the call, but only once. */
void pause_restart(struct pauses *p, uint64_t dir, uint64_t before_ns,
                   enum pause_selection selection);
