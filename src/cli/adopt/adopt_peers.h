/* adopt_peers.h: what the runners' reports tell `coterie service adopt`, which needs no ssh for
 * them. Main thread only. */
#pragma once

#include "adopt_node.h"

/* Returns a problem to g_free if nothing confirms the target that the draft has assumed. */
char *adopt_peers_refuse_guess(const struct cli *cli, const struct adopt_node *n);
/* The name of a node that runs another definition than the draft, to g_free; else NULL. One that
 * the user has written may differ, except in its exclusions if a further node is to delete. */
char *adopt_peers_other_definition(const struct cli *cli, const struct adopt_node *n);
/* Whether this node is done with what the tree holds, so that a restart installs nothing. */
bool adopt_peers_is_at_rest(const struct cli *cli, const struct adopt_node *n);
/* Whether this node's runner reports the draft's definition. */
bool adopt_peers_runs_draft(const struct cli *cli, const struct adopt_node *n);
