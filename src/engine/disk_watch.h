/* disk_watch.h (private to engine): takes a member out of the cluster while its disk hangs
 * (protocol.md, rule 24).
 *
 * The runner is then blocked in the middle of a step, or may not step, so the machine cannot act.
 * A thread that never touches the disk does, in three stages:
 *
 * 1. A call to the disk has lasted for some seconds. If the blocked runner is the transport's
 *    thread, the watch receives in its place. Nothing else changes, however long it takes: the
 *    others may be waiting for this node, or be frozen too.
 * 2. The messages show that the others go on without this node (repl/standing.h). The watch
 *    answers all requests, refuses new ones, and leaves the group. REPL_DISK_HUNG goes to the head
 *    of the queue, so that the machine gives the same requests up before it sees anything else.
 * 3. The call has returned. REPL_DISK_BACK follows all events of the old connection, and the
 *    machine decides when to rejoin.
 *
 * Only the engine of a cluster member has a watch. Where a function says so, it accepts NULL. */
#pragma once

#include "engine/engine.h"

struct disk_watch;
struct event;

struct disk_watch *disk_watch_new(struct engine *e);
errint_t disk_watch_start(struct disk_watch *w);
void disk_watch_stop(struct disk_watch *w); /* after the engine's threads; NULL is fine */
void disk_watch_free(struct disk_watch *w); /* NULL is fine */

/* Any thread; all of these accept NULL. */
void disk_watch_set_timeout(struct disk_watch *w, uint64_t ack_timeout_ms);
void disk_watch_observe(struct disk_watch *w, const struct repl_event *ev); /* of the transport */
bool disk_watch_is_out(const struct disk_watch *w); /* from stage 2 until the machine has seen 3 */

/* As store_ops.reserve, but -EROFS in stage 2 instead of waiting for the disk. */
errint_t disk_watch_reserve(struct disk_watch *w, uint64_t bytes, bool frees);
void disk_watch_refuse(struct disk_watch *w, struct event *request); /* that has not begun */
void disk_watch_rejoin(struct disk_watch *w, bool if_needed);        /* EFFECT_REJOIN */
