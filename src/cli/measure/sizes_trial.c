/* sizes_trial.c: see sizes_trial.h. */
#include "sizes_trial.h"

#include "sizes_content.h"

#include "common/interrupt.h"

#include "base/env.h"

#include <string.h>

constexpr uint64_t ISOLATED_FILES = 10;
constexpr uint64_t ISOLATED_EDITS_MIN = 24; /* several cycles, where those are short */
constexpr uint64_t ISOLATED_BYTES = 32 << 20;
constexpr uint64_t BURST_FILES_MIN = 16;
constexpr uint64_t BURST_FILES_MAX = 500;
constexpr uint64_t BURST_BYTES = 8 << 20;
constexpr uint64_t STRIDE = 7919; /* a prime: the files are taken in no order of their names */
constexpr double DISTURBED_SHARE = 0.05;

struct trial_extent trial_extent(const struct sizes_trial *t, const struct sizes_cell *c) {
        if (c->pattern == SIZES_BURST) {
                const uint64_t files =
                        CLAMP(BURST_BYTES / c->size, BURST_FILES_MIN, BURST_FILES_MAX);
                return (struct trial_extent){files, 2 * files};
        }
        const uint64_t edits = MAX_OF(ISOLATED_EDITS_MIN, ISOLATED_BYTES / c->size);
        return (struct trial_extent){ISOLATED_FILES, ISOLATED_FILES + MIN_OF(t->edits, edits)};
}

uint64_t trial_warm_up_replaces(const struct sizes_trial *t) {
        return t->meter->server == METER_PMXCFS ? 400 : 0;
}

/* The state of one measurement. */
struct series {
        struct sizes_trial *trial;
        const struct sizes_cell *cell;
        struct trial_extent extent;
        struct filler filler;
        uint8_t *buffer;
        uint64_t replaced;
        const char *doing; /* for the message, if it fails */
};

static errint_t replace_next(struct series *s) {
        const unsigned number = (unsigned)(s->replaced++ * STRIDE % s->extent.files);

        if (interrupted())
                return -EINTR;
        if (s->cell->content == SIZES_TEXT)
                filler_text(&s->filler, s->buffer, s->cell->size);
        else
                filler_random(&s->filler, s->buffer, s->cell->size);
        s->doing = "write a file";
        return bench_files_replace(&s->trial->files, number, s->buffer, s->cell->size);
}

static errint_t checkpoint(struct series *s) {
        s->doing = "bring the changes to the disk";
        return timers_checkpoint(&s->trial->timers);
}

static errint_t replace_each(struct series *s) {
        errint_t r = 0;

        for (uint64_t i = 0; r == 0 && i < s->extent.files; i++)
                r = replace_next(s);
        return r;
}

static errint_t edit_in_isolation(struct series *s) {
        struct meter_reading before = meter_read(s->trial->meter);

        for (uint64_t edits = 1; s->replaced < s->extent.replaces; edits++) {
                timers_before_edit();
                errint_t r = replace_next(s);
                if (r < 0)
                        return r;
                s->doing = "bring a change to the disk";
                r = timers_after_edit(&s->trial->timers, &before);
                if (r < 0)
                        return r;
                const struct meter_reading after = meter_read(s->trial->meter);
                if (edits >= ISOLATED_EDITS_MIN &&
                    meter_since(&before, &after).checkpoints.value > 0)
                        break;
                before = after;
        }
        return 0;
}

static struct meter_count bytes_of(const struct meter *m, const struct meter_reading *r) {
        return m->has_device ? r->device_bytes : r->daemon_bytes;
}

static double share(struct meter_count count, uint64_t replaces) {
        return count.known ? (double)count.value / (double)replaces : -1;
}

