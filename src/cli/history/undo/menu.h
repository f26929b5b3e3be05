/* menu.h: the numbered list of recent changes that `coterie undo` shows on a terminal.
 *
 * Number 1 is the change that `y` takes back. The repetitions of a change share a line (repeats.h).
 * Each still has a number, so that any of them can be chosen, and the line shows their range.
 *
 * The list is read in a session of its own: the renames of older changes bring further paths into
 * it, and those must not alter what `y` does. Main thread only. */
#pragma once

#include "history/list/recent.h"

struct menu;
/* `last` has read the change that gets number 1, and nothing after `seen` is listed. Returns an
 * exit status, after printing one line if it is not 0. */
int menu_read(const struct recent *last, struct position seen, struct menu **ret);
void menu_free(struct menu *m);
DEFINE_FREEP(menu_free, struct menu)

unsigned menu_count(const struct menu *m);  /* the highest number */
struct recent *menu_recent(struct menu *m); /* its rows and its session; `m` owns them */
struct user_change *menu_change(const struct menu *m, unsigned number);
/* Of the change that has made this row, which may be from another listing; 0: it is not listed. */
unsigned menu_number_of(const struct menu *m, const struct row *row);

bool menu_same_line(const struct menu *m, unsigned number, unsigned other);

/* Prints the changes from `first` to `last`, which share a line. */
void menu_print_range(const struct menu *m, unsigned first, unsigned last);
/* Prints all, under a heading. The newest comes last, next to the question, where it stays on a
 * small screen. */
void menu_print(const struct menu *m);
