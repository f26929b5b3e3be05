/* meter.c: see meter.h. */
#include "meter.h"

#include "common/profile_host.h"

#include "base/io.h"
#include "base/mounts.h"
#include "base/proc.h"

#include <glib.h>
#include <string.h>
#include <unistd.h>

#define PMXCFS_PID_FILE "/run/pve-cluster.pid"

/* --- finding */

bool meter_find_mount(const char *path, struct mount_entry *ret) {
        struct statx st;

        return statx(AT_FDCWD, path, 0, STATX_MNT_ID, &st) == 0 && (st.stx_mask & STATX_MNT_ID) &&
               mounts_find_id(st.stx_mnt_id, ret) == 0;
}

json_t *meter_status(const struct meter *m) {
        g_autofree char *path = g_build_filename(m->mountpoint, ".coterie/status", nullptr);

        return meter_is_coterie(m) ? json_load_file(path, 0, nullptr) : nullptr;
}

static struct cli_problem find_coterie(const struct mount_entry *mount, struct meter *m) {
        m->server = strcmp(mount->type, MOUNT_TREE_TYPE) == 0 ? METER_COTERIE : METER_PROFILE;
        (void)g_strlcpy(m->mountpoint, mount->target, sizeof(m->mountpoint));
        json_auto_t *status = meter_status(m);
        if (!cli_text(status, "database")[0])
                return cli_problem(CTL_FAILED,
                                   "cannot read %s/.coterie/status; check the daemon with "
                                   "`coterie status`, as root",
                                   m->mountpoint);
        m->pid = (pid_t)cli_number(status, "pid");
        (void)g_strlcpy(m->database, cli_text(status, "database"), sizeof(m->database));
        (void)g_strlcpy(m->run_dir, cli_text(status, "run_dir"), sizeof(m->run_dir));
        return CLI_NO_PROBLEM;
}

/* pmxcfs always mounts there, and gives its mount no name. */
static bool is_pmxcfs(const struct mount_entry *mount) {
        return strcmp(mount->type, MOUNT_PLAIN_TYPE) == 0 &&
               strcmp(mount->source, MOUNT_PLAIN_SOURCE) == 0 &&
               strcmp(mount->target, PROFILE_MOUNT) == 0;
}

static void find_pmxcfs(struct meter *m) {
        char text[32], name[PROC_NAME_SIZE];

        m->server = METER_PMXCFS;
        (void)g_strlcpy(m->mountpoint, PROFILE_MOUNT, sizeof(m->mountpoint));
        (void)g_strlcpy(m->database, PROFILE_DATABASE, sizeof(m->database));
        (void)io_read_text(AT_FDCWD, PMXCFS_PID_FILE, text, sizeof(text)); /* else it is empty */
        const pid_t pid = (pid_t)g_ascii_strtoll(text, nullptr, 10);
        if (pid > 0 && proc_name(pid, name) == 0 && strcmp(name, "pmxcfs") == 0)
                m->pid = pid;
}

static void find_device(struct meter *m) {
        const errint_t r = device_of(m->below, &m->device);
        const bool has_mount = disk_mount_of(m->below, &m->mount) == 0;
        const char *type = has_mount ? m->mount.fs_type : "its filesystem";

        m->has_device = r == 0;
        if (r == -EMLINK)
                (void)g_snprintf(m->no_device, sizeof(m->no_device),
                                 "%s is on %s with several devices", m->below, type);
        else if (r == -ENODEV)
                (void)g_snprintf(m->no_device, sizeof(m->no_device),
                                 "%s is on %s, which names no block device", m->below, type);
        else if (r < 0)
                (void)g_snprintf(m->no_device, sizeof(m->no_device), "%s cannot be examined (%s)",
                                 m->below, strerror(-r));
}

struct cli_problem meter_find(const char *directory, struct meter *ret) {
        cleanup_free char *path = nullptr;
        char why[RESOLVE_WHY];
        struct mount_entry mount;
        struct meter m = {};

        if (resolve_path(directory, (struct resolve_options){}, &path, why) < 0)
                return cli_problem(CTL_FAILED, "%s: %s", directory, why);
        const bool has_mount = meter_find_mount(path, &mount);
        if (has_mount && mounts_is_tree(&mount) && strcmp(mount.root, "/") != 0) {
                (void)g_strlcpy(m.below, path, sizeof(m.below));
                (void)g_snprintf(m.no_device, sizeof(m.no_device),
                                 "%s is a bind mount that hides the tree's status", mount.target);
                *ret = m;
                return CLI_NO_PROBLEM;
        }
        if (has_mount && mounts_is_tree(&mount)) {
                const struct cli_problem problem = find_coterie(&mount, &m);
                if (problem.exit != 0)
                        return problem;
        } else if (has_mount && is_pmxcfs(&mount)) {
                find_pmxcfs(&m);
        }
        if (m.database[0]) {
                cleanup_free char *real = realpath(m.database, nullptr); /* it may be a symlink */
                g_autofree char *parent = g_path_get_dirname(real ? real : m.database);
                (void)g_strlcpy(m.below, parent, sizeof(m.below));
        } else {
                (void)g_strlcpy(m.below, path, sizeof(m.below));
        }
        find_device(&m);
        *ret = m;
        return CLI_NO_PROBLEM;
}

