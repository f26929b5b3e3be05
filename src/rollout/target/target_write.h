/* target_write.h: carries out a plan (target_plan.h) on the local disk. Problems are as in
 * target.h. The caller keeps other installations out. Main thread only. */
#pragma once

#include "mounted/mounted.h"
#include "rollout/target_plan.h"

struct saved_files {
        char *directory; /* a new one, made if a local file has to be saved */
        unsigned n;
        GPtrArray *conflicts; /* as in struct target_outcome */
};

struct target_write {
        const char *contents; /* the directory of target_contents.h */
        struct saved_files *saved;
        struct saved_files *own_work; /* needed if an installed file has `is_own_work` */
        /* If set, it is called when the new files are written and no target has changed yet. */
        char *(*begin)(void *ctx);
        void *ctx;
};

/* What the step puts there, with its content and xattrs; all zeros for a removal. */
char *target_write_node(const char *contents, const struct target_step *step,
                        struct mounted_state *ret);
/* Tidies up after an interrupted target_write. Call it before making a plan of these listings. */
char *target_write_clean_up(const struct target_write *w, GTree *installed, GTree *wanted);
/* On success, everything is flushed. After a failure, some of the steps may have been made. */
char *target_write(const struct target_write *w, const struct target_plan *plan);
