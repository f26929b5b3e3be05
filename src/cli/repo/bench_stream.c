/* bench_stream.c: `coterie bench stream`: the rate at which a target takes an export. */
#include "session.h"

#include "common/interrupt.h"
#include "repo/stream.h"

#include <inttypes.h>
#include <unistd.h>

#define VARY_EVERY 4096u /* one changed word per so many bytes defeats deduplication */
#define MB         1e6

struct stream_bench {
        const struct cli *cli;
        uint64_t max_bytes, max_ms, interval_ms;
        FILE *out;
};

struct sample {
        double seconds;
        struct stream_counts counts;
};

static void print_sample(const struct stream_bench *b, const char *kind, struct sample before,
                         struct sample now) {
        double rate = (double)(now.counts.bytes - before.counts.bytes) / MB /
                      MAX_OF(now.seconds - before.seconds, 1e-6);
        double average = (double)now.counts.bytes / MB / MAX_OF(now.seconds, 1e-6);
        if (b->cli->json)
                (void)fprintf(
                        b->out,
                        "{\"kind\": \"%s\", \"seconds\": %.3f, \"bytes\": %" PRIu64
                        ", \"mb_per_second\": %.1f, \"average_mb_per_second\": %.1f, \"commits\": %" PRIu64
                        "}\n",
                        kind, now.seconds, now.counts.bytes, rate, average, now.counts.commits);
        else
                (void)fprintf(b->out, "%8.1f %12s %10.1f %14.1f %8" PRIu64 "%s\n", now.seconds,
                              counted_bytes(now.counts.bytes).text, rate, average,
                              now.counts.commits, strcmp(kind, "total") == 0 ? "  total" : "");
        (void)fflush(b->out);
}

static struct sample take_sample(const struct stream_writer *w, int64_t start_us) {
        return (struct sample){(double)(g_get_monotonic_time() - start_us) / 1e6,
                               stream_writer_counts(w)};
}

static errint_t write_chunks(const struct stream_bench *b, int fd) {
        CLEANUP(stream_writer_freep)
        struct stream_writer *w =
                stream_writer_new(fd, arg_number(&b->cli->args, "--commit-bytes"), interrupted);
        g_autoptr(GRand) random = g_rand_new();
        cleanup_free uint32_t *data = xmalloc(CHUNK_MAX);
        struct stream_record record = {
                .kind = STREAM_CHUNK, .data = (const uint8_t *)data, .len = CHUNK_MAX};
        size_t words = CHUNK_MAX / sizeof(*data);
        for (size_t i = 0; i < words; i++)
                data[i] = g_rand_int(random);

        if (!b->cli->json)
                (void)fprintf(b->out, "%8s %12s %10s %14s %8s\n", "seconds", "written", "MB/s",
                              "average MB/s", "commits");
        int64_t start_us = g_get_monotonic_time();
        struct sample shown = {0};
        struct sample now = {0};
        errint_t r = 0;
        for (uint64_t sent = 0; r == 0 && sent < b->max_bytes &&
                                now.seconds * 1000 < (double)b->max_ms && !interrupted();
             sent += CHUNK_MAX) {
                for (size_t i = 0; i < words; i += VARY_EVERY / sizeof(*data))
                        data[i] = g_rand_int(random);
                le_put(record.id.bytes, sent, 8); /* an export does not hash here either */
                r = stream_write(w, &record);
                now = take_sample(w, start_us);
                if ((now.seconds - shown.seconds) * 1000 >= (double)b->interval_ms) {
                        print_sample(b, "interval", shown, now);
                        shown = now;
                }
        }
        if (r == 0)
                r = stream_finish(w);
        print_sample(b, "total", (struct sample){0}, take_sample(w, start_us));
        return r;
}

int bench_stream(struct cli *cli) {
        const char *target = cli->args.words[0];
        struct stream_bench b = {.cli = cli,
                                 .max_bytes = arg_number(&cli->args, "--max-bytes"),
                                 .max_ms = arg_number(&cli->args, "--max-time"),
                                 .interval_ms = arg_number(&cli->args, "--interval"),
                                 .out = strcmp(target, "-") == 0 ? stderr : stdout};
        cleanup_fd int fd = -1;
        bool created = false;

        interrupt_catch();
        int exit = stream_target_open(cli, target, arg_given(&cli->args, "--overwrite"), &fd,
                                      &created);
        if (exit != 0)
                return exit;
        if (created)
                (void)unlink(target); /* its space is free again however this process ends */
        errint_t r = write_chunks(&b, fd);
        cleanup_free char *shown = cli_shown(target);
        return r < 0 ? cli_fail(cli, CTL_FAILED, "cannot write to %s: %s", shown, strerror(-r)) : 0;
}
