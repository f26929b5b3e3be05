/* handle_table.h: the numbers by which the kernel names open files. Unlike addresses, they stay
 * valid when another process takes over the mount.
 *
 * Private to fs. There is one table per process; any thread may call. Its lock is a leaf. */
#pragma once

#include "base/base.h"

struct handle;

/* Gives h the number fh, or a new one if fh is 0. Returns the number. */
uint64_t handle_table_add(struct handle *h, uint64_t fh);
void handle_table_remove(uint64_t fh);
bool handle_table_is_free(uint64_t fh);        /* valid, and not in use */
struct handle *handle_table_find(uint64_t fh); /* NULL: there is none */
/* The handle must exist. */
struct handle *handle_of(uint64_t fh);
