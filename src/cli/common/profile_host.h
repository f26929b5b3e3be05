/* profile_host.h: fits remedies to a host whose daemon is the pmxcfs profile. It has another unit
 * and other paths, and Proxmox VE's tools manage its nodes. */
#pragma once

#include "cli.h"

#define PROFILE_CONFIG   "/etc/coterie/pmxcfs.conf"
#define PROFILE_DATABASE "/var/lib/pve-cluster/config.db"
#define PROFILE_MOUNT    "/etc/pve"

/* The parts of remedies that differ between such a host and any other. */
struct remedies {
        const char *unit;       /* as an argument of systemctl or journalctl */
        const char *daemon;     /* what to start, stop or restart */
        const char *start_it;   /* a clause, after the daemon has been named */
        const char *create;     /* the command that creates a cluster */
        const char *add_others; /* the command that follows it, and where to run that */
        const char *how_to_add,
                *how_to_add_host;         /* continues "add a node"; without and with HOST */
        const char *remove, *remove_node; /* the command, without and with NODE */
        const char *apply_conf;           /* a clause: give all nodes the newest corosync.conf */
        const char *choose_conf;          /* likewise, if two texts have the same version */
};

/* Whether the command addresses the profile, which need not be running. */
bool profile_host_is_addressed(const struct cli *cli);
/* For the daemon with that run directory. The result is static. Changes errno. */
const struct remedies *remedies_for(const char *run_dir);
