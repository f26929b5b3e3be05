/* wear.c: `coterie wear`: what a daemon and its device write in a day, and what causes it. */
#include "wear.h"

#include "base/mounts.h"
#include "commands.h"
#include "common/interrupt.h"
#include "common/message.h"
#include "common/nodes.h"
#include "common/profile_host.h"
#include "wear_advice.h"

#include <inttypes.h>
#include <string.h>

constexpr double DAY_MS = 86400e3;
constexpr uint64_t MEAN_MIN_MS = 600'000; /* ten flushes of lazy paths */

/* --- the report */

static json_t *per_day(const struct wear_result *r, double amount) {
        return json_integer((json_int_t)(amount * DAY_MS / (double)r->watched_ms + 0.5));
}

static json_t *rates_of(const struct wear_result *r, struct meter_count bytes,
                        struct meter_count flushes) {
        return json_pack("{s:o?, s:o?}", "bytes_per_day",
                         bytes.known ? per_day(r, (double)bytes.value) : nullptr, "flushes_per_day",
                         flushes.known ? per_day(r, (double)flushes.value) : nullptr);
}

static json_t *shares_of(const struct wear_result *r, const GPtrArray *shares, uint64_t count) {
        if (!shares)
                return json_null();
        json_t *list = json_array();
        for (unsigned i = 0; i < shares->len && i < count; i++) {
                const struct wear_share *s = shares->pdata[i];
                json_t *row =
                        json_pack("{s:s, s:s, s:I, s:o, s:o, s:o}", "path", s->path, "program",
                                  s->program, "node", (json_int_t)s->node, "changes_per_day",
                                  per_day(r, s->changes), "bytes_per_day", per_day(r, s->bytes),
                                  "flushes_per_day", per_day(r, s->flushes));
                (void)json_array_append_new(list, row);
        }
        return list;
}

static json_t *device_of_result(const struct wear_result *r) {
        const struct meter *m = &r->meter;
        json_t *device = rates_of(r, r->sum.device_bytes, r->sum.device_flushes);

        (void)json_object_update_new(
                device, json_pack("{s:o?, s:o?, s:o, s:o?}", "name",
                                  m->has_device ? json_escaped(m->device.name) : nullptr, "disks",
                                  m->has_device ? json_escaped(m->device.disks) : nullptr,
                                  "filesystem", json_escaped(m->mount.fs_type), "reason",
                                  m->has_device ? nullptr : json_escaped(m->no_device)));
        return device;
}

static json_t *report_of(const struct cli *cli, const struct wear_result *r) {
        const uint64_t count = arg_number(&cli->args, "--count");

        return json_pack("{s:s, s:f, s:o, s:o, s:o, s:o, s:o, s:o}", "server",
                         meter_server_name(r->meter.server), "seconds",
                         (double)r->watched_ms / 1000, "daemon",
                         rates_of(r, r->sum.daemon_bytes, r->sum.daemon_flushes), "device",
                         device_of_result(r), "paths", shares_of(r, r->paths, count), "programs",
                         shares_of(r, r->programs, count), "notes", wear_notes(r), "advice",
                         wear_advice(cli, r));
}

/* --- for people */

struct wear_cell {
        char text[32];
};

static struct wear_cell cell_of(const json_t *o, const char *key) {
        struct wear_cell c = {"unknown"};

        if (!json_is_integer(json_object_get(o, key)))
                return c;
        if (strstr(key, "bytes"))
                cli_bytes(cli_number(o, key), c.text, sizeof(c.text));
        else
                (void)snprintf(c.text, sizeof(c.text), "%" PRIu64, cli_number(o, key));
        return c;
}

