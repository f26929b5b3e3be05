/* keeper_socket.h: the guardian's end of the socket that guardian/keeper.h describes. */
#pragma once

#include "guardian/keeper.h"

/* Replaces an earlier socket. The daemon calls both, while it holds the run directory's lock. */
errint_t keeper_listen(const char *run_dir, int *ret);
void keeper_unlink(const char *run_dir);

/* Accepts a client and sends it the offer, whose socket is the listener. Returns the client's
 * socket, or -1. */
int keeper_accept(const struct keeper_offer *o);

enum keeper_answer {
        KEEPER_UNDECIDED,
        KEEPER_PROGRESSING,
        KEEPER_LEFT,
        KEEPER_COMMITTED,
        KEEPER_REFUSED
};
/* Does not wait. A commit is confirmed before this returns. */
enum keeper_answer keeper_hear(int client);
