/* sizes.c: `coterie bench sizes`: plans the cells, checks everything that could fail later, has
 * them measured, and shows the result. */
#include "sizes.h"

#include "sizes_chart.h"
#include "sizes_trial.h"

#include "common/interrupt.h"
#include "common/message.h"
#include "common/output.h"
#include "common/progress.h"

#include <inttypes.h>
#include <string.h>
#include <sys/statvfs.h>
#include <unistd.h>

constexpr size_t SAVED_BYTES_MAX = 1 << 20;
constexpr unsigned ATTEMPTS = 3; /* for a cell that is dearer: other writers only ever add */
constexpr uint64_t LISTEN_FIRST_MS = 1500;
constexpr uint64_t LISTEN_MS = 200; /* after each cell */
/* Below a daemon, old contents keep their space until a checkpoint, and the profile stores each
 * twice. A full disk would cost versions of the history. */
constexpr uint64_t DISK_FACTOR = 4;
constexpr uint64_t DISK_RESERVE = 64 << 20;

struct sizes_run {
        struct cli *cli;
        struct sizes_result results[SIZES_SHOWN_MAX]; /* a measured one comes first */
        struct sizes_shown shown[SIZES_SHOWN_MAX];
        size_t n;
        const char *baseline_path; /* or NULL */
        struct sizes_result baseline;
        struct meter meter;
        struct sizes_trial trial;
};

/* --- saved results */

static int load(const struct cli *cli, const char *path, struct sizes_result *ret) {
        cleanup_free char *text = nullptr;
        char why[RESOLVE_WHY];
        size_t len;

        if (resolve_read(path, SAVED_BYTES_MAX, &text, &len, why) < 0)
                return cli_fail(cli, CTL_USAGE, "%s: %s", path, why);
        g_autofree char *fault = sizes_result_parse(text, len, ret);
        if (fault)
                return cli_fail(cli, CTL_USAGE,
                                "%s: %s; save a result with `coterie bench sizes DIRECTORY --json`",
                                path, fault);
        return 0;
}

static int check_baseline(const struct sizes_run *run) {
        g_autofree char *mismatch =
                run->baseline_path ? sizes_result_mismatch(&run->results[0], &run->baseline)
                                   : nullptr;

        if (!mismatch)
                return 0;
        return cli_fail(run->cli, CTL_USAGE,
                        "%s is not comparable: %s; use the same place and options, or save a new "
                        "baseline",
                        run->baseline_path, mismatch);
}

static bool is_dearer(const struct sizes_run *run, const struct sizes_cell *c) {
        return run->baseline_path &&
               c->bytes > sizes_cell_limit(sizes_result_find(&run->baseline, c));
}

static int judge(const struct sizes_run *run) {
        const struct sizes_result *r = &run->results[0];
        int exit = 0;

        for (const struct sizes_cell *c = r->cells; c < r->cells + r->n; c++) {
                if (!is_dearer(run, c))
                        continue;
                const struct sizes_cell *was = sizes_result_find(&run->baseline, c);
                g_autofree char *name = sizes_cell_text(c);
                exit = cli_fail(
                        run->cli, CTL_FAILED,
                        "%s %s: %.1f KiB per replace; the baseline has %.1f, which allows %.1f",
                        name, r->disturbed ? "may be dearer, or was disturbed" : "has got dearer",
                        c->bytes / 1024, was->bytes / 1024, sizes_cell_limit(was) / 1024);
        }
        if (exit == 0 && run->baseline_path)
                return cli_done(run->cli, "no size has got dearer");
        return exit;
}

/* With svg == NULL, it only finds out whether the file can be written. */
static int write_chart(const struct cli *cli, const char *svg) {
        const char *path = arg_text(&cli->args, "--svg");
        CLEANUP(output_done) struct io_file file = {};

        if (!path)
                return 0;
        const int exit = output_begin(cli, &file, path, (struct io_options){.mode = 0644}, "");
        if (exit != 0 || !svg)
                return exit;
        const errint_t r = io_write_all(file.fd, svg, strlen(svg));
        return r < 0 ? cli_fail(cli, CTL_FAILED, "%s: %s", path, strerror(-r))
                     : output_commit(cli, &file, path);
}

/* --- planning */

static int by_value(const void *a, const void *b) {
        return (int)*(const uint64_t *)a - (int)*(const uint64_t *)b;
}

