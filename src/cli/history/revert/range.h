/* range.h: a change that is given by two positions, for `coterie undo --from --to`.
 *
 * Its paths are those at or below the session's that differ between the two states, so it needs
 * none of the rules in grouping.h. An undo prints such commands for finishing it and for taking it
 * back. Main thread only. */
#pragma once

#include "history/grouping.h"

/* Gives the `paths` of a struct user_change; of their rows, only `version.what` is set. Fails if
 * undoing them would lose a later change, up to the end of the session's span. Returns an exit
 * status, after printing one line if it is not 0. */
int range_read(struct session *s, const char *from, const char *to, GHashTable **ret_paths);

/* A path of the change that is neither as the change left it, nor back at its state before the
 * change or at `undone`, which is before its last part; or NULL. g_free it. */
int range_changed_since(struct session *s, const struct user_change *change, struct position undone,
                        char **ret_path);

/* The command that undoes a range; g_free it. A `to` of zeros is the present. *ret_wider: it also
 * changes paths for which `is_meant` is false, or the history could not be read to rule that out.
 */
char *range_undo_line(const struct session *s, struct position from, struct position to,
                      bool (*is_meant)(const void *ctx, const char *path), const void *ctx,
                      bool *ret_wider);
