/* lease_rights.h: which lease a client may ask for. Root names any. A member of the control group
 * gives a path in a directory that was handed over, and gets that user's lease for it. A plain name
 * is refused for such a user, since it would look like root's lease of that name. Any thread. */
#pragma once

#include "ctl/server.h"
#include "fs/fs.h"

/* Returns a valid name; g_free it. NULL: the call has been answered. Takes the state's lock. */
char *lease_name_for(struct ctl_call *c, struct shared_state *state, const char *given);
