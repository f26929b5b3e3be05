/* target_state.h: a service's directory of records: what is installed, and the turn that is open.
 * Problems are as in target.h. Main thread only. */
#pragma once

#include "rollout/target_record.h"

struct target_state {
        char *directory, *contents;
        GTree *installed;       /* by the last turn that succeeded; empty if that is unknown */
        GTree *pending, *found; /* what an open turn installs and replaces; else NULL */
        bool lost_turn;         /* a turn is open, but its record is damaged */
        bool is_running;        /* a turn is open, and its process may still end it */
        char *damage;           /* the problem with a damaged record */

        /* The rest is private. */
        int lock;
        bool is_version_1;
        const char *turn_name;
        struct target_digest base, pending_base;
        GPtrArray *unflushed;
};
void target_state_done(struct target_state *s);
#define TARGET_STATE(name) CLEANUP(target_state_done) struct target_state name = {.lock = -1}

/* Takes no lock. The listings are usable after a problem too. */
char *target_state_read(struct target_state *s, const char *service);
/* Also keeps all other writers out, of any service, since services may share a target. */
char *target_state_lock(struct target_state *s, const char *service);
bool target_state_is_being_written(const struct target_state *s);
GTree *
target_state_current(const struct target_state *s); /* what the targets should hold; borrowed */
bool target_state_is_up_to_date(const struct target_state *s,
                                GTree *files); /* recording it changes nothing */

/* Marks the service's turn as this process's, until it ends or calls target_state_leave_turn.
 * -EAGAIN: it is another's. Without a directory of records, nothing happens. */
errint_t target_state_enter_turn(const char *directory);
char *target_state_await_turn(const char *service); /* the same; call it before target_state_lock */
void target_state_leave_turn(void);

/* A turn begins in two steps, so that its own files can be written in between and share the flush.
 * target_state_prepare stores the contents of both listings, those of `found` from the targets.
 * Nothing in a target may change before target_state_begin. */
char *target_state_prepare(struct target_state *s, GTree *files, GTree *found);
char *target_state_begin(struct target_state *s);
char *target_state_confirm(struct target_state *s); /* `pending` becomes `installed` */
char *target_state_abandon(struct target_state *s); /* `installed` stays; needs no space */
/* Removes the contents that are not needed, and has the next turn do so when it has succeeded. */
char *target_state_sweep(struct target_state *s);
char *target_state_remove(const char *service); /* all records of turns, even unreadable ones */