static errint_t run_series(struct series *s, struct sizes_cell *c) {
        struct sizes_trial *t = s->trial;
        errint_t r = replace_each(s);

        if (r == 0)
                r = checkpoint(s);
        if (r < 0)
                return r;
        const uint64_t began_ms = env_now_ms();
        const struct meter_reading before = meter_read(t->meter);
        r = c->pattern == SIZES_BURST ? replace_each(s) : edit_in_isolation(s);
        if (r == 0)
                r = checkpoint(s);
        if (r < 0)
                return r;
        const struct meter_reading after = meter_read(t->meter),
                                   spent = meter_since(&before, &after);
        const struct meter_count bytes = bytes_of(t->meter, &spent);
        if (!bytes.known || before.daemon_pid != after.daemon_pid)
                return -ESRCH;
        c->replaces = s->replaced - s->extent.files;
        c->bytes = share(bytes, c->replaces);
        c->flushes = share(t->meter->has_device ? spent.device_flushes : spent.daemon_flushes,
                           c->replaces);
        c->write_calls = share(spent.write_calls, c->replaces);
        const double rate = (double)bytes.value * 1000 / (double)(env_now_ms() - began_ms + 1);
        if (t->slowest_rate == 0 || rate < t->slowest_rate)
                t->slowest_rate = rate;
        return 0;
}

static const char *explain(errint_t r) {
        switch (-r) {
        case ESRCH:
                return "the daemon has stopped or restarted; run the command again";
        case EROFS:
                return "it is read-only; a node of a cluster needs a quorum";
        case EACCES:
        case EPERM:
                return "permission denied; run as root, or name another directory";
        case EDQUOT:
                return "your quota is used up; free some space, or choose smaller --sizes";
        case ENOSPC:
                return "no space is left; free some, or choose smaller --sizes";
        default:
                return strerror(-r);
        }
}

/* Removes the files, and judges `r`, the outcome of the series. */
static struct cli_problem finish(const struct series *s, errint_t r) {
        struct sizes_trial *t = s->trial;
        const errint_t removed = bench_files_remove(&t->files);
        const int exit = r == -EROFS || removed == -EROFS ? CTL_NO_QUORUM : CTL_FAILED;

        if (removed < 0)
                return cli_problem(exit,
                                   "%s: cannot remove the files %s*: %s. The next run removes them",
                                   t->directory, t->files.prefix, explain(removed));
        if (interrupted())
                return cli_problem(CTL_FAILED, "interrupted; the files were removed");
        if (r < 0)
                return cli_problem(exit, "%s: cannot %s: %s", t->directory, s->doing, explain(r));
        return CLI_NO_PROBLEM;
}

struct cli_problem trial_warm_up(struct sizes_trial *t) {
        uint8_t buffer[TRIAL_WARM_UP_SIZE];
        struct series s = {.trial = t,
                           .cell = &(struct sizes_cell){.size = sizeof(buffer)},
                           .extent = {.files = 1},
                           .filler = {.seed = 1},
                           .buffer = buffer};
        errint_t r = 0;

        while (r == 0 && s.replaced < trial_warm_up_replaces(t))
                r = replace_next(&s);
        return finish(&s, r);
}

struct cli_problem trial_measure(struct sizes_trial *t, struct sizes_cell *c) {
        cleanup_free uint8_t *buffer = xmalloc(c->size);
        /* Each cell has other contents, in case the filesystem stores equal blocks once. */
        struct series s = {.trial = t,
                           .cell = c,
                           .extent = trial_extent(t, c),
                           .filler = {.seed = (c->size * SIZES_PATTERNS) + c->pattern},
                           .buffer = buffer};

        return finish(&s, run_series(&s, c));
}

void trial_listen(struct sizes_trial *t, uint64_t ms) {
        meter_settle(t->meter);
        timers_wait_for_daemon(t->meter);
        meter_settle(t->meter); /* what the daemon has done after its checkpoint */
        const uint64_t began_ms = env_now_ms();
        const struct meter_reading before = meter_read(t->meter);
        timers_sleep(ms);
        meter_settle(t->meter);
        const struct meter_reading after = meter_read(t->meter),
                                   spent = meter_since(&before, &after);

        t->foreign_bytes += bytes_of(t->meter, &spent).value;
        t->listened_ms += env_now_ms() - began_ms;
}

bool trial_is_disturbed(const struct sizes_trial *t) {
        return (double)t->foreign_bytes * 1000 >
               DISTURBED_SHARE * t->slowest_rate * (double)t->listened_ms;
}
