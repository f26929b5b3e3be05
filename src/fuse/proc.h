/* proc.h: what /proc says about callers and about the daemon's threads. Private to src/fuse. */
#pragma once

#include "fs/fs.h"

/* fs_reply_ops.credentials. The caller must still be waiting for its reply. */
bool edge_credentials(const struct fs_caller *caller, struct fs_credentials *ret);

int thread_state_open(void); /* for the calling thread; -1 on failure */
/* 'R', 'S', 'D', ... from "4711 (coteried) R 1 ..."; '?' if it is unknown. */
char thread_state(int fd);
