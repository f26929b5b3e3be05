/* allocations.h: remembers what fallocate(2) has allocated, for st_blocks.
 *
 * Zeros take no room in the tree, so such a range is a hole like any other. But programs look at
 * st_blocks to learn whether the call has worked: rsync leaves a surplus byte in the file if it
 * seems not to have. So this node counts the range until it is cut off or punched, or another node
 * changes the file. Nothing of this is replicated or stored.
 *
 * Private to fs. Any thread. Its lock comes last. */
#pragma once

#include "core/attr.h"
#include "core/change.h"

struct allocations;
struct fs;

struct allocations *allocations_new(void);
void allocations_free(struct allocations *all);

/* If a file has very many ranges, they count as the one that covers them. */
void allocations_add(struct allocations *all, uint64_t ino, uint64_t offset, uint64_t length);
void allocations_cut(struct allocations *all, uint64_t ino, uint64_t offset, uint64_t length);
void allocations_forgotten(struct fs *fs, uint64_t ino); /* by the kernel; with no lock held */
void allocations_clear(struct allocations *all);
void allocations_changed(struct allocations *all, const struct change_set *changes, bool local);
void allocations_show(struct allocations *all, struct attr *a); /* raises a->blocks */
