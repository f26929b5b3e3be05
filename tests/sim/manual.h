/* manual.h: the checkers for what the manual says of an administrator's moves (administrator.h).
 *
 * - "writable": where the manual says that a ring can write, a write succeeds there in time.
 * - "running": a side that alone has running nodes takes nothing over, and keeps its locks.
 * - "surviving-tree": when trees meet, keeping another one would not have done less harm.
 *
 * All go by what has really happened (history.h), and not by what the nodes announce. */
#pragma once

#include "node.h"

struct manual *manual_new(struct sim *s); /* release with free() */

/* Each node that can write takes a lock of its own, or releases it. */
void manual_set_locks(struct manual *m, bool held);
/* No request is under way when a move begins. */
void manual_move_begins(struct manual *m);
/* No message has been delivered since. `forced` is the node of a `force-quorum`, or NULL. */
void manual_move_made(struct manual *m, struct node *forced);
/* Call it again and again after a move. True: the move has been judged. */
bool manual_is_settled(struct manual *m);