/* Ascending, and each once. Returns how many there are; 0 if the text is wrong. */
static size_t parse_sizes(const char *text, uint64_t ret[SIZES_SIZES_MAX]) {
        g_auto(GStrv) words = g_strsplit(text, ",", -1);
        size_t n = 0;

        for (char **word = words; *word; word++) {
                uint64_t size;
                if (n == SIZES_SIZES_MAX || parse_bytes(*word, &size) < 0 || size == 0 ||
                    size > SIZES_SIZE_MAX)
                        return 0;
                if (bsearch(&size, ret, n, sizeof(size), by_value))
                        continue;
                ret[n++] = size;
                qsort(ret, n, sizeof(size), by_value);
        }
        return n;
}

static bool is_chosen(const struct cli *cli, const char *option, const char *name) {
        return !arg_given(&cli->args, option) || strcmp(arg_text(&cli->args, option), name) == 0;
}

static void plan(struct sizes_run *run, const uint64_t *sizes, size_t n_sizes) {
        const struct meter *m = &run->meter;
        struct sizes_result *r = &run->results[0];
        /* pmxcfs does not compress, so random bytes stand for text too. */
        const bool skips_text =
                m->server == METER_PMXCFS && !arg_given(&run->cli->args, "--content");

        (void)g_strlcpy(r->server, meter_server_name(m->server), sizeof(r->server));
        (void)g_strlcpy(r->filesystem, m->mount.fs_type, sizeof(r->filesystem));
        (void)g_strlcpy(r->source, m->has_device ? "device" : "process", sizeof(r->source));
        (void)g_strlcpy(r->timers, timers_method_name(run->trial.timers.method), sizeof(r->timers));
        r->edits = run->trial.edits;
        r->versions = arg_given(&run->cli->args, "--versions");
        for (enum sizes_pattern p = 0; p < SIZES_PATTERNS; p++) {
                for (enum sizes_content c = 0; c < SIZES_CONTENTS; c++) {
                        if (!is_chosen(run->cli, "--pattern", sizes_pattern_names[p]) ||
                            !is_chosen(run->cli, "--content", sizes_content_names[c]) ||
                            (skips_text && c == SIZES_TEXT))
                                continue;
                        for (size_t i = 0; i < n_sizes; i++)
                                r->cells[r->n++] = (struct sizes_cell){p, c, sizes[i]};
                }
        }
}

struct sizes_totals {
        uint64_t replaces, bytes, isolated_edits; /* of all cells */
        uint64_t files, live_bytes, cell_bytes;   /* the most of any cell */
};

static struct sizes_totals totals_of(const struct sizes_run *run) {
        const struct sizes_result *r = &run->results[0];
        struct sizes_totals sum = {.replaces = trial_warm_up_replaces(&run->trial)};

        sum.bytes = sum.replaces * TRIAL_WARM_UP_SIZE;
        for (const struct sizes_cell *c = r->cells; c < r->cells + r->n; c++) {
                const struct trial_extent e = trial_extent(&run->trial, c);
                sum.replaces += e.replaces;
                sum.bytes += e.replaces * c->size;
                if (c->pattern == SIZES_ISOLATED)
                        sum.isolated_edits += e.replaces - e.files;
                sum.files = MAX_OF(sum.files, e.files + 1);
                sum.live_bytes = MAX_OF(sum.live_bytes, (e.files + 1) * MAX_OF(c->size, 4096u));
                sum.cell_bytes = MAX_OF(sum.cell_bytes, e.replaces * c->size);
        }
        return sum;
}

static uint64_t disk_needed(const struct sizes_totals *totals) {
        return (DISK_FACTOR * totals->cell_bytes) + DISK_RESERVE;
}

