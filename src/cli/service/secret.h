/* secret.h: keeps the private parts of reports from all but root, on all nodes.
 *
 * The secret is corosync's key, which root on every node has. A standalone daemon, or a cluster
 * without a key, gets a random one in the run directory, so each node can read only its own parts.
 * Main thread only. */
#pragma once

#include "cli.h"

bool secret_is_shared(void); /* the caller can use corosync's key */
/* Both return a text to g_free, or NULL if the caller cannot read the secret. */
char *secret_seal(const struct cli *cli, bool clustered, const char *text);
char *secret_open(const struct cli *cli, bool clustered, const char *sealed);
