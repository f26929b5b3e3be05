/* site.h: the paths and numbers that Proxmox VE expects, and the profile's own files. */
#pragma once

#define SITE_MOUNT        "/etc/pve"
#define SITE_STATE_DIR    "/var/lib/pve-cluster"
#define SITE_DATABASE     SITE_STATE_DIR "/config.db"
#define SITE_LINK         SITE_DATABASE "-link" /* a second name, made up to version 0.7.0 */
#define SITE_CONFIG_DIR   "/etc/coterie"
#define SITE_CONFIG       SITE_CONFIG_DIR "/pmxcfs.conf"
#define SITE_BACKUP_DIR   SITE_STATE_DIR "/backup"
#define SITE_PID_FILE     "/run/pve-cluster.pid"
#define SITE_RUN_DIR      "/run/pve-cluster"
#define SITE_RESTART_FLAG SITE_RUN_DIR "/cfs-restart-flag"
#define SITE_COROSYNC     "/etc/corosync/corosync.conf"
#define SITE_RRD_DIR      "/var/lib/rrdcached/db"
#define SITE_RRD_SOCKET   "/var/run/rrdcached.sock"
#define SITE_PROCESS      "pmxcfs"
#define SITE_SERVICE      "pve2"

#define TREE_COROSYNC "corosync.conf"
#define TREE_TOKENS   "priv/token.cfg"

#define SAY(...)                                                                                   \
        (void)fprintf(stderr, "coteried-pmxcfs: " __VA_ARGS__) /* before there is a log            \
                                                                */

#define SITE_GROUP 33u  /* www-data, which has this number on every Debian system */
#define NAME_SIZE  256u /* of a key or a node name, with its NUL */
