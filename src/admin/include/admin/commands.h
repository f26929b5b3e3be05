/* commands.h: the command table of the control socket.
 *
 * Commands run on the control thread; those of readers on a second one.
 * The context of the control server must be a struct
 * command_targets. Only the dispatcher sees it: each module is passed its own object. The
 * targets are borrowed until every call has been answered. */
#pragma once

#include "admin/audit.h"
#include "admin/conf_installer.h"
#include "admin/eraser.h"
#include "admin/feed.h"
#include "admin/history.h"
#include "admin/images.h"
#include "admin/leases.h"
#include "admin/messages.h"
#include "admin/nodekeys.h"
#include "admin/report.h"

struct command_targets {
        const struct cluster *cluster;
        struct shared_state *state;
        struct fs *fs;
        struct trace_ring *trace;
        const struct report_sources *report;
        struct mount_settings *settings;
        struct messages *messages;
        struct audit *audit;
        struct conflict_alarm *alarm;
        struct conf_installer *installer;
        struct nodekeys *nodekeys;
        struct feed_server *feed;
        struct history_server *history;
        struct eraser *eraser;
        struct lease_server *leases;
        struct images *images;
        struct scrubber *scrubber;
        bool is_profile;
        void (*stop)(void *ctx, int client); /* requests a shutdown; must not block. Takes the
                                                connection, as restart does */
        /* Requests a restart; must not block. Takes the client's connection, and answers there. */
        void (*restart)(void *ctx, int client, uint64_t timeout_ms);
        void *stop_ctx; /* for both */
};

extern const struct ctl_command daemon_commands[];
extern const size_t daemon_commands_n;

#define RULE_USAGE                                                                                 \
        "rule add NAME TEXT [replace] [fix] [USERS] | remove NAME [fix] [USERS] | faults [USERS] " \
        "| list"

/* The daemon looks up no accounts here, so USERS says to whom a rule can hand a directory over:
 * with `outsiders=UID,UID…` to all users but those, and with `take-back` to all. Without it, that
 * depends on whether there is a control group. `faults` answers with a JSON array of objects, with
 * "finding" and "remedy", about such directories. */
void rules_command(const struct command_targets *t, struct ctl_call *c);

/* `acl-inodes` answers with a JSON array of the inodes that have an ACL, or fails if they are too
 * many. Through the mount, that takes a request for each file. */
void acl_inodes_command(const struct command_targets *t, struct ctl_call *c);

/* `txn TABLE-LENGTH` comes with a memfd, sealed against writing and shrinking, that holds the
 * contents and the table of a transaction (core/txn.h). The answer comes when that is stable or
 * refused; its body is the number of steps, in decimal. With `dry-run` as a second word, it is
 * only checked against this node's tree. */
void txn_command(const struct command_targets *t, struct ctl_call *c);

/* `delegated-txn` is the same for a member of the control group, whose bytes follow in a frame. It
 * is refused unless core/delegation.h admits it. */
void delegated_txn_command(const struct command_targets *t, struct ctl_call *c);

/* `delegation PATH DIRECTORY` fails unless the caller may use PATH. If a rule is missing, the
 * message names one for DIRECTORY, provided that this is vacant (core/delegation.h). With
 * `or-above`, a directory above one of the caller's passes too, with a message that says so. */
void delegation_command(const struct command_targets *t, struct ctl_call *c);

/* `catch-up` sends this node's gathered writes, and is answered when the node shows every change
 * that had returned on any node before. It changes nothing, but needs a quorum. At feature level 1
 * it only sends the writes. */
void catch_up_command(const struct command_targets *t, struct ctl_call *c);
/* The same as a step of another command. `done` is called on any thread: with true, or with false
 * after the call was answered. */
void catch_up_then(const struct command_targets *t, struct ctl_call *c,
                   void (*done)(void *ctx, bool succeeded), void *ctx);

/* `events [SINCE]` answers at once with the change feed's lines after that position, if one is
 * given, and a last line of JSON: "position" is the next SINCE, "complete" is false if lines were
 * left out, and "node" and "pid" are those that the caller's own events have. A member of the
 * control group gets only the events of permitted paths. */
void events_command(const struct command_targets *t, struct ctl_call *c);
