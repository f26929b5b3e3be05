/* meter.h: finds what serves a directory and where its bytes go, and reads the counters of both.
 *
 * A directory is served by Coterie, by pmxcfs, or by the kernel. With a daemon, the bytes go to the
 * filesystem that holds its database. A count that cannot be read is unknown, never 0.
 *
 * A meter holds no descriptor and needs no cleanup. Any thread. */
#pragma once

#include "base/mounts.h"
#include "cli.h"
#include "store/device.h"

#include <limits.h>

enum meter_server {
        METER_FILESYSTEM, /* no daemon that we know */
        METER_COTERIE,
        METER_PROFILE, /* Coterie in the place of pmxcfs */
        METER_PMXCFS,
};

struct meter {
        enum meter_server server;
        pid_t pid;                 /* of the daemon; 0: none, or not visible */
        char mountpoint[PATH_MAX]; /* of the daemon; these three are empty if there is none */
        char database[PATH_MAX];
        char run_dir[PATH_MAX];  /* only Coterie has one */
        char below[PATH_MAX];    /* a directory on the filesystem that gets the bytes */
        struct disk_mount mount; /* of `below`; empty texts if it is unknown */
        bool has_device;
        struct device device;
        char no_device[PATH_MAX + 128]; /* otherwise why not, as a clause for people */
};

struct meter_count {
        bool known;
        uint64_t value;
};

struct meter_reading {
        /* Of all programs that use the device. Flushes are those of the whole disk. */
        struct meter_count device_bytes, device_flushes;
        /* What Coterie has written to its files, or what the kernel has charged to pmxcfs. Neither
         * includes what the filesystem adds. */
        struct meter_count daemon_bytes;
        /* Only Coterie counts these. */
        struct meter_count daemon_flushes, write_calls, operations, checkpoints, refreshes;
        uint64_t daemon_pid; /* whose counts these are */
};

/* Fails if the directory cannot be reached, or if its daemon does not answer. */
struct cli_problem meter_find(const char *directory, struct meter *ret);
bool meter_find_mount(const char *path, struct mount_entry *ret); /* the one that holds it */
static inline bool meter_is_coterie(const struct meter *m) {
        return m->server == METER_COTERIE || m->server == METER_PROFILE;
}
/* "filesystem", "coterie", "profile" or "pmxcfs", for JSON. */
const char *meter_server_name(enum meter_server server);
/* For people: "/dev/mapper/pve-root on sda (ext4)", or "unknown, because ...". g_free it. */
char *meter_device_text(const struct meter *m);

/* Coterie's .coterie/status, or NULL. */
json_t *meter_status(const struct meter *m);
struct meter_reading meter_read(const struct meter *m);
/* The same with a status report that the caller has just got, or NULL. */
struct meter_reading meter_read_with(const struct meter *m, const json_t *status);
/* The difference. The daemon's counts are unknown if it has restarted in between. */
struct meter_reading meter_since(const struct meter_reading *before,
                                 const struct meter_reading *after);

/* Has Coterie write a checkpoint, and waits for it. Returns 0 for other servers. */
errint_t meter_checkpoint(const struct meter *m);
/* Brings to the device what still lies in caches: a checkpoint if the caller may ask for one, then
 * syncfs(2). That writes bytes and adds flushes of its own. */
void meter_settle(const struct meter *m);
