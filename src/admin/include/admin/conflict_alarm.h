/* conflict_alarm.h: tells every node which nodes hold open conflict records.
 *
 * A holder announces its count in the cluster log, which every node stores; the latest entry about
 * a node counts. Nodes remember what they have read and repeat an entry that rolls out of the log,
 * so the alarm outlasts its holder. A node that cannot save its records cannot write to the log
 * either: it publishes the count in its node status, and the others announce it.
 *
 * An alarm is *raised* when a node's count grows, and when a node has saved records that it could
 * not save before. One node reports that to its listener: the holder or, while the holder cannot
 * save, the synced member with the lowest id. A daemon that starts takes the alarms in the log as
 * raised.
 *
 * Any thread may call, but the engine's hooks may call only conflict_alarm_set_unsaved. The
 * object borrows the arguments of conflict_alarm_new and must outlive the engine. */
#pragma once

#include "admin/cluster.h"
#include "admin/nodekeys.h"
#include "engine/conflicts.h"

struct conflict_alarm;
struct conflict_holder {
        uint32_t node;
        uint64_t records;
        bool save_failed; /* some of the records are only in the node's tree */
};
#define CONFLICT_HOLDERS_MAX (2 * REPL_MEMBERS_MAX) /* members, and nodes that were removed */
struct conflict_holders {
        struct conflict_holder items[CONFLICT_HOLDERS_MAX];
        size_t n;
};

struct conflict_listener {
        void (*raised)(void *ctx, const char *text); /* called by conflict_alarm_tick */
        void *ctx;
};

struct conflict_alarm *conflict_alarm_new(const struct cluster *cluster, struct shared_state *state,
                                          struct conflicts *conflicts, struct nodekeys *nodekeys);
void conflict_alarm_free(struct conflict_alarm *a);
/* Sets the number of records that this node has failed to save; 0 clears the failure. */
void conflict_alarm_set_unsaved(struct conflict_alarm *a, size_t records);
bool conflict_alarm_save_failed(const struct conflict_alarm *a);
bool conflict_alarm_is_clear(const struct conflict_alarm *a); /* this node has no open record */
/* Main thread only. Brings the cluster log up to date. Returns the milliseconds until the next
 * call, or -1. */
int conflict_alarm_tick(struct conflict_alarm *a, const struct conflict_listener *listener);
/* Includes this node if it holds records. */
void conflict_alarm_holders(struct conflict_alarm *a, struct conflict_holders *ret);
void conflict_alarm_command(struct conflict_alarm *a, struct ctl_call *c);
