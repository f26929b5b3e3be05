/* crash.h: takes over the FUSE connection of a daemon that has crashed.
 * For the main thread; src/daemon/restart/recover.c has an overview. */
#pragma once

#include "base/crash_table.h"
#include "fuse/fuse.h"

/* Whether the table's mount is the topmost one at this path. */
bool fuse_crash_is_mounted(const struct crash_view *v, const char *mountpoint);
/* Encodes what fuse_edge_save would have, for fuse_edge_adopt. `queue` is the guardian's
 * (fuse/interim.h). */
void fuse_crash_save(const struct crash_view *v, const struct crash_view *queue, struct enc *out);
/* After fuse_edge_adopt. Until fuse_edge_recover_end no request is read, and change sets are done
 * without waiting for the kernel, which shows nothing meanwhile. */
void fuse_edge_recover_begin(struct fuse_edge *e, const struct crash_view *v);
/* Brings the kernel's caches up to date, and serves. In place of fuse_edge_serve. */
errint_t fuse_edge_recover_end(struct fuse_edge *e);
