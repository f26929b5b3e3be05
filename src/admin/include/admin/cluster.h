/* cluster.h: this node's place in the cluster: founding one, quorum details, and why the node is
 * read-only.
 *
 * Any thread may call. A struct cluster is immutable and borrows the engine and the transport. */
#pragma once

#include "core/cluster_id.h"
#include "ctl/server.h"
#include "engine/engine.h"

struct cluster {
        struct engine *engine;
        struct net *net;
        const char *db;
        bool standalone; /* net is the loopback transport */
};

/* Returns false on a standalone node. */
bool cluster_info(const struct cluster *cluster, struct net_cluster_info *ret);
/* "node 2 (two)", or "node 2" if it has no name. Returns buf. */
#define CLUSTER_LABEL_SIZE 280u
const char *cluster_label(const struct cluster *cluster, uint32_t node,
                          char buf[CLUSTER_LABEL_SIZE]);
enum reason_form {
        REASON_SHORT, /* scripts compare it with a fixed text, such as "no quorum" */
        REASON_FULL,  /* it goes on with the awaited nodes, and with force-quorum if that helps */
};
/* Why the node is not writable, or "". Returns whether that begins with s->repl.reason. */
bool cluster_reason(const struct cluster *cluster, const struct engine_status *s,
                    enum reason_form form, char *buf, size_t size);
/* Fails the call, adding the reason to -EROFS. `what` prefixes the message unless it is "". */
void cluster_fail_call(const struct cluster *cluster, struct ctl_call *c, errint_t error,
                       const char *what);
struct audit;
void cluster_command(const struct cluster *cluster, struct audit *audit, struct ctl_call *c);
/* Tries once, and answers at once; the client repeats the call. The random `token` gives the new
 * cluster its id, and so tells the client whether it was the one that founded it. */
void founding_command(const struct cluster *cluster, struct ctl_call *c, const char *token);
/* For the main thread: publishes or withdraws IMPORT_VERSION_KEY (ctl/import_status.h). */
struct nodekeys;
void founding_announce_import(const struct cluster *cluster, struct shared_state *shared,
                              struct nodekeys *nodekeys);
void upgrade_command(const struct cluster *cluster, struct ctl_call *c);
/* Takes the next step towards a writable node and answers at once; the client repeats the call.
 * With `if_quorate`, it fails unless corosync has a quorum, and never changes corosync's votes. */
void absent_force_command(const struct cluster *cluster, struct audit *audit, struct ctl_call *c,
                          bool if_quorate);
