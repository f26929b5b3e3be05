/* debt.h (private to repl): what this node is waiting for from each member, and for how long
 * (protocol.md, rule 11). expel.c acts on debts that last; shorter ones add up to the report of
 * slow members.
 *
 * A member can owe an answer and a flush at once. Each debt has its own clock, because a disk that
 * never completes a flush may still take writes, and its node goes on acknowledging them.
 *
 * Time is not charged to a member if the cause may lie elsewhere: the transport refuses our
 * messages, the ring delivers nothing, or this node did not run.
 *
 * Members are given by their index in the view. The machine owns the struct. */
#pragma once

#include "machine.h"

enum debt_kind { DEBT_ANSWER, DEBT_FLUSH, DEBT_KINDS };

struct debts *debts_new(void); /* release with free() */
/* Before each event: this much time has passed. Returns for how much of it the ring stood still. */
uint64_t debts_advance(struct repl *r, uint64_t elapsed_ms);
void debts_delivered(struct repl *r); /* any message */
/* After each event. Returns when the next event must come at the latest, or 0. */
uint64_t debts_update(struct repl *r);
void debts_round_ended(struct repl *r);
/* Before the members are replaced by those of `view`. */
void debts_view_ends(struct repl *r, const struct repl_event *view);
size_t debts_report(const struct repl *r, struct repl_slow ret[REPL_MEMBERS_MAX]);

void debt_progress(struct repl *r, size_t member, enum debt_kind kind);
/* A piece of a large operation has come. The member's answers are queued behind its pieces. */
void debt_piece(struct repl *r, size_t member, bool first);
/* For how long this node has waited for the member without progress. */
uint64_t debt_age_ms(const struct repl *r, size_t member, enum debt_kind kind);
void debt_expelled(struct repl *r, size_t member);
void debt_stepped_out(struct repl *r, size_t member); /* its farewell has come */
void debts_ring(struct repl *r, const struct repl_event *quorum);
void debt_joined(struct repl *r, size_t member); /* also progress */
