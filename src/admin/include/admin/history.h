/* history.h: answers the `history` requests (ctl/history_protocol.h).
 *
 * Requests read the disk, so a thread of the server's own answers them in turn; it starts with the
 * first one. The server borrows what it is given. */
#pragma once

#include "admin/cluster.h"
#include "store/history.h"

struct history_server;
/* `history` may be NULL: the database is damaged. */
struct history_server *history_server_new(struct shared_state *state, struct history *history);
/* After the control server has stopped, and before the engine does. Answers what waits. */
/* For a database that has been replaced. The old history must stay valid. */
void history_server_set(struct history_server *s, struct history *history);
void history_server_free(struct history_server *s);
struct history *history_server_history(struct history_server *s); /* the present one; any thread */
void history_command(struct history_server *s, struct ctl_call *c); /* as a command runs */
