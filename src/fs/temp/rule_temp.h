/* rule_temp.h: path rules for files under a temporary name, which apply does not see yet. Private
 * to fs; any thread, with the state's lock. */
#pragma once

#include "fs/fs.h"

/* Checks and adjusts an edit of an orphan, as rule_edit_orphan does; 0 for other orphans. */
errint_t rule_temp_edit(struct fs *fs, const struct tree *t, struct op *op);
