/* target_write.h: brings the local disk to a wanted state of target_files.h. Problems are as in
 * target.h. The caller keeps other installations out. Main thread only. */
#pragma once

#include "rollout/target_files.h"

struct target_write {
        GTree *wanted;
        GTree *installed, *pending; /* what Coterie may have put there before; not NULL */
        const char *only;           /* if set, just the paths at, above and below this one */
        const char *saved;          /* a new directory, made if a local file has to be saved */
        unsigned n_saved;
};

/* The entries that have to change; a mode of 0 removes. *ret is always set. */
char *target_write_plan(const struct target_write *w, GTree **ret);
GPtrArray *target_write_roots(const struct target_write *w); /* the targets; borrows the paths */
/* Also cleans up after an interrupted call. On success, everything is flushed. */
char *target_write(struct target_write *w);
