/* bench.c: `coterie bench write`: replaces files in a directory with pseudo-random bytes (changed a little each time, so that neither
 * compression nor deduplication helps) or text, and tells how fast and how many bytes reached the disk.
 *
 * Bytes to disk are counted at the block device (meter.h). Where there is none, they are the daemon's own count, labelled so. */
#include "commands.h"
#include "meter.h"
#include "sizes.h"
#include "sizes_content.h"
#include "repo/session.h"
#include "common/interrupt.h"

#include "base/env.h"
#include "base/io.h"
#include "base/resolve.h"
#include "base/thread.h"
#include "base/units.h"

#include <fcntl.h>
#include <glib.h>
#include <inttypes.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>

#define BENCH_SIZE_MIN     1u
#define BENCH_SIZE_MAX     (64u * 1024u * 1024u)
#define BENCH_THREADS_MAX  64u
#define BENCH_CHANGE_EVERY 512u /* a changed word per so many bytes */
#define MB                 1e6

struct bench {
        struct cli *cli;
        const char *dir;
        int dir_fd;
        uint64_t size_min, size_max, max_bytes, max_time_ms, interval_ms, threads, files;
        bool fsync, text;
        _Atomic uint64_t count, bytes;
        _Atomic bool stop;
        _Atomic int error;
        struct meter meter;
};
struct writer {
        struct bench *b;
        unsigned index;
        pthread_t thread;
        uint8_t *buffer;
        struct filler filler;
};

/* --- writing */

static void change_random(struct writer *w, size_t n) {
        for (size_t at = 0; at + sizeof(uint64_t) <= n; at += BENCH_CHANGE_EVERY)
                filler_random(&w->filler, w->buffer + at, sizeof(uint64_t));
}

static errint_t replace_file(struct writer *w, const char *temporary, const char *path, size_t n) {
        cleanup_fd int fd = openat(w->b->dir_fd, temporary, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0644);

        if (fd < 0)
                return -errno;
        errint_t error = io_write_all(fd, w->buffer, n);
        if (error == 0 && w->b->fsync && fsync(fd) < 0)
                error = -errno;
        if (close(steal_fd(&fd)) < 0 && error == 0)
                error = -errno;
        if (error == 0 && renameat(w->b->dir_fd, temporary, w->b->dir_fd, path) < 0)
                error = -errno;
        return error;
}

static void file_name(char *buf, size_t size, unsigned writer, const char *what, uint64_t i) {
        (void)snprintf(buf, size, "bench-%ld-%u-%s%" PRIu64, (long)getpid(), writer, what, i);
}

static void *writer_main(void *arg) {
        struct writer *w = arg;
        struct bench *b = w->b;
        char path[4096], temporary[4096];

        filler_random(&w->filler, w->buffer, b->size_max);
        for (uint64_t i = 0; !atomic_load(&b->stop); i++) {
                size_t n =
                        (size_t)(b->size_min + (b->size_max > b->size_min ? filler_number(&w->filler) % (b->size_max - b->size_min + 1) : 0));
                if (b->text)
                        filler_text(&w->filler, w->buffer, n);
                else
                        change_random(w, n);
                file_name(path, sizeof(path), w->index, "", i % b->files);
                file_name(temporary, sizeof(temporary), w->index, "tmp", 0);
                errint_t error = replace_file(w, temporary, path, n);
                if (error < 0) {
                        int zero = 0;
                        (void)atomic_compare_exchange_strong(&b->error, &zero, error); /* the first one is told */
                        atomic_store(&b->stop, true);
                        break;
                }
                atomic_fetch_add(&b->count, 1);
                if (atomic_fetch_add(&b->bytes, n) + n >= b->max_bytes)
                        atomic_store(&b->stop, true);
        }
        return NULL;
}

