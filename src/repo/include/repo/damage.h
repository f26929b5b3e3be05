/* damage.h: for each chunk that could not be read, the backups and paths that need it. */
#pragma once

#include "repo/snapshot.h"

struct damage {
        struct repo_id chunk;
        const char *fault;  /* as chunks_fault gives it */
        GPtrArray *backups; /* const struct backup *, oldest first */
        GTree *paths;       /* keys: those of all these backups. None: only a database needs it */
};

/* ret: struct damage *. It points into `c` and `backups`. */
errint_t damage_report(struct chunks *c, GArray *backups, GPtrArray **ret);
