/* probe.c: `coterie probe-sync`: measures what making a record durable costs on a volume (store/probe.h), shows it, and writes what it
 * recommends to a configuration file. */
#include "commands.h"
#include "common/interrupt.h"
#include "common/output.h"
#include "common/progress.h"

#include "base/keyfile.h"
#include "store/probe.h"
#include <glib.h>
#include <inttypes.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#define APPLY_FILE_MAX (1024u * 1024u)

/* --- progress */

static bool show_progress(void *ctx, const struct probe_result *r, bool finished, unsigned done, unsigned total, const char *phase) {
        char doing[96];

        if (interrupted())
                return false;
        if (finished)
                return true;
        if (r)
                (void)snprintf(doing, sizeof(doing), "%s, %s%s, %u bytes", probe_state_text(r->state), sync_method_text(r->method),
                               r->direct ? " with O_DIRECT" : "", r->record);
        else
                (void)snprintf(doing, sizeof(doing), "%s", phase ? phase : "measuring");
        progress_step(ctx, doing, total, PROGRESS_SHARE);
        progress_done(done);
        return true;
}

/* --- showing */

static void result_row(struct table *t, const struct probe_result *r) {
        char record[16], ops[24], p50[24], p99[24], bytes[24] = "-", flushes[24] = "-";

        (void)snprintf(record, sizeof(record), "%u", r->record);
        if (r->error < 0) {
                table_row(t, (const char *const[]){probe_state_text(r->state), sync_method_text(r->method), r->direct ? "yes" : "no",
                                                   record, "-", "-", "-", "-", "-", r->error == -EINVAL ? "refused" : strerror(-r->error)});
                return;
        }
        (void)snprintf(ops, sizeof(ops), "%.0f", r->ops_per_s);
        (void)snprintf(p50, sizeof(p50), "%.0f", r->p50_us);
        (void)snprintf(p99, sizeof(p99), "%.0f", r->p99_us);
        if (r->counted) {
                (void)snprintf(bytes, sizeof(bytes), "%.0f", r->device_bytes);
                (void)snprintf(flushes, sizeof(flushes), "%.2f", r->device_flushes);
        }
        table_row(t, (const char *const[]){probe_state_text(r->state), sync_method_text(r->method), r->direct ? "yes" : "no", record, ops,
                                           p50, p99, bytes, flushes, r->no_flush ? "no flush: not durable" : ""});
}

/* As the configuration file has it. */
static void print_settings(FILE *f, const struct probe_report *r) {
        char padding[16] = "auto";

        if (r->advice.padding)
                (void)snprintf(padding, sizeof(padding), "%u", r->advice.padding);
        (void)fprintf(f, "sync_level = %s\nsync_method = %s\ndirect = %s\npadding = %s\n", sync_level_text(r->advice.level),
                      sync_method_text(r->advice.method), r->advice.direct ? "yes" : "no", padding);
}

static void print_report(const struct probe_report *r) {
        struct table *t = table_new(10);

        (void)printf("filesystem %s on %s (%s)\ndevice %s%s%s, sectors %u logical, %u physical\n\n", r->fs_type[0] ? r->fs_type : "unknown",
                     r->source[0] ? r->source : "unknown", r->options, r->device[0] ? r->device : "not found",
                     r->write_cache[0] ? ", cache " : "", r->write_cache, r->info.logical_sector, r->info.physical_sector);
        table_row(t,
                  (const char *const[]){"FILE", "METHOD", "DIRECT", "BYTES", "OPS/S", "P50 US", "P99 US", "DEVICE BYTES", "FLUSHES", ""});
        for (size_t i = 0; i < r->n; i++)
                result_row(t, &r->results[i]);
        table_print(t, stdout);
        table_free(t);
        if (r->trailing_measured)
                (void)printf("\nan isolated record of 512 bytes: %" PRIu64 " bytes and %" PRIu64 " flushes at once, %" PRIu64
                             " bytes and %" PRIu64 " flushes more within %d s\n",
                             r->isolated_bytes, r->isolated_flushes, r->trailing_bytes, r->trailing_flushes, PROBE_TRAILING_SECONDS);
        else if (r->device[0])
                (void)printf("\nan isolated record was not measured: that takes --seconds %d or more\n", PROBE_SECONDS_FOR_TRAILING);
        for (unsigned i = 0; i < PROBE_WARN_COUNT; i++)
                if (r->warnings & (1u << i))
                        (void)printf("warning: %s\n", probe_warning_text(1u << i));
        (void)printf("\nrecommended:\n");
        print_settings(stdout, r);
        (void)printf("%s\n", r->advice.reason);
}

