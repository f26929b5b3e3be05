/* group_watch.h: tells whether another program's process group has members, without joining it.
 *
 * A thread asks corosync four times a second. While corosync is away, the last answer stands. */
#pragma once

#include "base/io.h"
#include "net/net.h"

struct group_watch;

/* name has len bytes, at most 128. The waker `wake` is woken when the answer changes. Waits up to a
 * second for the first attempt. */
errint_t group_watch_start(const char *name, size_t len, int wake, struct group_watch **ret);
/* The nodes with a member. Returns false until corosync has answered. Never waits. */
bool group_watch_nodes(struct group_watch *w, struct node_ids *ret);
/* Ends the thread and frees w, which may be NULL. Does not wait for a corosync that hangs. */
void group_watch_stop(struct group_watch *w);
