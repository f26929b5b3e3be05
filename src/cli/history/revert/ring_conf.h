/* ring_conf.h: keeps a revert away from the tree's corosync.conf while that is the file which
 * corosync has. Corosync would not follow, so the tree would show a file that no node runs. A copy
 * that was deleted, or edited and not applied, is restored like any other file. Main thread only.
 */
#pragma once

#include "history/session.h"

#define RING_CONF_PATH "/corosync.conf"

/* Takes that path out of a comparison with the present, if a revert would replace the content that
 * is in force. Returns whether it has done so. */
bool ring_conf_leave_out(const struct session *s, GTree *changes);
/* Says why it stays, and how to bring back the text that it had at `then`. Returns `exit`. */
int ring_conf_explain(const struct session *s, struct position then, int exit);
