/* wear_advice.c: see wear_advice.h. */
#include "wear_advice.h"

#include "base/mounts.h"
#include "common/command_line.h"
#include "common/message.h"
#include "store/disk.h"
#include "store/lazy_names.h"
#include "wear_remedies.h"

#include <inttypes.h>
#include <string.h>

constexpr uint64_t MINUTE_MS = 60'000;
/* With fewer flushes in the watch, one more or less changes a figure by over 15 %. */
constexpr uint64_t INTERVALS_MIN = 7;
constexpr double CHANGES_MIN = 3; /* fewer may be a person's edit */
constexpr double NOTABLE = 0.1;   /* of the log's flushes */

[[gnu::format(printf, 3, 4)]] static void say(json_t *list, const char *name, const char *format,
                                              ...) {
        va_list ap;

        va_start(ap, format);
        g_autofree char *text = g_strdup_vprintf(format, ap);
        va_end(ap);
        (void)json_array_append_new(
                list, json_pack("{s:s, s:o}", "name", name, "text", json_escaped(text)));
}

/* --- notes */

static void note_length(json_t *notes, const struct wear_result *r) {
        const bool has_lazy = r->settings.lazy_paths && r->settings.lazy_paths[0];
        const uint64_t period_ms = MAX_OF(MINUTE_MS, has_lazy ? r->settings.lazy_interval_ms : 0);
        const uint64_t needed_ms = INTERVALS_MIN * period_ms;

        if (r->watched_ms < needed_ms)
                say(notes, "short",
                    "the watch was too short for reliable figures, because %s; use --duration "
                    "%" PRIu64 "min or more",
                    has_lazy ? "changes to lazy_paths are flushed only every lazy_interval"
                             : "many programs write only once a minute",
                    (needed_ms + MINUTE_MS - 1) / MINUTE_MS);
        if (!r->sum.checkpoints.known || r->sum.checkpoints.value >= INTERVALS_MIN)
                return;
        if (r->sum.checkpoints.value == 0)
                say(notes, "checkpoints",
                    "checkpoints are rare, and none is included; `coterie status` has the mean "
                    "of a longer time");
        else
                say(notes, "checkpoints",
                    "the watch includes %s; they are usually rarer, so the figures may be too high",
                    counted(r->sum.checkpoints.value, "checkpoint", "checkpoints").text);
}

json_t *wear_notes(const struct wear_result *r) {
        json_t *notes = json_array();

        note_length(notes, r);
        if (r->lost_ms > 0)
                say(notes, "absent", "%.1f s are left out, in which the daemon %s",
                    (double)r->lost_ms / 1000, "restarted, was stopped or did not answer");
        if (r->missed_events)
                say(notes, "missed",
                    "the change feed lacked some changes, so other paths got their shares");
        if (meter_is_coterie(&r->meter) && !r->paths)
                say(notes, "private",
                    "to see paths and programs, run this as root beside the daemon");
        if (r->meter.server == METER_PMXCFS && r->meter.has_device && !r->sum.daemon_bytes.known)
                say(notes, "private", "to see the bytes of pmxcfs, run this as root beside it");
        return notes;
}

/* --- remedies */

/* The log's flushes, by their causes. */
static struct wear_share flushes_of(const GPtrArray *paths) {
        struct wear_share all = {};

        for (unsigned i = 0; i < paths->len; i++) {
                const struct wear_share *p = paths->pdata[i];
                all.log_flushes += p->log_flushes;
                all.lazy_flushes += p->lazy_flushes;
        }
        return all;
}

/* Returns why lazy_paths is no remedy for this path, or NULL. */
static const char *obstacle_of(const struct wear_result *r, const struct wear_share *p) {
        if (p->timed_flushes < (p->log_flushes - p->lazy_flushes) / 2)
                return "its flushes are asked for, as by fsync";
        if (!remedy_names_one_path(r->meter.mountpoint, p->path))
                return "a pattern would cover other files too";
        if (p->never_lazy)
                return "a pattern would miss its other names, such as temporary ones";
        return nullptr;
}

