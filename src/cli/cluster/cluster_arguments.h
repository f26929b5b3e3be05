/* cluster_arguments.h: what a subcommand of `coterie cluster` was given. Private to the command. */
#pragma once

#include "cli.h"
#include "config/corosync_conf.h"

struct cluster_arguments {
        const char *const *words; /* after the subcommand, ended by NULL */
        size_t n;
        const char *db, *name, *ssh;           /* NULL: not given */
        const char *addresses[CONF_LINKS_MAX]; /* one per link */
        size_t n_addresses;
        bool force, dry_run;
};
