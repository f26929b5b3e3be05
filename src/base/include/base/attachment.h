/* attachment.h: send(2) and recv(2) with an optional descriptor (SCM_RIGHTS). Any thread. */
#pragma once

#include "base/base.h"

/* `attached` may be -1. Raises no SIGPIPE. */
ssize_t attachment_send(int socket, const void *p, size_t n, int attached);
/* Takes a descriptor only if *attached is -1; others, and all with NULL, are closed. */
ssize_t attachment_receive(int socket, void *p, size_t n, int *attached);
