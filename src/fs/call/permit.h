/* permit.h: repeats the kernel's checks of ownership with the attributes that the tree has now.
 *
 * The kernel is made to fetch new attributes before their change is acknowledged
 * (fuse/cache/refresh.h). But it may have checked a call just before that, or on a node that was
 * behind, and fetching can fail. So a caller who is not the present owner has to have the
 * capability that the call needs. If /proc does not show the caller, the kernel's verdict stands,
 * except for a former owner.
 *
 * A chown may still be ordered between this check and the call's operation. From feature level 4,
 * an owner's operation therefore says that it needs the ownership (op.as_owner).
 *
 * Private to fs. Any thread, with no lock held. */
#pragma once

#include "fs/call.h"

/* -EPERM, -EACCES. Sets caller.as_owner. `r` is only asked for the credentials. */
errint_t permit_call(struct fs *fs, struct fs_call *call, struct fs_reply *r);
/* Whether the mode and the ACL grant `want` (R_OK, W_OK, X_OK), without any capability. */
bool permit_access(struct fs *fs, const struct attr *a, const struct fs_credentials *who,
                   unsigned want);
