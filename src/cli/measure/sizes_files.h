/* sizes_files.h: the files that `bench sizes` replaces, and their removal.
 *
 * They lie in the user's directory itself, and are named .#coterie-HOST-PID-NUMBER. Such names are
 * those of editors' swap files (base/scratch.h). No node keeps versions of them, so they displace
 * nothing from the history, and `undo` never sees them. A directory of their own would get a
 * version. The temporary names end as Proxmox VE's do, so that temp_names=common covers them.
 *
 * All calls are relative to the directory's descriptor, and none follows a symlink or opens an
 * existing file. So another user may write to the directory meanwhile. */
#pragma once

#include "base/base.h"

struct bench_files {
        int dir; /* borrowed */
        char prefix[48];
        unsigned count; /* the numbers below this may exist */
};

/* With `versioned`, the names lack the leading ".#", and get versions like any other. */
struct bench_files bench_files_in(int dir, bool versioned);
errint_t bench_files_replace(struct bench_files *f, unsigned number, const void *p, size_t n);
/* Goes on after an error, and returns the first. */
errint_t bench_files_remove(struct bench_files *f);

struct bench_leftovers {
        unsigned removed;
        unsigned kept; /* of another host or user, or of a process that still runs */
};
/* Removes the files of this host's and user's runs that were killed. */
struct bench_leftovers bench_files_sweep(int dir);
