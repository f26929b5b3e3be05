/* feed.h: the change feed of a node: a ring in memory of what the last operations did to the tree, and cursors into it.
 *
 * The writer is whoever steps the machine, one thread at a time; it takes no lock, waits for nobody and knows nothing of the readers but whether to wake
 * the one thread that serves them. Readers are any threads. One that is too slow is overtaken: it is told what it missed as a gap, as is one
 * that asks for what this node has never known or no longer holds.
 *
 * An event is shown when its operation is stable: no fault takes it away again (where quorums intersect). Those that are not yet, lie behind the end
 * of what readers see, and go when another history is taken over. */
#pragma once

#include "base/metrics.h"
#include "core/feed.h"

#define FEED_BYTES_MIN (64 * KIB)
#define FEED_BYTES_MAX (256 * MIB)

struct feed;
struct feed *feed_new(uint64_t bytes, struct metrics *metrics); /* rounded down to a power of two; memory is taken when it is used */
void feed_free(struct feed *f);

/* --- the writer. begin, applied and replaced under the state's write lock, in order; stable in between. */
void feed_begin(struct feed *f, struct position pos); /* once, first: what came before pos is not known */
void feed_applied(struct feed *f, struct position pos, const struct op *op, const struct op_result *result, const struct change_set *changes,
                  const struct tree *t);
void feed_replaced(struct feed *f, struct position pos); /* another history was taken over, and is at pos */
/* All operations up to seq are stable. True: somebody waits for what is new, and feed_wake is due, soon. */
bool feed_stable(struct feed *f, uint64_t seq);
void feed_wake(struct feed *f);

/* --- who serves readers that wait */
void feed_on_wake(struct feed *f, void (*fn)(void *ctx), void *ctx); /* before there is a second thread; called by the writer */
uint64_t feed_end(const struct feed *f); /* moves when there is something new for readers */
/* The next thing that is new wakes, once. What came before this call did not: look at feed_end or feed_unread after it. */
void feed_arm(struct feed *f);

/* --- readers */
struct feed_cursor {
        uint64_t at;
        struct position seen; /* everything up to it was read, or is not wanted */
        bool settled;         /* private: seen is of this history */
        uint32_t part;        /* private: events read of the transaction that follows `seen` */
};
void feed_now(struct feed *f, struct feed_cursor *ret);
void feed_since(struct feed *f, struct position since, struct feed_cursor *ret); /* what came after it; may lie in the future */
bool feed_unread(const struct feed *f, const struct feed_cursor *c);
struct feed_room { /* what an event that was read points into */
        uint64_t words[FEED_EVENT_MAX / 8 + 2];
};
/* The next event, or the gap before it. False: there is none now. */
bool feed_next(struct feed *f, struct feed_cursor *c, struct feed_room *room, struct feed_event *ret);
/* Lines of JSON for the events that match, until there are `enough` bytes; false: all is read. True may also come with nothing: call again. */
bool feed_lines(struct feed *f, struct feed_cursor *c, const struct feed_text *filters, size_t n, struct enc *e, size_t enough);

/* --- restarts. Nothing else uses the feed meanwhile. */
void feed_save(const struct feed *f, struct enc *e);
errint_t feed_load(struct feed *f, struct dec *d); /* in place of feed_begin; -EBADMSG */
void feed_cursor_save(const struct feed_cursor *c, struct enc *e);
void feed_cursor_load(struct feed *f, struct dec *d, struct feed_cursor *ret);
