/* roster.h: which nodes have a service although they do not report on it.
 *
 * A report ends with its daemon, so after a crash or a boot a node would pass for one without the
 * service. Each report therefore lists the nodes that were seen to have it. A node leaves that list
 * when its runner starts without the service. Main thread only. */
#pragma once

#include "view.h"

/* Publishes the names of this node's services. Returns an exit status. */
int roster_publish(const struct cli *cli, const GPtrArray *definitions);
/* Updates the list in this node's report. */
void roster_update(const struct view *v, json_t *report);
/* Adds the present nodes that owe a report to the view; they are behind. */
void roster_add_unreported(struct view *v);