char *wear_mean_text(const json_t *status) {
        const uint64_t ms = cli_number(status, "rate_ms");
        const struct wear_cell own = cell_of(status, "written_bytes_per_day");

        if (ms < MEAN_MIN_MS)
                return nullptr;
        if (!json_object_get(status, "device_bytes_per_day"))
                return g_strdup_printf("%s per day, without what the filesystem adds (mean of "
                                       "%.1f h)",
                                       own.text, (double)ms / 3600e3);
        return g_strdup_printf("%s per day to the device, by all programs; %s of it to Coterie's "
                               "files (means of %.1f h)",
                               cell_of(status, "device_bytes_per_day").text, own.text,
                               (double)ms / 3600e3);
}

#define ROW(t, ...) table_row(t, (const char *const[]){__VA_ARGS__})

static void print_subject(const struct wear_result *r) {
        static const char *const servers[] = {[METER_FILESYSTEM] = "none serves this directory",
                                              [METER_COTERIE] = "Coterie at ",
                                              [METER_PROFILE] = "Coterie's pmxcfs profile at ",
                                              [METER_PMXCFS] = "pmxcfs at "};
        g_autofree char *daemon =
                g_strconcat(servers[r->meter.server], r->meter.mountpoint, nullptr);
        g_autofree char *device = meter_device_text(&r->meter);
        g_autofree char *time = g_strdup_printf("%.1f s", (double)r->watched_ms / 1000);
        g_autofree char *mean = wear_mean_text(r->status);
        struct table *t = table_new(2);

        ROW(t, "daemon", daemon);
        ROW(t, "device", device);
        ROW(t, "watched", time);
        if (mean)
                ROW(t, "long term", mean);
        table_print_wrapped(t);
        table_free(t);
}

static void print_totals(const struct wear_result *r, const json_t *report) {
        const json_t *daemon = json_object_get(report, "daemon");
        const json_t *device = json_object_get(report, "device");
        struct table *t = table_new(4);

        ROW(t, "MEASURED", "BYTES/DAY", "FLUSHES/DAY", "COVERS");
        if (r->meter.server != METER_FILESYSTEM)
                ROW(t, "daemon", cell_of(daemon, "bytes_per_day").text,
                    cell_of(daemon, "flushes_per_day").text,
                    "its own files, without the filesystem's journal");
        ROW(t, "device", cell_of(device, "bytes_per_day").text,
            cell_of(device, "flushes_per_day").text, "all programs, and the filesystem's journal");
        (void)putchar('\n');
        table_print_wrapped(t);
        table_free(t);
}

static char *program_text(const struct wear_result *r, const json_t *share) {
        const char *program = cli_text(share, "program");

        if (!program[0])
                return g_strdup("-");
        if (!json_object_get(r->status, "cluster"))
                return g_strdup(program);
        return g_strdup_printf("%s on node %s", program,
                               node_described(r->status, cli_number(share, "node")));
}

static void print_shares(const struct wear_result *r, const json_t *shares, const char *title,
                         bool by_path) {
        if (json_array_size(shares) == 0)
                return;
        struct table *t = table_new(by_path ? 5 : 4);
        ROW(t, "CHANGES/DAY", "BYTES/DAY", "FLUSHES/DAY", by_path ? "MOSTLY BY" : "PROGRAM",
            "PATH");
        for (size_t i = 0; i < json_array_size(shares); i++) {
                const json_t *s = json_array_get(shares, i);
                const char *path = cli_text(s, "path");
                g_autofree char *program = program_text(r, s);
                ROW(t, cell_of(s, "changes_per_day").text, cell_of(s, "bytes_per_day").text,
                    cell_of(s, "flushes_per_day").text, program,
                    path[0] ? path : "(other: locks, cluster log, earlier changes)");
        }
        (void)printf("\n%s\n", title);
        table_print(t, stdout);
        table_free(t);
}

/* One line each, so that a command can be copied. */
static void print_texts(const struct cli *cli, const json_t *list, const char *label) {
        for (size_t i = 0; i < json_array_size(list); i++)
                (void)cli_done(cli, "%s%s: %s", i == 0 ? "\n" : "", label,
                               cli_text(json_array_get(list, i), "text"));
}

