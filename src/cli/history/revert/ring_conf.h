/* ring_conf.h: keeps a revert away from the corosync.conf in force (plan/spared.h), before its
 * renames are worked out. Main thread only. */
#pragma once

#include "history/session.h"
#include "plan/spared.h"

/* Takes that path out of a comparison with the present, if a revert would replace the content that
 * is in force. Returns whether it has done so. */
bool ring_conf_leave_out(const struct session *s, GTree *changes);
/* Says why it stays, and how to bring back the text that it had at `then`. Returns `exit`. */
int ring_conf_explain(const struct session *s, struct position then, int exit);
