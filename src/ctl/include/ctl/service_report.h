/* service_report.h: the node status value in which `coterie service run` describes one service on
 * its node. The key is SERVICE_KEY and the service's name. The value is a JSON object:
 *
 *   phase     one of the PHASE_ words
 *   paths     of the tree, as resolved on that node
 *   change    the change of those paths that the phase refers to (cli/service/paths.h)
 *   loaded    the state that the service runs, or "" if that is not known
 *   position  at which it was loaded
 *   good      the last position whose state all nodes were seen to run, or ""
 *   still_good  a later position with that state, for when the history has lost `good`
 *   nodes     the ids of the nodes that have the service (cli/service/roster.h)
 *   first     true: the service may be broken, so the other nodes let this one go first
 *   beat      grows every second while the runner has work, to show that it is alive
 *   problem   PHASE_INVALID: why
 *   failure   of this node or another: node, name, step, reason, output, author, outcome; the
 *             paths and change that failed; the digest of the commands; and, after a revert, the
 *             change that this made (`after`) */
#pragma once

#define SERVICE_KEY       "coterie.service."
#define SERVICE_NAMES_KEY "coterie.services" /* all of this node's, with spaces between them */

#define PHASE_CURRENT "current"
#define PHASE_WAITING "waiting" /* for the changes to settle, a quorum or its turn */
#define PHASE_RUNNING "running" /* it has the turn */
#define PHASE_FAILED  "failed"
#define PHASE_HELD    "held" /* another node has failed */
#define PHASE_INVALID "invalid"
