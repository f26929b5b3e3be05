/* roster.h: which nodes have a service although they do not report on it.
 *
 * A report ends with its daemon, so after a crash or a boot a node would pass for one without the
 * service. Each report therefore lists the nodes that were seen to have it. A node leaves that list
 * when its runner starts without the service, and has a record of it. A replaced machine has none.
 * Main thread only. */
#pragma once

#include "view.h"

#define RUNNER_READS_ONCE                                                                          \
        "the runner reads definitions only when it starts; restart coterie-service.service"

bool roster_is_defined_here(const char *service);
/* Whether that is this node, and its runner works with another definition than `d`, which may be
 * NULL. */
bool roster_runs_other_definition(const struct view *v, const struct node_report *n,
                                  const struct definition *d);
/* Publishes the names of this node's services, and withdraws the others. Returns an exit status. */
int roster_publish(const struct cli *cli, const GPtrArray *definitions);
/* Updates the list in this node's report. */
void roster_update(const struct view *v, struct report *report);
/* Adds the present nodes that owe a report to the view; they are behind. */
void roster_add_unreported(struct view *v);
/* A sentence with a remedy if the node lacks the service, or its runner is stopped; else NULL.
 * g_free it. */
char *roster_complaint(const struct view *v, const struct node_report *n);
/* Whether the node is not in the view, and has not given the service up. */
bool roster_misses(const struct view *v, uint64_t id);
char *roster_adoption_advice(const struct view *v); /* for such a node; g_free it */