const char *meter_server_name(enum meter_server server) {
        static const char *const names[] = {[METER_FILESYSTEM] = "filesystem",
                                            [METER_COTERIE] = "coterie",
                                            [METER_PROFILE] = "profile",
                                            [METER_PMXCFS] = "pmxcfs"};

        return names[server];
}

char *meter_device_text(const struct meter *m) {
        if (!m->has_device)
                return g_strconcat("unknown, because ", m->no_device, nullptr);
        GString *text = g_string_new(m->device.name);
        if (m->device.disks[0])
                g_string_append_printf(text, " on %s", m->device.disks);
        if (m->mount.fs_type[0])
                g_string_append_printf(text, " (%s)", m->mount.fs_type);
        return g_string_free(text, false);
}

/* --- reading */

/* The sum of the named counters; the list ends with NULL. */
static struct meter_count sum_of(const json_t *counters, const char *const *names) {
        struct meter_count sum = {.known = true};

        for (; *names; names++) {
                if (!json_is_integer(json_object_get(counters, *names)))
                        return (struct meter_count){};
                sum.value += cli_number(counters, *names);
        }
        return sum;
}
#define SUM(counters, ...) sum_of(counters, (const char *const[]){__VA_ARGS__, nullptr})

static void read_coterie(const json_t *status, struct meter_reading *r) {
        const json_t *counters = json_object_get(status, "counters");

        r->daemon_pid = cli_number(status, "pid");
        r->daemon_bytes = SUM(counters, "log_bytes", "content_bytes", "home_bytes");
        r->daemon_flushes = SUM(counters, "log_flushes", "content_flushes", "home_flushes");
        r->write_calls = SUM(counters, "fuse_write_calls");
        r->operations = SUM(counters, "operations");
        r->checkpoints = SUM(counters, "checkpoints");
        r->refreshes = SUM(counters, "refreshes");
}

static void read_process(pid_t pid, struct meter_reading *r) {
        static const char key[] = "\nwrite_bytes: ";
        g_autofree char *path = g_strdup_printf("/proc/%d/io", (int)pid);
        char text[1024];

        (void)io_read_text(AT_FDCWD, path, text, sizeof(text)); /* else it is empty */
        const char *at = strstr(text, key);
        r->daemon_pid = (uint64_t)pid;
        if (at)
                r->daemon_bytes =
                        (struct meter_count){true, g_ascii_strtoull(at + strlen(key), nullptr, 10)};
}

struct meter_reading meter_read_with(const struct meter *m, const json_t *status) {
        struct meter_reading r = {};

        if (meter_is_coterie(m))
                read_coterie(status, &r);
        else if (m->pid > 0 && m->has_device) /* ZFS and tmpfs may charge a process nothing */
                read_process(m->pid, &r);
        r.device_bytes.known = device_read_bytes(m->device.bytes_at, &r.device_bytes.value);
        r.device_flushes.known = device_read_flushes(m->device.flushes_at, &r.device_flushes.value);
        return r;
}

struct meter_reading meter_read(const struct meter *m) {
        json_auto_t *status = meter_status(m);

        return meter_read_with(m, status);
}

static struct meter_count minus(struct meter_count after, struct meter_count before) {
        if (!before.known || !after.known || after.value < before.value)
                return (struct meter_count){};
        return (struct meter_count){true, after.value - before.value};
}

struct meter_reading meter_since(const struct meter_reading *before,
                                 const struct meter_reading *after) {
        struct meter_reading r = {
                .device_bytes = minus(after->device_bytes, before->device_bytes),
                .device_flushes = minus(after->device_flushes, before->device_flushes),
        };

        if (before->daemon_pid != after->daemon_pid)
                return r;
        r.daemon_pid = after->daemon_pid;
        r.daemon_bytes = minus(after->daemon_bytes, before->daemon_bytes);
        r.daemon_flushes = minus(after->daemon_flushes, before->daemon_flushes);
        r.write_calls = minus(after->write_calls, before->write_calls);
        r.operations = minus(after->operations, before->operations);
        r.checkpoints = minus(after->checkpoints, before->checkpoints);
        r.refreshes = minus(after->refreshes, before->refreshes);
        return r;
}

/* --- settling */

errint_t meter_checkpoint(const struct meter *m) {
        CLEANUP(ctl_result_done) struct ctl_result answer = {};
        cleanup_fd int fd = -1;

        if (!meter_is_coterie(m))
                return 0;
        errint_t r = ctl_connect(m->run_dir, CLI_TIMEOUT_MS, &fd);
        if (r == 0)
                r = ctl_ask(fd, 2, (const char *const[]){"sync", "checkpoint"}, &answer);
        return r == 0 && answer.status != CTL_OK ? -EIO : r;
}

void meter_settle(const struct meter *m) {
        (void)meter_checkpoint(m); /* the count is then a little low */
        cleanup_fd int below = open(m->below, O_RDONLY | O_CLOEXEC);
        if (below >= 0)
                (void)syncfs(below); /* likewise */
}