static void remove_files(const struct bench *b) {
        char path[4096];

        for (unsigned t = 0; t < b->threads; t++) {
                file_name(path, sizeof(path), t, "tmp", 0);
                (void)unlinkat(b->dir_fd, path, 0); /* only after a failure */
                for (uint64_t i = 0; i < b->files; i++) {
                        file_name(path, sizeof(path), t, "", i);
                        (void)unlinkat(b->dir_fd, path, 0); /* not all were written */
                }
        }
}

/* --- telling */

struct sample {
        double at;
        uint64_t count, bytes, disk;
        bool has_disk;
};

static bool by_process(const struct bench *b) {
        return !b->meter.has_device && b->meter.server != METER_FILESYSTEM;
}

static struct sample take_sample(const struct bench *b, double start) {
        struct sample s = {.at = env_seconds() - start, .count = atomic_load(&b->count), .bytes = atomic_load(&b->bytes)};
        const struct meter_reading reading = meter_read(&b->meter);
        const struct meter_count disk = by_process(b) ? reading.daemon_bytes : reading.device_bytes;

        s.has_disk = disk.known;
        s.disk = disk.value;
        return s;
}

static void print_header(const struct bench *b) {
        if (!b->cli->json)
                (void)printf("%9s %9s %10s %9s %9s %12s %8s\n", "seconds", "files", "MB", "MB/s", "avg MB/s",
                             by_process(b) ? "disk MB*" : "disk MB", "ampl.");
}

static void print_sample(const struct bench *b, const struct sample *first, const struct sample *before, const struct sample *s,
                         const char *kind) {
        double rate = s->at > before->at ? (double)(s->bytes - before->bytes) / MB / (s->at - before->at) : 0;
        double average = s->at > 0 ? (double)s->bytes / MB / s->at : 0;
        double disk = s->has_disk ? (double)(s->disk - first->disk) : 0, amplification = s->bytes > 0 ? disk / (double)s->bytes : 0;

        if (b->cli->json) {
                json_auto_t *o = json_pack("{s:s, s:f, s:I, s:I, s:f, s:f}", "kind", kind, "seconds", s->at, "files", (json_int_t)s->count,
                                      "bytes", (json_int_t)s->bytes, "mb_per_second", rate, "average_mb_per_second", average);
                if (s->has_disk) {
                        (void)json_object_set_new(o, "disk_bytes", json_integer((json_int_t)disk));
                        (void)json_object_set_new(o, "amplification", json_real(amplification));
                        (void)json_object_set_new(o, "disk_source", json_string(by_process(b) ? "process" : "device"));
                }
                cli_dump_json(o, stdout, JSON_COMPACT | JSON_REAL_PRECISION(6));
        } else if (s->has_disk) {
                (void)printf("%9.2f %9" PRIu64 " %10.2f %9.2f %9.2f %12.2f %8.2f%s\n", s->at, s->count, (double)s->bytes / MB, rate,
                             average, disk / MB, amplification, strcmp(kind, "settled") == 0 ? "  settled" : "");
        } else {
                (void)printf("%9.2f %9" PRIu64 " %10.2f %9.2f %9.2f %12s %8s\n", s->at, s->count, (double)s->bytes / MB, rate, average, "-",
                             "-");
        }
        (void)fflush(stdout);
}

static void watch(struct bench *b, double start, const struct sample *first) {
        struct sample before = *first;
        double next = (double)b->interval_ms / 1000;

        while (!atomic_load(&b->stop)) {
                (void)usleep(20000);
                double at = env_seconds() - start;
                if (at >= (double)b->max_time_ms / 1000 || interrupted())
                        atomic_store(&b->stop, true);
                if (at < next || atomic_load(&b->stop))
                        continue;
                struct sample s = take_sample(b, start);
                print_sample(b, first, &before, &s, "interval");
                before = s;
                next += (double)b->interval_ms / 1000;
        }
}

