/* conflict_alarm.h: tells every node which nodes hold open conflict records.
 *
 * A holder announces its count in the cluster log, which every node stores; the latest entry about
 * a node counts. Nodes remember what they have read and repeat an entry that rolls out of the log,
 * so the alarm outlasts its holder. Any thread may call, but not from the engine's hooks. The
 * object borrows the arguments of conflict_alarm_new and must outlive the engine. */
#pragma once

#include "admin/cluster.h"
#include "engine/conflicts.h"

struct conflict_alarm;
struct conflict_holder {
        uint32_t node;
        uint64_t records;
};
#define CONFLICT_HOLDERS_MAX (2 * REPL_MEMBERS_MAX) /* members, and nodes that were removed */
struct conflict_holders {
        struct conflict_holder items[CONFLICT_HOLDERS_MAX];
        size_t n;
};

struct conflict_alarm *conflict_alarm_new(const struct cluster *cluster, struct shared_state *state,
                                          struct conflicts *conflicts);
void conflict_alarm_free(struct conflict_alarm *a);
/* Brings the cluster log up to date. Returns the milliseconds until the next call, or -1. */
int conflict_alarm_tick(struct conflict_alarm *a);
/* Includes this node if it holds records. */
void conflict_alarm_holders(struct conflict_alarm *a, struct conflict_holders *ret);
void conflict_alarm_command(struct conflict_alarm *a, struct ctl_call *c);