static int check_room(const struct cli *cli, const char *path, uint64_t bytes, uint64_t files) {
        char needed[32], available[32];
        struct statvfs fs;

        if (statvfs(path, &fs) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", path, strerror(errno));
        if (fs.f_files > 0 && fs.f_favail < files) /* btrfs does not count them */
                return cli_fail(cli, CTL_FAILED,
                                "%s needs room for %" PRIu64 " more files, and has it for %" PRIu64
                                "; remove some, or measure only --pattern isolated",
                                path, files, (uint64_t)fs.f_favail);
        if (fs.f_bavail * fs.f_frsize >= bytes)
                return 0;
        cli_bytes(bytes, needed, sizeof(needed));
        cli_bytes(fs.f_bavail * fs.f_frsize, available, sizeof(available));
        return cli_fail(cli, CTL_FAILED,
                        "%s needs %s of free space, and has %s; free some, or choose smaller "
                        "--sizes",
                        path, needed, available);
}

static int check_daemon(const struct sizes_run *run) {
        const struct meter *m = &run->meter;
        json_auto_t *status = meter_status(m);

        if (!cli_flag(status, "writable"))
                return cli_fail(run->cli, CTL_NO_QUORUM, "%s is read-only: %s", m->mountpoint,
                                cli_reason(status));
        const errint_t r = meter_checkpoint(m);
        if (r < 0)
                return cli_fail(run->cli, CTL_FAILED,
                                "the measurement needs checkpoints, and the daemon of %s makes "
                                "none for you; %s",
                                m->mountpoint,
                                geteuid() != 0 ? "run as root"
                                               : "`coterie sync --checkpoint` says why");
        return 0;
}

static int check_place(const struct sizes_run *run, const struct sizes_totals *totals) {
        const struct meter *m = &run->meter;
        const char *directory = run->trial.directory;
        int exit = meter_is_coterie(m) ? check_daemon(run) : 0;

        if (exit != 0)
                return exit;
        if (faccessat(run->trial.files.dir, ".", R_OK | W_OK | X_OK, AT_EACCESS) < 0)
                return cli_fail(run->cli, CTL_FAILED, "cannot write to %s: %s; %s", directory,
                                strerror(errno),
                                errno == EACCES ? "run as root" : "name another directory");
        if (!m->has_device && !meter_read(m).daemon_bytes.known)
                return cli_fail(run->cli, CTL_FAILED,
                                "the bytes cannot be counted, because %s; name a directory on "
                                "another filesystem",
                                m->no_device);
        const struct bench_leftovers left = bench_files_sweep(run->trial.files.dir);
        if (left.removed > 0)
                (void)cli_fail(run->cli, 0, "removed %u files that an earlier run has left",
                               left.removed);
        if (left.kept > 0)
                (void)cli_fail(run->cli, 0,
                               "warning: %s has %u files of a run by another process, user or "
                               "node; if that has ended, remove .#coterie-* there",
                               directory, left.kept);
        /* As much again stays free for other programs. */
        exit = check_room(run->cli, directory, 2 * totals->live_bytes, 2 * totals->files);
        if (exit == 0 && m->server != METER_FILESYSTEM)
                exit = check_room(run->cli, m->below, disk_needed(totals), 0);
        return exit;
}

static void announce(const struct sizes_run *run, const struct sizes_totals *totals) {
        const struct meter *m = &run->meter;
        g_autofree char *device = meter_device_text(m);
        char bytes[32];

        cli_bytes(totals->bytes, bytes, sizeof(bytes));
        (void)cli_fail(run->cli, 0, "device: %s", device);
        (void)cli_fail(run->cli, 0,
                       "replacing files up to %" PRIu64 " times, with up to %s of content%s",
                       totals->replaces, bytes,
                       run->baseline_path ? ", and twice more where a size is dearer" : "");
        (void)cli_fail(run->cli, 0, "the disk gets %s",
                       m->server == METER_PMXCFS
                               ? "4 to 16 times that, and 30 to 60 KiB more per replace"
                               : "up to 3 times that, and 20 to 80 KiB more per isolated edit");
        json_auto_t *status = meter_status(m);
        cli_bytes(disk_needed(totals), bytes, sizeof(bytes));
        if (json_array_size(json_object_get(status, "members")) > 1)
                (void)cli_fail(run->cli, 0,
                               "so do those of the other nodes; each needs %s of free space, "
                               "which was checked only here",
                               bytes);
        if (m->server == METER_PROFILE && run->trial.timers.method != TIMERS_CLOCK &&
            totals->isolated_edits > 0 && !timers_ask_for_refresh(m))
                (void)cli_fail(run->cli, 0,
                               "warning: this daemon refreshes config.db only by its timer, so the "
                               "isolated edits take up to %" PRIu64
                               " minutes; --pattern burst leaves them out",
                               (totals->isolated_edits + 19) / 20);
}

/* --- measuring */

static struct cli_problem measure_cell(struct sizes_run *run, struct sizes_cell *c) {
        struct cli_problem problem = trial_measure(&run->trial, c);

        for (unsigned i = 1; problem.exit == 0 && i < ATTEMPTS && is_dearer(run, c); i++) {
                struct sizes_cell again = *c;
                problem = trial_measure(&run->trial, &again);
                if (again.bytes < c->bytes)
                        *c = again;
        }
        return problem;
}

static int measure_cells(struct sizes_run *run) {
        struct sizes_result *r = &run->results[0];
        char bytes[32];

        interrupt_catch();
        progress_step(run->cli, "measuring", r->n, PROGRESS_SHARE);
        struct cli_problem problem = trial_warm_up(&run->trial);
        if (problem.exit == 0)
                trial_listen(&run->trial, LISTEN_FIRST_MS);
        for (size_t i = 0; i < r->n && problem.exit == 0; i++) {
                problem = measure_cell(run, &r->cells[i]);
                if (problem.exit == 0)
                        trial_listen(&run->trial, LISTEN_MS);
                progress_done(i + 1);
        }
        progress_end();
        if (problem.exit != 0)
                return cli_tell(run->cli, problem);
        r->disturbed = trial_is_disturbed(&run->trial);
        cli_bytes(run->trial.foreign_bytes * 1000 / MAX_OF(run->trial.listened_ms, 1u), bytes,
                  sizeof(bytes));
        if (r->disturbed)
                (void)cli_fail(run->cli, 0,
                               "warning: other programs wrote about %s per second meanwhile, so "
                               "the figures are too high; repeat this at a quiet time",
                               bytes);
        return 0;
}

static int measure(struct sizes_run *run, const char *directory) {
        struct cli *cli = run->cli;
        uint64_t sizes[SIZES_SIZES_MAX];
        const size_t n_sizes = parse_sizes(arg_text(&cli->args, "--sizes"), sizes);
        char why[RESOLVE_WHY];
        cleanup_fd int dir = -1;

        if (n_sizes == 0)
                return cli_bad_value(cli, "--sizes", arg_text(&cli->args, "--sizes"),
                                     "up to 32 sizes from 1 to 1M, such as 128,4K,1M");
        if (resolve_open_guarded(directory, O_PATH | O_DIRECTORY, 0, cli->write_guard, &dir, why) <
            0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", directory, why);
        const struct cli_problem problem = meter_find(directory, &run->meter);
        if (problem.exit != 0)
                return cli_tell(cli, problem);
        run->trial = (struct sizes_trial){
                .directory = directory,
                .meter = &run->meter,
                .files = bench_files_in(dir, arg_given(&cli->args, "--versions")),
                .edits = arg_number(&cli->args, "--edits")};
        run->trial.timers =
                timers_for(&run->meter, run->trial.files.prefix, arg_number(&cli->args, "--pause"));
        plan(run, sizes, n_sizes);

        const struct sizes_totals totals = totals_of(run);
        int exit = check_baseline(run);
        if (exit == 0)
                exit = write_chart(cli, nullptr);
        if (exit == 0)
                exit = check_place(run, &totals);
        if (exit != 0)
                return exit;
        announce(run, &totals);
        return measure_cells(run);
}

static int check_usage(const struct cli *cli) {
        static const char *const measuring[] = {"--sizes", "--pattern", "--content",
                                                "--edits", "--pause",   "--versions"};
        const size_t results = cli->args.n + arg_count(&cli->args, "--load");

        if (results == 0)
                return cli_usage(cli, "DIRECTORY is missing");
        if (results > SIZES_SHOWN_MAX)
                return cli_usage(cli, "at most two results fit side by side");
        for (size_t i = 0; i < ARRAY_LEN(measuring); i++) {
                if (cli->args.n > 0 || !arg_given(&cli->args, measuring[i]))
                        continue;
                g_autofree char *problem = g_strconcat(measuring[i], " needs DIRECTORY", nullptr);
                return cli_usage(cli, problem);
        }
        return 0;
}

int bench_sizes(struct cli *cli) {
        cleanup_free struct sizes_run *run = NEW(struct sizes_run);
        int exit = check_usage(cli);

        run->cli = cli;
        run->baseline_path = arg_text(&cli->args, "--baseline");
        if (exit == 0 && run->baseline_path)
                exit = load(cli, run->baseline_path, &run->baseline);
        if (exit == 0 && cli->args.n > 0)
                run->shown[run->n++] = (struct sizes_shown){&run->results[0], cli->args.words[0]};
        for (size_t i = 0; exit == 0 && i < arg_count(&cli->args, "--load"); i++, run->n++) {
                const char *path = arg_nth(&cli->args, "--load", i);
                run->shown[run->n] = (struct sizes_shown){&run->results[run->n], path};
                exit = load(cli, path, &run->results[run->n]);
        }
        if (exit == 0)
                exit = cli->args.n > 0 ? measure(run, cli->args.words[0]) : check_baseline(run);
        if (exit != 0)
                return exit;

        if (cli->json) {
                json_auto_t *saved = sizes_result_to_json(&run->results[0]);
                cli_dump_json(saved, stdout, JSON_COMPACT | JSON_REAL_PRECISION(9));
        } else {
                sizes_print(run->shown, run->n);
        }
        (void)fflush(stdout); /* before the verdict */
        g_autofree char *svg = sizes_svg(run->shown, run->n);
        exit = write_chart(cli, svg);
        return exit != 0 ? exit : judge(run);
}