static int run_bench(struct bench *b) {
        cleanup_free struct writer *writers = xcalloc(b->threads, sizeof(*writers));
        unsigned started = 0;

        interrupt_catch();
        meter_settle(&b->meter);
        double start = env_seconds();
        struct sample first = take_sample(b, start);
        print_header(b);
        for (; started < b->threads; started++) {
                struct writer *w = &writers[started];
                *w = (struct writer){.b = b,
                                     .index = started,
                                     .buffer = xmalloc(b->size_max + sizeof(uint64_t)),
                                     .filler = {.seed = (uint64_t)time(NULL) * 1000003u + started + 1}};
                if (thread_start(NULL, writer_main, w, &w->thread) != 0) {
                        free(w->buffer);
                        atomic_store(&b->error, -EAGAIN);
                        atomic_store(&b->stop, true);
                        break;
                }
        }
        watch(b, start, &first);
        for (unsigned i = 0; i < started; i++) {
                (void)pthread_join(writers[i].thread, NULL);
                free(writers[i].buffer);
        }
        struct sample end = take_sample(b, start);
        print_sample(b, &first, &first, &end, "total");
        meter_settle(&b->meter);
        struct sample settled = take_sample(b, start);
        settled.at = end.at; /* the rate is that of writing */
        print_sample(b, &first, &first, &settled, "settled");
        if (by_process(b) && !b->cli->json)
                (void)printf("* bytes that the daemon wrote to its files: no block device was found\n");
        remove_files(b);
        int error = atomic_load(&b->error);
        return error < 0 ? cli_fail(b->cli, CTL_FAILED, "%s: %s", b->dir, strerror(-error)) : 0;
}

/* --- arguments */

static bool parse_range(const char *text, uint64_t *min, uint64_t *max) {
        const char *dots = strstr(text, "..");
        cleanup_free char *first = xstrdup(text);

        if (dots)
                first[dots - text] = '\0';
        return parse_bytes(first, min) == 0 && parse_bytes(dots ? dots + 2 : text, max) == 0 && *max >= *min;
}

static int cli_bench(struct cli *cli) {
        struct bench b = {.cli = cli,
                          .dir = cli->args.words[0],
                          .max_bytes = arg_number(&cli->args, "--max-bytes"),
                          .max_time_ms = arg_number(&cli->args, "--max-time"),
                          .interval_ms = arg_number(&cli->args, "--interval"),
                          .threads = arg_number(&cli->args, "--threads"),
                          .files = arg_number(&cli->args, "--files"),
                          .fsync = arg_given(&cli->args, "--fsync"),
                          .text = arg_given(&cli->args, "--text")};
        const char *size = arg_text(&cli->args, "--size");
        struct stat st;

        if (!parse_range(size, &b.size_min, &b.size_max) || b.size_min < BENCH_SIZE_MIN || b.size_max > BENCH_SIZE_MAX)
                return cli_bad_value(cli, "--size", size, "a size from 1 to 64M, or a range such as 1K..64K");
        char why[RESOLVE_WHY];
        cleanup_fd int dir = -1;
        if (resolve_open_guarded(b.dir, O_PATH, 0, cli->write_guard, &dir, why) < 0)
                return cli_fail(cli, CTL_FAILED, "%s: %s", b.dir, why);
        b.dir_fd = dir;
        if (fstat(dir, &st) < 0 || !S_ISDIR(st.st_mode))
                return cli_fail(cli, CTL_FAILED, "%s is not a directory", b.dir);
        const struct cli_problem problem = meter_find(b.dir, &b.meter);
        return problem.exit != 0 ? cli_tell(cli, problem) : run_bench(&b);
}

