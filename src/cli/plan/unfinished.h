/* unfinished.h: decides whether a directory that an interrupted extraction may have left can get
 * the source's rights without consent.
 *
 * Its mode, INODE_UNFINISHED, does not prove that: anybody can give it to a private directory. So
 * the directory must also hold nothing but what the source has there. Private to plan. Main thread
 * only. */
#pragma once

#include "exposure/exposure.h"

struct unfinished;
struct unfinished *unfinished_new(void);
void unfinished_free(struct unfinished *u);

/* One with that mode, which is added to the exposure too. */
void unfinished_add_directory(struct unfinished *u, const char *path);
/* Any path of the source. `now` is from present_rights. */
void unfinished_add_member(struct unfinished *u, const char *path, const struct txn_node *now,
                           const struct txn_node *source, bool is_hard_link);

/* Excuses the directories that hold nothing else. If another one would be opened, returns a line
 * that says why it is not excused, to g_free; else NULL. */
char *unfinished_excuse(struct unfinished *u, struct exposure *x, int top, const char *shown_top);
