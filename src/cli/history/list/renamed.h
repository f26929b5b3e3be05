/* renamed.h: finds the directories that were renamed between the two sides of a comparison.
 *
 * A directory counts as renamed if its old path is gone and its new path is new. Where one took the
 * place of another, the reader wants to see how the files at that path differ. Main thread only. */
#pragma once

#include "history/session.h"

struct renamed;
/* `changes` is the session's last comparison, and must outlive the result. Also asks for the other
 * end of a rename into or out of the session's path; if that fails, those are not found. */
struct renamed *renamed_find(struct session *s, GTree *changes);
void renamed_free(struct renamed *r);
DEFINE_FREEP(renamed_free, struct renamed)

/* For a path in or of a renamed directory: the same entry under the directory's other name, if it
 * exists under both. Otherwise NULL. */
struct path_change *renamed_partner(const struct renamed *r, const struct path_change *c);
/* Whether these partners were renamed themselves, and not only a directory above them. */
bool renamed_itself(const struct renamed *r, const struct path_change *old,
                    const struct path_change *new);