static json_t *result_json(const struct probe_result *r) {
        json_t *o = json_pack("{s:s, s:s, s:b, s:i, s:i}", "file", probe_state_text(r->state), "method", sync_method_text(r->method),
                              "direct", (int)r->direct, "record", (int)r->record, "written", (int)r->written);

        if (r->error < 0) {
                (void)json_object_set_new(o, "error", json_string(strerror(-r->error)));
                return o;
        }
        (void)json_object_set_new(o, "operations", json_integer((json_int_t)r->ops));
        (void)json_object_set_new(o, "ops_per_second", json_real(r->ops_per_s));
        (void)json_object_set_new(o, "p50_us", json_real(r->p50_us));
        (void)json_object_set_new(o, "p99_us", json_real(r->p99_us));
        if (r->counted) {
                (void)json_object_set_new(o, "device_bytes", json_real(r->device_bytes));
                (void)json_object_set_new(o, "device_flushes", json_real(r->device_flushes));
        }
        (void)json_object_set_new(o, "no_flush", json_boolean(r->no_flush));
        return o;
}

static void report_json(const struct probe_report *r) {
        json_t *results = json_array(), *warnings = json_array();

        for (size_t i = 0; i < r->n; i++)
                (void)json_array_append_new(results, result_json(&r->results[i]));
        for (unsigned i = 0; i < PROBE_WARN_COUNT; i++)
                if (r->warnings & (1u << i))
                        (void)json_array_append_new(warnings, json_string(probe_warning_text(1u << i)));
        json_auto_t *o = json_pack("{s:s, s:s, s:s, s:s, s:s, s:i, s:i, s:I, s:o, s:o, s:{s:s, s:s, s:b, s:i, s:s}}", "filesystem", r->fs_type,
                              "source", r->source, "options", r->options, "device", r->device, "write_cache", r->write_cache,
                              "logical_sector", (int)r->info.logical_sector, "physical_sector", (int)r->info.physical_sector, "idle_bytes",
                              (json_int_t)r->idle_bytes, "results", results, "warnings", warnings, "recommended", "sync_level",
                              sync_level_text(r->advice.level), "sync_method", sync_method_text(r->advice.method), "direct",
                              (int)r->advice.direct, "padding", (int)r->advice.padding, "reason", r->advice.reason);
        if (r->trailing_measured)
                (void)json_object_set_new(o, "isolated",
                                          json_pack("{s:I, s:I, s:I, s:I}", "bytes", (json_int_t)r->isolated_bytes, "flushes",
                                                    (json_int_t)r->isolated_flushes, "trailing_bytes", (json_int_t)r->trailing_bytes,
                                                    "trailing_flushes", (json_int_t)r->trailing_flushes));
        cli_print_json(o);
}

/* --- applying: lines of these names are replaced, the rest of the file stays as it is */

static bool is_advised(const char *name) {
        static const char *const names[] = {"sync_level", "sync-level", "sync_method", "sync-method", "direct", "padding"};

        for (size_t i = 0; i < ARRAY_LEN(names); i++)
                if (strcmp(name, names[i]) == 0)
                        return true;
        return false;
}

static void write_settings(FILE *f, char *text, const struct probe_report *r) {
        size_t len = strlen(text), at = 0;
        FILE *in = fmemopen(text, len, "r");
        char reason[KEYFILE_REASON];
        struct keyfile k;

        POST(in != NULL);
        keyfile_begin(&k, in);
        while (at < len) {
                const char *name = NULL, *value;
                bool replaced = keyfile_line(&k, &name, &value, reason) == 0 && name && is_advised(name);
                size_t end = k.ended ? len : (size_t)ftell(in); /* what cannot be read stays too */
                if (!replaced)
                        (void)fprintf(f, "%.*s%s", (int)(end - at), text + at, strchr("\r\n", text[end - 1]) ? "" : "\n");
                at = end;
        }
        (void)fclose(in); /* was read only */
        print_settings(f, r);
}

/* Opened before the measuring, so that nobody waits for it in vain. */
struct apply {
        char *text;
        struct io_file file;
};

static void apply_done(struct apply *a) {
        io_file_done(&a->file);
        free(a->text);
}

