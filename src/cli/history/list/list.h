/* list.h: parts of `coterie history` for other commands. The hints go to standard error, and print
 * nothing if the history cannot be read. */
#pragma once

#include "history/grouping.h"

/* With the keys of `history --json`, and the paths of these rows. `message` may be NULL. */
json_t *list_change_json(const struct user_change *c, const GList *rows, const char *message);
/* The session's path, from that position to the present; NULL if the daemon does not answer. */
json_t *list_range_json(const struct session *s, struct position from);
GList *list_change_rows(const struct user_change *c); /* one per path, sorted; g_list_free it */
/* Where this node's history begins: as a line on standard output; as in `history --json`. */
void list_print_begin(const struct session *s);
json_t *list_begin_json(const struct session *s);

/* Names the target of the session's path, if that is a symlink and the target has changed after
 * `since` (a WHEN, or ""). With `entries`, does so for the symlinks below a directory too. False:
 * it named none. */
bool list_changed_targets(const struct session *s, const char *since, bool entries);
/* Names the first of s->links that led elsewhere at `since`, and then returns `exit`; else 0. */
int list_check_links(const struct session *s, const char *since, int exit);
