/* echo.h (private to repl): finds out that this node is up to date, without an operation
 * (protocol.md, rule 25).
 *
 * The node sends an empty TRAFFIC, which takes no position and reaches no disk. When that comes
 * back, the node has all that its ring had delivered anywhere before. A corosync that was paused
 * may still have the token of a ring that the others have left, and delivers its own message with
 * it. It gets no further token, so a second trip shows that the ring is whole. A datagram from
 * every other member (direct.h) replaces the trips if one of them is enough, or if the request has
 * SUBMIT_BY_DATAGRAMS.
 *
 * The machine owns the struct. */
#pragma once

#include "machine.h"

struct echoes *echoes_new(void);
void echoes_free(struct echoes *t);

void echo_request(struct repl *r, const struct repl_event *ev);
void echoes_pump(struct repl *r);                       /* after each event */
void echoes_refuse(struct repl *r, enum refusal which); /* with -EROFS */
uint64_t echoes_next_check(const struct repl *r);       /* 0: none waits for datagrams */
bool echoes_are_patient(const struct repl *r);          /* all that wait */
size_t echoes_count(const struct repl *r);
uint64_t echoes_oldest_ms(const struct repl *r); /* UINT64_MAX: there is none */