static int apply_begin(const struct cli *cli, struct apply *a, const char *path) {
        cleanup_free char *real = NULL;
        cleanup_fd int dir = -1;
        char why[RESOLVE_WHY];
        struct stat st;
        size_t len = 0;
        bool link = lstat(path, &st) == 0 && S_ISLNK(st.st_mode);

        if (link && st.st_uid != 0 && st.st_uid != geteuid())
                return cli_fail(cli, CTL_FAILED, "%s is another user's symlink; name its target instead", path);
        errint_t error = resolve_path(path, (struct resolve_options){.missing = true, .keep_last = !link, .guard = cli->write_guard}, &real, why);
        g_autofree char *parent = error < 0 ? NULL : g_path_get_dirname(real);
        if (error < 0 || resolve_open_guarded(parent, O_PATH | O_DIRECTORY, 0, cli->write_guard, &dir, why) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", path, why);
        const char *name = strrchr(real, '/') + 1;
        cleanup_fd int fd = openat(dir, name, O_RDONLY | O_NOFOLLOW | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        if (fd >= 0)
                error = fstat(fd, &st) < 0 ? -errno : io_read_fd(fd, APPLY_FILE_MAX - 1, &a->text, &len);
        else if (errno == ENOENT)
                a->text = xstrdup("");
        else
                error = -errno;
        if (error == 0 && strlen(a->text) != len)
                error = -EILSEQ; /* what is behind the NUL would be lost */
        if (error == 0)
                error = io_file_begin(&a->file, dir, name, (struct io_options){.mode = 0644, .like = fd < 0 ? NULL : &st});
        return error < 0 ? cli_fail(cli, CTL_FAILED, "%s: %s", path, strerror(-error)) : 0;
}

static errint_t apply_end(struct apply *a, const struct probe_report *r) {
        cleanup_free char *text = NULL;
        size_t len = 0;
        FILE *f = open_memstream(&text, &len);

        POST(f != NULL);
        write_settings(f, a->text, r);
        errint_t error = fclose(f) != 0 ? -errno : io_write_all(a->file.fd, text, len);
        return error < 0 ? error : io_file_commit(&a->file);
}

/* In a private directory, because the probe opens its file by name for each method. */
static int measure(struct cli *cli, const char *path, double seconds, struct probe_report **ret) {
        struct probe_config config = {.dir = ".", .seconds = seconds, .progress = show_progress, .ctx = cli};
        g_autofree char *name = g_strdup_printf(".coterie-probe-%08x", g_random_int());
        char why[RESOLVE_WHY];
        cleanup_fd int dir = -1;
        CLEANUP(scratch_leave) struct scratch scratch = {0};

        if (resolve_open_guarded(path, O_PATH | O_DIRECTORY, 0, cli->write_guard, &dir, why) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", path, why);
        errint_t error = scratch_enter(&scratch, dir, name);
        if (error == 0)
                error = probe_run(&config, ret);
        progress_end();
        return error < 0 ? cli_fail(cli, CTL_FAILED, "%s: %s", path, error == -ECANCELED ? "interrupted" : inode_strerror(error)) : 0;
}

/* --- */

static int cli_probe_sync(struct cli *cli) {
        const char *file = arg_text(&cli->args, "--apply");
        const double seconds = (double)arg_number(&cli->args, "--seconds") / 1000;
        CLEANUP(probe_report_freep) struct probe_report *r = NULL;
        CLEANUP(apply_done) struct apply apply = {0};
        errint_t error = 0;

        interrupt_catch();
        if ((file && apply_begin(cli, &apply, file) != 0) || measure(cli, cli->args.words[0], seconds, &r) != 0)
                return CTL_FAILED;
        if (cli->json)
                report_json(r);
        else
                print_report(r);
        if (!file)
                return 0;
        if ((error = apply_end(&apply, r)) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", file, strerror(-error));
        if (!cli->json)
                (void)cli_done(cli, "written to %s", file);
        return 0;
}

const struct cli_command command_probe_sync = COMMAND(
        "probe-sync", "DIRECTORY", cli_probe_sync, "measure the cost of durable writes and recommend settings",
        .examples = "coterie probe-sync /var/lib/coterie\n"
                    "coterie probe-sync /var/lib/coterie --seconds 60 --apply /etc/coterie/coterie.conf",
        .options = OPTIONS(OPTION("--seconds N", "total duration", .fallback = "30", DURATION(1000, 3600000, "1s to 1h")),
                           OPTION("--apply FILE", "write the recommended settings to a configuration file, keeping its other lines"),
                           OPTION_JSON));
