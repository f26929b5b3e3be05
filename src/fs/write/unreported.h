/* unreported.h: keeps a barrier from confirming changes that were answered early and then lost.
 *
 * Their writers may have closed the files long ago. So, as with a failed write-back on a local
 * disk, the loss is reported once: by the next barrier of any kind, by the next `coterie sync`, and
 * by the next fsync of each file and directory on a lost path.
 *
 * Private to fs, with the rest of its interface in fs/fs.h. Any thread; its lock is a leaf. */
#pragma once

#include "base/base.h"

struct unreported;
struct unreported *unreported_new(void);
void unreported_free(struct unreported *u);
