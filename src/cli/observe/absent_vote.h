/* absent_vote.h: what status and doctor say about the vote of a node without a daemon.
 *
 * `node` is an entry of "offline" in the daemon's status, which has the verdict of the code that
 * counts the votes (repl/quorum.h). */
#pragma once

#include "cli.h"

/* Whether the node lends its vote and has never had the tree, so that nothing is missing. */
bool absent_vote_is_voter(const json_t *node);
/* "", or a clause that begins with "; " and says whether the vote counts. Static. */
const char *absent_vote_finding(const json_t *node);
/* NULL unless the node's directory keeps its vote from counting. The daemon cannot tell a voter
 * from a host whose daemon is down, so this gives the remedy for each. g_free it. */
char *absent_vote_remedies(const struct cli *cli, const json_t *status, const json_t *node);