static void advise_on_paths(json_t *advice, const struct cli *cli, const struct wear_result *r) {
        const double all = flushes_of(r->paths).log_flushes;
        const char *lazy = r->settings.lazy_paths;
        g_autoptr(GString) added = g_string_new("");

        for (unsigned i = 0; i < r->paths->len; i++) {
                const struct wear_share *p = r->paths->pdata[i];
                const double urgent = p->log_flushes - p->lazy_flushes;
                if (!p->path[0] || p->changes < CHANGES_MIN || urgent <= all * NOTABLE)
                        continue;
                const char *obstacle = obstacle_of(r, p);
                if (obstacle)
                        say(advice, "program",
                            "have %s change %s less often; lazy_paths is no remedy, because %s",
                            p->program, p->path, obstacle);
                else if (!lazy_names_match(r->settings.lazy_rooted, "", p->path))
                        g_string_append_printf(added, ",%s", p->path);
        }
        if (added->len == 0)
                return;
        g_autofree char *value = g_strconcat(lazy, added->str + !lazy[0], nullptr);
        g_autofree char *remedy = remedy_lazy_paths(cli, value, r->settings.lazy_interval_ms);
        say(advice, "lazy_paths", "change these paths less often: %s. Or, %s%s", added->str + 1,
            remedy,
            r->meter.server == METER_PROFILE
                    ? "; a copy of config.db can then lack their changes of many hours"
                    : "");
}

static void advise_on_interval(json_t *advice, const struct cli *cli, const struct wear_result *r) {
        const struct wear_share all = flushes_of(r->paths);
        g_autofree char *command = cli_command_line(cli, "set", "lazy_interval=10min", nullptr);

        if (r->settings.lazy_interval_ms <= MINUTE_MS && all.lazy_flushes > all.log_flushes / 2)
                say(advice, "lazy_interval",
                    "most flushes are for lazy_paths; if a power cut may lose their last 10 "
                    "minutes of changes, run `%s`, and put the setting into each node's "
                    "configuration file",
                    command);
}

static void advise_on_level(json_t *advice, const struct cli *cli) {
        g_autofree char *command = cli_command_line(cli, "set", "sync_level=filesystem", nullptr);

        say(advice, "sync_level",
            "sync_level=file flushes every change; if a power cut may lose the changes of the "
            "last commit_interval, run `%s`, and put the setting into the configuration file",
            command);
}

static void advise_on_filesystem(json_t *advice, const struct meter *m) {
        struct mount_entry mount;

        if (meter_is_coterie(m) && disk_journals_times(m->below) &&
            meter_find_mount(m->below, &mount)) {
                g_autofree char *target = shell_word(mount.target);
                say(advice, "lazytime",
                    "ext4 journals the log's modification time, which adds about 16 KiB to an "
                    "isolated write; if the files on %s may have older timestamps after a power "
                    "cut, run `mount -o remount,lazytime %s`, and add lazytime to its options in "
                    "/etc/fstab",
                    m->mount.source, target);
        }
        if (strcmp(m->mount.fs_type, "zfs") == 0 && remedy_zfs_commit_seconds() > 0)
                say(advice, "zfs_txg_timeout",
                    "ZFS commits every %lu s; if a power cut may lose a minute of what programs "
                    "have not synced, in all pools, run `echo 60 >" ZFS_TXG_TIMEOUT
                    "`, and set the module option zfs_txg_timeout=60",
                    remedy_zfs_commit_seconds());
}

json_t *wear_advice(const struct cli *cli, const struct wear_result *r) {
        const char *level = cli_text(r->status, "sync_level");
        json_t *advice = json_array();

        if (r->meter.server == METER_FILESYSTEM ||
            (r->sum.daemon_bytes.known && r->sum.daemon_bytes.value == 0))
                return advice;
        if (r->paths && strcmp(level, "filesystem") == 0)
                advise_on_paths(advice, cli, r);
        if (strcmp(level, "file") == 0)
                advise_on_level(advice, cli);
        else if (r->paths)
                advise_on_interval(advice, cli, r);
        advise_on_filesystem(advice, &r->meter);
        return advice;
}
