/* handed_on.h: the options that `cluster add` passes from a member to the new node: direct_port and
 * control_group. What the new node's own file sets always stays. Private to the command.
 *
 * A request (setup.h) has `direct_port` (0: none), `control_group` ("": none) and `group_name`,
 * which is what the member calls that group if the option is a number. The reply's `settings` has
 * the first two as the node sets them, and `group_problem` if it refuses the group. */
#pragma once

#include "host.h"

/* On the member: adds the options in its daemon's status to the request. */
void handed_on_offer(const json_t *status, json_t *request);
/* On the new node: decides what to set, and adds that to the reply. The result points into the
 * request. */
struct host_settings handed_on_take(const struct host *h, const json_t *request, json_t *reply);
/* On the member: prints what `node` has made of them, or would. */
void handed_on_report(const struct cli *cli, const json_t *status, const json_t *reply,
                      const char *node, bool dry_run);
