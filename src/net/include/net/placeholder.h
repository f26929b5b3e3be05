/* placeholder.h: keeps a node's place in the process group while its daemon restarts.
 *
 * A placeholder is a member that sends no messages. The others wait for its STATE, so they
 * acknowledge no write and release none of the node's locks until it leaves or is expelled. It must
 * be in another process than the daemon, and leaves by itself when another process of its node
 * joins.
 *
 * One thread starts and stops it. It owns one thread. */
#pragma once

#include "base/base.h"

struct placeholder;

/* Returns when it is a member. network: as in net_corosync_config, but borrowed. -ENOTCONN:
 * corosync cannot be reached, or has not admitted it in time. */
errint_t placeholder_start(const char *group, int network, struct placeholder **ret);
void placeholder_stop(struct placeholder *p); /* NULL is fine */

/* In the restarted daemon, before the transport starts: this process is not a second daemon of the
 * node. */
void placeholder_expect(pid_t pid);
bool placeholder_is_expected(uint32_t pid);
