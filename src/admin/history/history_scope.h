/* history_scope.h (private to admin): what a query shows to a member of the control group.
 *
 * The top must be a permitted path, or a directory above a grant, of which only the permitted paths
 * below it are shown. For the user, the history begins at the grant's start. */
#pragma once

#include "history_page.h"

/* After the view was opened. False: the call was answered. */
bool query_scope_open(struct query *q);
bool query_scope_permits(const struct query *q, const char *path); /* always, without a scope */
/* As history_view_next. */
errint_t query_scope_next(struct query *q, const char *cursor, struct position after,
                          struct history_path *ret);
/* As history_state_encode, without what the user could not read on the mount. */
void query_scope_put_state(struct query *q, const struct path_state *state);
/* Before an answer with anything from the tree or its history. False: the call was answered. */
bool query_scope_holds(struct query *q);
