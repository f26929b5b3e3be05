/* lazy_paths.h: which operations the option lazy_paths allows to reach the disk late.
 *
 * An operation is lazy if every path that it changes is. So a rename needs two lazy names, and a
 * file with several links is never lazy. Nor is the rename of a directory, which changes the paths
 * below it. An operation that changes nothing is lazy, or the attempts to take a lock directory
 * that another node holds would keep the disk busy.
 *
 * Any thread. The object's lock comes after the state's. */
#pragma once

#include "fs/fs.h"
#include "repl/repl.h"

struct lazy_paths;

struct lazy_paths *lazy_paths_new(void); /* without patterns, nothing is lazy */
void lazy_paths_free(struct lazy_paths *z);
/* Copies both. Returns whether the patterns have changed. */
bool lazy_paths_set(struct lazy_paths *z, const char *patterns, const char *mountpoint);
/* `path` begins with a slash, and need not exist. The caller holds the state's lock. */
bool lazy_paths_match(struct lazy_paths *z, const struct tree *t, const char *path);
/* Whether the file that a WRITE or an ADOPT is about to fill is lazy. Takes the state's lock. */
bool lazy_paths_expect(struct lazy_paths *z, struct shared_state *state, const struct op *op);
/* `f` is an EFFECT_COMMIT. Takes the state's lock. */
bool lazy_paths_cover(struct lazy_paths *z, struct shared_state *state,
                      const struct repl_effect *f);