static void print_report(const struct cli *cli, const struct wear_result *r, const json_t *report) {
        print_subject(r);
        print_totals(r, report);
        print_shares(r, json_object_get(report, "paths"),
                     "Paths, with their estimated shares of the daemon's bytes and flushes:", true);
        print_shares(r, json_object_get(report, "programs"), "Programs, likewise:", false);
        print_texts(cli, json_object_get(report, "notes"), "note");
        print_texts(cli, json_object_get(report, "advice"), "advice");
}

/* --- the command */

static struct cli_problem find_meter(const struct cli *cli, struct meter *ret) {
        json_auto_t *status = nullptr;
        struct mount_entry mount;

        if (cli->args.n > 0)
                return meter_find(cli->args.words[0], ret);
        const struct cli_problem problem =
                cli_try_json(cli, 1, (const char *const[]){"status"}, &status);
        if (problem.exit == 0)
                return meter_find(cli_text(status, "mountpoint"), ret);
        if (cli->run_dir_given || mounts_find_path(PROFILE_MOUNT, &mount) < 0) {
                g_autofree char *text = problem.text;
                return cli_problem(problem.exit, "%s; or name the directory to watch",
                                   text ? text : "interrupted");
        }
        (void)cli_drop(problem);
        return meter_find(PROFILE_MOUNT, ret);
}

static int cli_wear(struct cli *cli) {
        struct meter meter;
        const int exit = cli_tell(cli, find_meter(cli, &meter));

        if (exit != 0)
                return exit;
        if (meter.server == METER_FILESYSTEM && !meter.has_device)
                return cli_fail(cli, CTL_FAILED,
                                "there is nothing to measure: %s; name the mount point of Coterie "
                                "or pmxcfs",
                                meter.no_device);
        struct cli addressed = *cli; /* the directory may belong to another daemon */
        if (meter.run_dir[0] && strcmp(meter.run_dir, cli->run_dir) != 0) {
                addressed.run_dir = meter.run_dir;
                addressed.run_dir_given = true;
        }
        interrupt_catch();
        CLEANUP(wear_result_done)
        struct wear_result r = wear_watch(&addressed, &meter, arg_number(&cli->args, "--duration"));
        if (r.watched_ms == 0)
                return cli_fail(cli, CTL_NO_DAEMON,
                                "nothing was measured, because the daemon did not answer twice; "
                                "check that it runs, and try again");
        json_auto_t *report = report_of(&addressed, &r);
        if (cli->json)
                cli_dump_json(report, stdout, JSON_INDENT(2) | JSON_REAL_PRECISION(10));
        else
                print_report(&addressed, &r, report);
        return 0;
}

const struct cli_command command_wear = COMMAND(
        "wear", "[DIRECTORY]", cli_wear, "show what is written to the disk per day, and why",
        .help = "Watches the daemon that serves DIRECTORY, which may be Coterie or pmxcfs, and the "
                "device that holds its database. The default is the mounted tree, or /etc/pve. "
                "Watching writes nothing, and Ctrl-C prints the result so far.\n\n"
                "The figures of the daemon and the device are measured, and scaled to a day. The "
                "device's include other programs, and its flushes are those of the whole disk. "
                "What cannot be measured is shown as unknown.\n\n"
                "With Coterie, root also sees the paths and programs that cost the most, on any "
                "node, and what would help. A save through a temporary file is one change of its "
                "target. Their bytes and flushes are estimated shares of the daemon's. For the "
                "order, a flush counts as 16 KiB.",
        .examples = "coterie wear\n"
                    "coterie wear /etc/pve --duration 1h\n"
                    "coterie wear --json | jq .device.bytes_per_day",
        .options = OPTIONS(OPTION("--duration DURATION", "how long to watch", .fallback = "10min",
                                  DURATION(1000, 7 * 86400000, "1s to 7d")),
                           OPTION("--count N", "list this many paths and programs",
                                  .fallback = "10", POSITIVE_COUNT),
                           OPTION_JSON));
