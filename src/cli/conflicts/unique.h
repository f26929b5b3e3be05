/* unique.h: finds where the tree has the names of conflict records that a `unique` rule covers.
 *
 * Such a name, as a guest's id, counts as one path wherever its file lies. A record of it cannot be
 * applied while the tree has the name in another directory. If the losing side has moved the file,
 * a second record removes it there. Main thread only. */
#pragma once

#include "apply.h"

struct unique_names;
/* Borrows both. The target needs its rules. */
struct unique_names *unique_names_new(const struct apply_target *target,
                                      const struct conflict_dir *dir);
/* Reads the directories of the mount, if one of these records is an entry with a unique name. */
void unique_names_find_holders(struct unique_names *u, const GPtrArray *records);
void unique_names_free(struct unique_names *u);
DEFINE_FREEP(unique_names_free, struct unique_names)

/* The other path at which the tree had the name of this entry then, or NULL. */
const char *unique_names_holder(const struct unique_names *u, const struct stored_conflict *s);
/* The open entry that gives the unique name of this removal to another path, or NULL. */
struct stored_conflict *unique_names_destination(const struct unique_names *u,
                                                 const struct stored_conflict *removal);
/* The path from which an open removal takes the unique name of this entry, or NULL. */
const char *unique_names_source(const struct unique_names *u, const struct stored_conflict *entry);
