/* timeline.h: what the times in a node's history mean. Pure; the owner locks it.
 *
 * A version is stamped with the wall clock of the node that keeps it. That clock can be stepped, so
 * the timeline divides the positions into eras. Within an era the stamps ascend. Between eras only
 * the positions do, and the uptime tells how far the clock was stepped.
 *
 * Age is counted in uptime, so no wall clock can make a version older. A node cannot measure the
 * time between two boots, which therefore does not count.
 *
 * Operations that are replayed from the log or fetched from another member arrive late, and only
 * their writer's time says when they were made. It is used, less the writer's known skew, if it
 * lies between the stamp before it and the present. Otherwise they form an era without times.
 *
 * The timeline also knows where each epoch began. A crash can take the last operations of an epoch,
 * and nothing else tells their positions from those of operations that have left no version.
 * Likewise it knows which positions were used on a side of a split that was discarded. */
#pragma once

#include "store/history.h"

#define TIMELINE_ERAS_MAX   1024u /* beyond it, the oldest lose their times */
#define TIMELINE_SKEWS_MAX  256u
#define TIMELINE_EPOCHS_MAX 1024u /* beyond it, the oldest are forgotten */

struct timeline;

/* All times are nanoseconds. */
struct clock_reading {
        int64_t wall, uptime;
        uint64_t boot; /* differs from boot to boot */
};
int64_t timeline_ns(struct timestamp t); /* clamped to the years 1970 to 2262 */
struct timestamp timeline_timestamp(int64_t ns);

struct timeline *timeline_new(void);
struct timeline *timeline_copy(const struct timeline *t);
void timeline_free(struct timeline *t);
DEFINE_FREEP(timeline_free, struct timeline)

/* docs/internals/format.md has the layout. -EBADMSG, or -ENOTSUP for a newer format. */
void timeline_encode(const struct timeline *t, struct enc *e);
errint_t timeline_decode(struct dec *d, struct timeline **ret);

/* --- recording. `end` is the position so far. */

/* Returns how far the clock was stepped since the last reading; 0 if it was not. */
int64_t timeline_observe(struct timeline *t, struct position end, struct clock_reading now);
/* The stamp of an operation that has just been ordered, after timeline_observe. */
int64_t timeline_stamp(struct timeline *t, int64_t written);
/* Compares such an operation's time with this node's. True: the node's skew has changed. */
bool timeline_compare(struct timeline *t, struct position end, uint32_t node, int64_t written,
                      int64_t *ret_skew);
/* The stamp of an operation that was fetched from another member, after timeline_observe. */
int64_t timeline_stamp_fetched(struct timeline *t, struct position end, uint32_t node,
                               int64_t written);
/* The stamp of an operation of an earlier run, before the first timeline_observe. */
int64_t timeline_stamp_replayed(struct timeline *t, struct position end, uint32_t node,
                                int64_t written, struct clock_reading now);
/* Skews are stored sooner than the rest of a timeline, so that replay knows them. The first
 * function gives `t` those of `newer`. The second takes those from `end` on out again, into a new
 * timeline. The third moves one back when replay comes to its operation, before that gets its
 * stamp. */
void timeline_copy_skews(struct timeline *t, const struct timeline *newer);
struct timeline *timeline_split_skews(struct timeline *t, struct position end);
void timeline_replay_skews(struct timeline *t, struct timeline *later, struct position end,
                           int64_t written, struct clock_reading now);
/* The first operation of that epoch follows that sequence. */
void timeline_begin_epoch(struct timeline *t, struct position start);
/* Each comes with a gap, so the oldest beyond HISTORY_GAPS_MAX lies before the history. */
void timeline_add_fork(struct timeline *t, const struct history_fork *fork);
void timeline_lose_times(struct timeline *t, struct position end); /* of what follows, until now */
/* The mark of a position that was reached from `end` without an operation. */
struct history_mark timeline_advance(const struct timeline *t, struct history_mark end,
                                     struct position pos);
void timeline_restart(struct timeline *t, struct history_mark begin); /* forgets all before it */
void timeline_trim(struct timeline *t, uint64_t age_s); /* drops eras that expired long ago */

/* --- reading, after timeline_observe */

struct timestamp timeline_now(const struct timeline *t);
/* What timeline_begin_epoch was told, oldest first. Valid until the timeline changes. */
const struct position *timeline_epochs(const struct timeline *t, size_t *ret_n);
const struct history_fork *timeline_forks(const struct timeline *t, size_t *ret_n); /* likewise */
/* How far the clock of that node was ahead at that position; 0 for a few seconds or less. */
int64_t timeline_skew(const struct timeline *t, uint32_t node, struct position pos);

/* The moment that was so long ago. False: the timeline is younger. *ret_begin is the time to give
 * to a mark at ret->after, which belongs to the era before. */
bool timeline_expired(const struct timeline *t, uint64_t age_s, struct history_moment *ret,
                      struct timestamp *ret_begin);

enum timeline_answer { TIMELINE_FOUND, TIMELINE_BEFORE, TIMELINE_FUTURE };
/* The earliest and the latest moment that a time can mean. It may have been read from the clock as
 * it was set then, or be counted back from the clock as it is now; with `counted`, only that. */
enum timeline_answer timeline_find(const struct timeline *t, struct timestamp time, bool counted,
                                   struct history_moment *ret_first,
                                   struct history_moment *ret_last);
