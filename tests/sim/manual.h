/* manual.h: the checkers for what the manual says of an administrator's moves (administrator.h).
 *
 * - "writable": where the manual says that a ring can write, a write succeeds there in time.
 * - "surviving-tree": when trees meet, the one that the manual names survives.
 *
 * Both go by what has really happened (history.h), and not by what the nodes announce. */
#pragma once

#include "node.h"

struct manual *manual_new(struct sim *s); /* release with free() */

/* No request is under way when a move begins. */
void manual_move_begins(struct manual *m);
/* No message has been delivered since. `forced` is the node of a `force-quorum`, or NULL. */
void manual_move_made(struct manual *m, struct node *forced);
/* Call it again and again after a move. True: the move has been judged. */
bool manual_is_settled(struct manual *m);
