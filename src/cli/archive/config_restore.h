/* config_restore.h: `--node-config` of `restore` and `repo restore`: puts a node's options and
 * definitions of services back. They go into this machine's directories for them, or below --to.
 * A backup gives only their names (repo/node_config.h).
 *
 * The command has --to, --overwrite and --yes. Functions that return int return an exit status,
 * after printing one line if it is not 0. Main thread only. */
#pragma once

#include "cli.h"

#include <glib.h>
#include <sys/stat.h>

#define OPTION_NODE_CONFIG                                                                         \
        OPTION("--node-config",                                                                    \
               "the node's options and definitions of services, in their places or below --to")

struct config_source {
        const GPtrArray *files;
        struct stat container;  /* the repository or the backup file */
        char *const *selection; /* the user's paths, ended by NULL; none means all files */
        bool dry_run;
};

struct config_restore;
/* Compares the files with those that exist, and asks before any is replaced. It writes nothing,
 * and borrows what the source points to. */
int config_restore_prepare(const struct cli *cli, struct config_source source,
                           struct config_restore **ret);
/* Writes them, unless this is a dry run. Each gets a line, or an entry in the result. */
int config_restore_write(const struct config_restore *r, json_t *result);
void config_restore_free(struct config_restore *r);
DEFINE_FREEP(config_restore_free, struct config_restore)

/* After a database was restored: names and notes the services that have no definition here
 * (missing_services.h). `files` is NULL if they cannot be read. `command` would restore them. */
void config_restore_note_missing(const struct cli *cli, const GPtrArray *files,
                                 const char *database, const char *command);
