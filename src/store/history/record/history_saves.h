/* history_saves.h (private to store): which operations belong to one save of a file.
 *
 * Programs save in several steps, and no operation says where a save ends. A step continues a save
 * if it destroys nothing and is one of these:
 * - The process that has just deleted or renamed a file puts another under its name (vim,
 *   `sed -i.bak`, install, mv from another filesystem).
 * - A write without O_APPEND begins at the end of what the save has written. Its offset shows that
 *   it comes through the same descriptor, whichever program has that now (`{ a; b; } >file`).
 * - The process that created the file, or that wrote it and then set its times, changes its mode,
 *   owner or xattrs (install, `cp -p`, `rsync -a --inplace`).
 *
 * Each step is recorded with the state before it, so a wrong guess changes how versions are counted
 * and listed, but never a state. Saves are tracked in memory only: a restart in the middle of one
 * makes two versions. The caller holds history.lock. */
#pragma once

#include "core/op.h"
#include "core/state.h"
#include "core/versions.h"

struct saves;
struct saves *saves_new(void);
void saves_free(struct saves *s);

/* Call it for each operation, also if its list is empty. Returns how many operations ago the save
 * of `*ret_path` had its previous step, or 0. NULL in `*ret_path` stands for all paths of the list,
 * which are then the names of one file. */
uint64_t saves_step(struct saves *s, const struct op *op, struct position pos,
                    const struct version_list *l, const char **ret_path);
void saves_end_vacant(struct saves *s, const char *path); /* its last step was not recorded */
void saves_end_all(struct saves *s); /* after changes that saves_step has not seen */
