/* doctor.h: what the parts of `coterie doctor` share. doctor.c runs the checks and prints; doctor_node.c: the daemon, the tree, the machine;
 * doctor_disk.c: where the database lies; doctor_cluster.c: corosync and the other nodes. Private to the command. */
#pragma once

#include "cli.h"
#include "config/corosync_conf.h"

#include <limits.h>

enum level { LEVEL_OK, LEVEL_ADVICE, LEVEL_FAULT, LEVEL_UNSEEN /* could not be looked at */ };

struct doctor {
        const struct cli *cli;
        const json_t *status;       /* the daemon's; NULL: it cannot be asked */
        bool daemon_hangs;          /* it exists but does not answer, and neither would its mount */
        bool is_refused;            /* this user may not ask it */
        const char *config;         /* coterie.conf */
        const char *corosync;       /* corosync.conf */
        char db[PATH_MAX];          /* as the daemon or the configuration says; "": not known */
        char mountpoint[PATH_MAX];  /* likewise */
        bool standalone;            /* likewise */
        char *text;                 /* of corosync.conf; NULL: is not there or cannot be used */
        bool corosync_is_faulty;    /* it is there, and was reported */
        struct conf conf;           /* where text is */
        json_t *keys;               /* of it: "totem.token": "1000" */
        bool ring_moves;            /* check_ring saw the token circulate, so silence is not the network's fault */
        json_t *findings;
        struct table *table;
        unsigned faults;
};
/* For a call that has failed with this errno: what the user may not examine is no fault. */
enum level level_of_error(int error);
#define AS_ROOT "run this as root"
void found(struct doctor *d, enum level level, const char *check, const char *advice, const char *fmt, ...)
        __attribute__((format(printf, 5, 6)));
static inline const json_t *cluster_of(const struct doctor *d) { return json_object_get(d->status, "cluster"); } /* NULL: none, or standalone */
/* Sends these words to the daemon; see cli_ask_quietly. */
#define doctor_ask(d, ...) \
        cli_ask_quietly((d)->cli, (d)->cli->timeout_ms, ARRAY_LEN(((const char *[]){__VA_ARGS__})), (const char *const[]){__VA_ARGS__})

/* doctor_node.c */
void check_daemon(struct doctor *d);
void check_crash(struct doctor *d);
void check_version(struct doctor *d);
void check_writable(struct doctor *d);
void check_mount(struct doctor *d);
void check_usage(struct doctor *d);
void check_level(struct doctor *d);
void check_conflicts(struct doctor *d);
void check_clock(struct doctor *d);
void check_kernel(struct doctor *d);
/* doctor_history.c */
void check_exclusions(struct doctor *d);
/* doctor_rules.c */
void check_hand_overs(struct doctor *d);
/* doctor_wear.c */
void check_wear(struct doctor *d);
/* doctor_etckeeper.c */
void check_etckeeper(struct doctor *d);
/* doctor_proxmox.c */
void check_proxmox(struct doctor *d);
/* doctor_hidden.c */
void check_hidden(struct doctor *d);
/* doctor_disk.c */
void check_space(struct doctor *d);
void check_filesystem(struct doctor *d);
void check_files(struct doctor *d);
/* doctor_fencing.c */
void check_fencing(struct doctor *d);
/* doctor_backup.c */
void check_backup(struct doctor *d);
void check_restored_services(struct doctor *d);
/* doctor_presence.c */
void check_all_nodes(struct doctor *d);
/* doctor_scrub.c */
void check_scrub(struct doctor *d);
/* doctor_services.c */
void check_services_state(struct doctor *d);
/* doctor_ring.c */
void check_ring(struct doctor *d);
/* doctor_conf.c; needs `text` */
void check_conf_versions(struct doctor *d);
/* doctor_peers.c */
void check_peers(struct doctor *d);
void check_slow(struct doctor *d);
/* doctor_owners.c */
void check_owners(struct doctor *d);
/* doctor_memory.c */
void check_memory(struct doctor *d);
/* doctor_cluster.c */
bool doctor_is_corosync(pid_t pid);
void check_corosync(struct doctor *d);
void check_timeouts(struct doctor *d);
void check_quorum(struct doctor *d);
void check_network(struct doctor *d);
void check_members(struct doctor *d);
