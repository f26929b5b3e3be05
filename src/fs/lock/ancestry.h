/* ancestry.h: the processes that a lock was granted to, and whether a caller descends from them.
 *
 * Private to fs. Any thread. The functions that take `fs` ask the backend about processes, so no
 * lock may be held for them. */
#pragma once

#include "fs/fs.h"

/* Process ids; 0: unknown. */
struct grantees {
        int32_t locker, opener;
};

#define ANCESTRY_MAX 64u
/* A process, its parent, and so on. */
struct ancestry {
        int32_t pids[ANCESTRY_MAX];
        size_t n;
};

struct fs_process process_with(struct fs *fs, int32_t thread);
void ancestry_of(struct fs *fs, int32_t pid, struct ancestry *ret);
struct grantees grantees_of(struct fs *fs, int32_t locker, int32_t opener);

bool grantees_equal(struct grantees a, struct grantees b);
bool grantees_cover(struct grantees who, const struct ancestry *caller);
/* Generations from the caller up to the nearer grantee; caller->n if it descends from neither. */
size_t grantees_distance(struct grantees who, const struct ancestry *caller);
