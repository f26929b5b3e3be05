/* credentials.h: what a request does not say about its caller, from /proc. Private to src/fuse. */
#pragma once

#include "fs/fs.h"

/* fs_reply_ops.credentials. The caller must still be waiting for its reply. */
bool edge_credentials(const struct fs_caller *caller, struct fs_credentials *ret);
