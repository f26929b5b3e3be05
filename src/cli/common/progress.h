/* progress.h (private to cli): what a command says while it lasts: one line on standard error that is written over, where that is a
 * terminal,
 * --json was not given, and more than a second has passed. A thread draws it, so it goes on while the command waits or computes. One at a
 * time: there is one terminal. All functions are the main thread's. */
#pragma once

#include "cli.h"

enum progress_unit { PROGRESS_SHARE /* a bar and its percentage */, PROGRESS_BYTES /* and how many */ };
/* A step of the command begins; the first one begins the time that is shown. total 0: nobody knows how much there is. Nothing is allocated
 * where nothing will be shown. */
void progress_step(const struct cli *cli, const char *doing, uint64_t total, enum progress_unit unit);
void progress_done(uint64_t done); /* so much of the total; cheap */
void progress_end(void);           /* the line is taken away; also where there was no step */
bool progress_active(void);        /* between a first step and the end, and shown if it lasts */

/* Behind the line, once a second, by the thread that draws: what the daemon says of it, say. It must come back soon: the end waits for it.
 */
#define PROGRESS_TOLD 160u
typedef void (*progress_tell_fn)(void *ctx, char buf[PROGRESS_TOLD]);
void progress_ask(progress_tell_fn tell, void *ctx); /* until the end */

/* Around everything else that is written to the terminal meanwhile. */
void progress_pause(void);
void progress_resume(void);
