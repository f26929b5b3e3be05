/* access.h: who may ask what over the control socket. Of the server alone. */
#pragma once

#include "ctl/server.h"

/* Does whoever is at the other end of fd get answers at all? Root and our own user as such, members of the group as readers: with their
 * first or any other of their groups, as they were when they connected. */
bool access_peer(int fd, uint32_t gid, struct ctl_peer *ret);
bool access_reads(const struct ctl_command *command, const struct ctl_request *request);
bool access_delegates(const struct ctl_command *command, const struct ctl_request *request);
/* The socket's group and mode; CTL_NO_GROUP: 0600. On failure it is that. */
errint_t access_set_group(const char *path, uint32_t gid);
