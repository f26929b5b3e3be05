/* service_report.h: the node status value in which `coterie service run` describes one service on
 * its node. The key is SERVICE_KEY and the service's name. The value is a JSON object, whose keys
 * are listed in docs/reference/rollouts.md. */
#pragma once

#define SERVICE_KEY         "coterie.service."
#define SERVICE_NAMES_KEY   "coterie.services" /* all of this node's, with spaces between them */
#define SERVICE_REMOVED_KEY "coterie.services-removed" /* those that it has given up, likewise */
#define SERVICE_WAIT_KEY                                                                           \
        "coterie.wait." /* and the name: the number of a request for health tests */

#define RUNNER_LOCK "service.lock" /* in the run directory; the runner holds it with flock(2) */
/* Beside it; the runner takes a shared lock on it first. The daemon touches it after a `forget`. */
#define RUNNER_BELL "service.bell"
/* Beside it, with the service's name: the outputs of failed checks, for `check_readers`. */
#define RUNNER_OUTPUTS "check-output."

/* What outlasts a boot is in DATABASE SERVICE_RECORDS "/" NAME SERVICE_RECORD_SUFFIX. */
#define SERVICE_RECORDS       "-rollouts"
#define SERVICE_RECORD_SUFFIX ".json"
