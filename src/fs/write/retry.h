/* retry.h: keeps accepted writes through a short absence from the cluster.
 *
 * Replication lets them wait for a quorum (repl/order/quorum_wait.h). This is for what it refuses.
 * The timer sends gathered writes although no call has asked for that. If they are refused with
 * EROFS, they have surely not happened, and nobody needs the answer yet. Their flight then goes
 * back into its queue, which stands still until the node is writable again. Its fence stays with
 * it, so a lock that is lost meanwhile still refuses it.
 *
 * The next attempt is the last once a call waits for the file, as close(2) does, or after
 * RETRY_MS, which does not apply under a lock or to a mapped file.
 *
 * Mapped pages also outlast an unknown outcome. No other node writes the file under the claim, so
 * sending them twice does no harm. If this node has applied them, they count as written: only a
 * takeover can undo that, and it ends the claim. Nor can another node take a record lock on the
 * file, so requests for those pass the pages that wait.
 *
 * Every child of a script closes a copy of the script's log, and a lost line would cost the script
 * its lock. So appends under a lock outlast such a close, which fails with EIO: outcome unknown.
 *
 * A flight that is refused because its lock is pending (lock/reclaim.h) is queued again too, also
 * if it was sent before. It cannot happen twice: the node's history lacks it, and a takeover of
 * another history ends the lock.
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include "base/base.h"

#define RETRY_MS 15000u

struct flight;
struct node;

/* Part of a node, under its lock. Zeroing it makes the next attempt the last. */
struct retry {
        uint64_t until_ms; /* a refusal before this time is not final */
        bool waiting;      /* after such a refusal */
};

errint_t retry_timer(struct node *n, uint64_t now_ms); /* the timer's node_flush */
/* A flight has been answered. True: it is queued again. */
bool retry_takes(struct flight *f, errint_t error);
/* The result of one that is not. */
errint_t retry_outcome(struct flight *f, errint_t error);
unsigned retry_flags(const struct flight *f); /* of enum submit_flag */
bool retry_is_repeating(struct node *n);      /* so its first attempt may still arrive */
/* While the queue stands still: a flight that may go all the same. The node's lock is held. */
struct flight *retry_passing(const struct node *n);
