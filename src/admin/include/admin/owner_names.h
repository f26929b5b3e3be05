/* owner_names.h: the daemon's part in comparing the owners of files between members
 * (ctl/accounts.h). */
#pragma once

#include "admin/nodekeys.h"

/* JSON that maps each id that owns something, except root's, to an example: its "path", and whether
 * the id is "privileged" there, that is, may do more than others. Any thread; free the text. */
char *owner_names_report(struct shared_state *shared);

/* For the main thread: answers the members' questions without waiting for the name service.
 * *lookup is NULL at first. Returns the milliseconds until it is due again, or -1. */
struct owner_lookup;
int owner_names_tick(struct owner_lookup **lookup, struct nodekeys *nodekeys);
void owner_lookup_release(struct owner_lookup *l); /* does not wait; NULL is fine */