const struct cli_command command_bench = COMMAND(
        "bench", NULL, NULL, "measure writes to a directory, or to a tape or pipe",
        .examples = "coterie bench write /etc/cluster.d/tmp --size 64K --max-time 10\n"
                    "coterie bench sizes /etc/cluster.d/tmp --svg sizes.svg\n"
                    "coterie bench stream /dev/null --max-bytes 1G",
        .options = OPTIONS(OPTION_JSON_LINES),
        .subcommands = SUBCOMMANDS(
                COMMAND("write", "DIRECTORY", cli_bench, "replace files, and count the bytes that reach the disk",
                           .options = OPTIONS(
                                   OPTION("--size SIZE|MIN..MAX", "size of each file, up to 64M", .fallback = "64K"),
                                   OPTION("--max-bytes SIZE", "stop after writing SIZE", .fallback = "64M", .parse = parse_bytes, .min = 1,
                                          .valid = BYTES_SYNTAX),
                                   OPTION("--max-time SECONDS", "time limit", .fallback = "30", DURATION(1000, 86400000, "1s to 24h")),
                                   OPTION("--interval SECONDS", "time between output lines", .fallback = "1",
                                          DURATION(1000, 3600000, "1s to 1h")),
                                   OPTION("--threads N", "number of writers", .fallback = "1", .parse = parse_bytes, .min = 1,
                                          .max = BENCH_THREADS_MAX, .valid = "1 to 64"),
                                   OPTION("--files N", "files per writer, rewritten in turn", .fallback = "16", .parse = parse_bytes,
                                          .min = 1, .max = 1000000, .valid = "1 to 1000000"),
                                   OPTION("--fsync", "fsync each file before it is closed"),
                                   OPTION("--text", "write compressible text instead of pseudo-random bytes")),
                           .syntax = SYNTAX_DASH_WORDS),
                COMMAND("sizes", "[DIRECTORY]", bench_sizes, "count the bytes to disk per file size, for isolated edits and bursts",
                        .help = "Works in Coterie's tree, in that of pmxcfs, and on a plain filesystem. After each isolated edit, "
                                "it does at once what the timers of the daemon and the kernel would do. Each figure includes its "
                                "share of a checkpoint. The files, named .#coterie-*, get no history and are removed; after "
                                "SIGKILL, the next run removes them. --baseline allows 10 % more bytes, and for a timer that "
                                "fires, 64 KiB for all edits of a size and 256 KiB for a burst. It measures a dearer size up to "
                                "three times. pmxcfs gets dearer after its first run, which leaves free pages in its database.",
                        .options = OPTIONS(
                                OPTION("--svg FILE", "draw a chart"),
                                OPTION("--load FILE", "also show a result that was saved with --json; twice without DIRECTORY"),
                                OPTION("--baseline FILE", "exit with 1 if a size costs more than in that saved result"),
                                OPTION("--sizes LIST", "file sizes, up to 1M", .fallback = "128,1K,4K,16K,64K,256K,1M"),
                                OPTION("--pattern PATTERN", "measure only isolated or only burst", .valid = "isolated, burst"),
                                OPTION("--content KIND", "write only random or only text", .valid = "random, text"),
                                OPTION("--edits N", "the most isolated edits per size", .fallback = "100", .parse = parse_count,
                                       .min = 1, .max = 100000, .valid = "1 to 100000"),
                                OPTION("--pause SECONDS", "wait after each isolated edit, instead of doing the timers' work at once",
                                       DURATION(1000, 3600000, "1s to 1h")),
                                OPTION("--versions", "only for a test tree: let the files fill the history, and count that too")),
                        .syntax = SYNTAX_DASH_WORDS),
                COMMAND(
                        "stream", "TARGET", bench_stream,
                        "write random 4 MiB chunks as coterie repo export would: to a temporary file of that name, to - for standard output, or to a device, whose content is lost",
                        .options = OPTIONS(
                                OPTION("--max-bytes SIZE", "stop after writing SIZE", .fallback = "4G", .parse = parse_bytes, .min = 1,
                                       .valid = BYTES_SYNTAX),
                                OPTION("--max-time SECONDS", "time limit", .fallback = "30", DURATION(1, 0, DURATION_SYNTAX)),
                                OPTION("--interval SECONDS", "time between output lines", .fallback = "1", DURATION(1, 0, DURATION_SYNTAX)),
                                OPTION_COMMIT_BYTES, OPTION_OVERWRITE_DEVICE),
                        .syntax = SYNTAX_DASH)));
