/* pager.h: sends standard output through $PAGER, by default less. Main thread only.
 *
 * While the pager runs, it alone uses the terminal. Messages for the terminal are held back until
 * it has ended, so that quitting early hides none. ^C is the pager's business, and other signals
 * wait for it too. After the user has quit, writes fail: see pager_was_quit. */
#pragma once

#include "cli.h"

/* Does nothing with --json or --no-pager, in a script (typed.h), or unless standard output is a
 * capable terminal. */
void pager_begin(const struct cli *cli);
bool pager_was_quit(void); /* more output would be in vain */
/* Waits for the pager, if there is one. Returns `exit`, or a failure if the pager has failed. */
int pager_end(const struct cli *cli, int exit);
/* The descriptor that stands for what standard output was before pager_begin. */
int pager_destination(void);
