/* shutdown_watch.h (private to net): learns that corosync is about to stop, and holds that up until
 * the daemon has left its group (docs/internals/protocol.md, rule 28).
 *
 * `corosync-cfgtool -H`, which corosync's unit runs, asks the clients of libcfg and waits 5 s for
 * them. Without --force, silence counts as a refusal. So the watch has a thread of its own, which
 * never touches the disk, and which agrees after LEAVE_MS whatever the transport's thread does.
 *
 * It agrees by closing its connection, which corosync counts as a yes. After
 * corosync_cfg_replyto_shutdown, libcfg (3.1.7 and 3.1.9) keeps a reference to the handle. The
 * connection could then not be closed, and would stay as a client that never answers again.
 *
 * A watch thus serves for one question. Only the transport's thread, or its stand-in, calls these
 * functions, and it must not hold link_handles_lock. */
#pragma once

#include "base/base.h"

struct shutdown_watch;

/* Wakes `wake`, which must outlive the watch, when corosync asks.
 * -ESHUTDOWN: corosync is asking its clients right now. -EAGAIN: it is busy. */
errint_t shutdown_watch_start(int wake, struct shutdown_watch **ret);
/* Whether corosync has asked. That stays true. False for NULL. */
bool shutdown_watch_was_asked(const struct shutdown_watch *w);
/* Lets corosync stop, and frees the watch. NULL is fine. */
void shutdown_watch_stop(struct shutdown_watch *w);
