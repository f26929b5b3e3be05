/* scrubber.c: see admin/scrubber.h. */
#include "admin/scrubber.h"

#include "base/log.h"
#include "base/thread.h"
#include "base/units.h"
#include "base/utc.h"
#include "common/report_text.h"
#include "repair_list.h"

#include <glib.h>
#include <stdio.h>
#include <string.h>

#define FIRST_SCRUB_MS   (10u * 60u * 1000u) /* after a start */
#define RETRY_MIN_MS     10000u              /* after a failure; it doubles */
#define RETRY_MAX_MS     (3600u * 1000u)
#define BYTES_PER_SECOND (8 * MIB) /* of a scrub that nobody waits for */

struct last_scrub {
        uint64_t ended_ms; /* monotonic; 0: there was none */
        int64_t time;
        uint64_t duration_ms;
        struct scrub_result result;
};

struct scrubber_request {
        bool quick;
        void (*done)(void *ctx);
        void *ctx;
};

struct scrubber {
        struct scrubber_config config;
        pthread_t thread;
        bool started;

        pthread_mutex_t lock; /* guards what follows */
        pthread_cond_t changed;
        bool stopping, running;
        GArray *requests;     /* for the next scrub */
        uint64_t verified_ms; /* see scrubber_gauges.age_seconds */
        uint64_t due_ms, retry_ms;
        struct last_scrub last;
        struct repair_list repairs;
};

static void lock(struct scrubber *s) {
        (void)pthread_mutex_lock(&s->lock); /* a default mutex used rightly does not fail */
}

static void unlock(struct scrubber *s) {
        (void)pthread_mutex_unlock(&s->lock);
}

static int64_t wall_time(void) {
        int64_t sec = 0;
        uint32_t nsec = 0;

        env_system()->realtime(NULL, &sec, &nsec);
        return MAX_OF(sec, 0);
}

static uint64_t later(uint64_t at_ms, uint64_t by_ms) {
        return by_ms > UINT64_MAX - at_ms ? UINT64_MAX : at_ms + by_ms;
}

/* Under lock. Sleeps for a day at most, so that the time cannot overflow. */
static void wait_until(struct scrubber *s, uint64_t at_ms) {
        const struct timespec until = env_until(MIN_OF(at_ms, env_now_ms() + 86400000u) * 1000000u);

        (void)pthread_cond_timedwait(&s->changed, &s->lock, &until); /* the caller checks again */
}

/* --- one scrub */

struct pacing {
        struct scrubber *scrubber;
        bool background, slow;
        uint64_t began_ms, bytes;
};

/* A background scrub gives way to one that was requested. */
static bool pace(void *ctx, uint64_t bytes) {
        struct pacing *p = ctx;
        struct scrubber *s = p->scrubber;
        bool wanted = true;

        p->bytes += bytes;
        const uint64_t until_ms = p->began_ms + (p->bytes * 1000u / BYTES_PER_SECOND);
        lock(s);
        while ((wanted = !s->stopping && !(p->background && s->requests->len > 0)) && p->slow &&
               env_now_ms() < until_ms)
                wait_until(s, until_ms);
        unlock(s);
        return wanted;
}

/* Checkpoints void a scrub. On a busy node it first hurries, and then makes them wait. */
static errint_t scrub(struct scrubber *s, bool background, bool quick, struct scrub_result *ret) {
        enum { SLOW, FAST, EXCLUSIVE };
        errint_t r = -EAGAIN;

        for (int how = background ? SLOW : FAST; r == -EAGAIN && how <= EXCLUSIVE; how++) {
                struct pacing p = {s, background, how == SLOW, env_now_ms(), 0};
                r = engine_scrub(s->config.engine,
                                 &(struct scrub_request){pace, &p, how == EXCLUSIVE, quick}, ret);
        }
        return r;
}

/* Under lock. */
static void schedule_retry(struct scrubber *s) {
        s->retry_ms = MIN_OF(MAX_OF(2 * s->retry_ms, RETRY_MIN_MS), RETRY_MAX_MS);
        s->due_ms = env_now_ms() + s->retry_ms;
        (void)pthread_cond_signal(&s->changed);
}

static bool all_are_quick(const GArray *requests) {
        for (guint i = 0; i < requests->len; i++)
                if (!g_array_index(requests, struct scrubber_request, i).quick)
                        return false;
        return requests->len > 0;
}

static void scrub_and_record(struct scrubber *s, const GArray *requests) {
        const bool background = requests->len == 0;
        const bool quick = all_are_quick(requests) && !scrubber_gauges(s).failed;
        struct last_scrub last = {0};
        const uint64_t began_ms = env_now_ms();
        errint_t r = scrub(s, background, quick, &last.result);

        if (r == -ECANCELED && background)
                return;
        if (last.result.findings.partial && !last.result.findings.damage[0] &&
            !last.result.failure[0])
                return; /* it does not put off the next whole scrub */
        if (r < 0)
                (void)g_strlcpy(last.result.failure,
                                r == -ECANCELED ? "the daemon is stopping" : strerror(-r),
                                sizeof(last.result.failure));
        if (r < 0 && r != -ECANCELED)
                log_warning("store: cannot scrub the database: %s", last.result.failure);
        last.ended_ms = env_now_ms();
        last.duration_ms = last.ended_ms - began_ms;
        last.time = wall_time();
        lock(s);
        const uint64_t known = s->last.result.findings.damaged_versions;
        s->last = last;
        s->verified_ms = r == 0 ? last.ended_ms : s->verified_ms;
        if (!last.result.failure[0]) {
                s->retry_ms = 0;
                s->due_ms = later(last.ended_ms, s->config.interval_ms);
        } else if (s->due_ms <= last.ended_ms || s->retry_ms == 0) { /* unless the repair has */
                schedule_retry(s);
        }
        unlock(s);
        if (last.result.findings.damaged_versions > known)
                log_warning("store: old versions in the history that are damaged: %llu; they exist "
                            "on this disk only and cannot be repaired",
                            (unsigned long long)last.result.findings.damaged_versions);
}

static void answer(GArray *requests) {
        for (guint i = 0; i < requests->len; i++) {
                const struct scrubber_request *q =
                        &g_array_index(requests, struct scrubber_request, i);
                q->done(q->ctx);
        }
        g_array_unref(requests);
}

static void *scrubber_main(void *arg) {
        struct scrubber *s = arg;

        lock(s);
        while (!s->stopping || s->requests->len > 0) {
                if (s->requests->len == 0 && env_now_ms() < s->due_ms) {
                        wait_until(s, s->due_ms);
                        continue;
                }
                GArray *requests = s->requests;
                s->requests = g_array_new(FALSE, FALSE, sizeof(struct scrubber_request));
                s->running = true;
                unlock(s);
                scrub_and_record(s, requests);
                lock(s);
                s->running = false;
                unlock(s);
                answer(requests);
                lock(s);
        }
        unlock(s);
        return NULL;
}

static void record_repair(struct scrubber *s, const struct repair_report *report) {
        cleanup_free struct repair_list *copy = xmalloc(sizeof(*copy));

        lock(s);
        repair_list_add(&s->repairs, wall_time(), report);
        *copy = s->repairs;
        unlock(s);
        errint_t r = repair_list_write(s->config.db, copy);
        if (r < 0)
                log_warning("cannot write %s-repairs: %s; after a restart, status will not show "
                            "this repair",
                            s->config.db, strerror(-r));
}

static void on_repair(void *ctx, const struct repair_report *report) {
        struct scrubber *s = ctx;

        if (!report->failure[0]) {
                record_repair(s, report);
                return;
        }
        lock(s);
        schedule_retry(s);
        unlock(s);
}

void scrubber_record_healing(struct scrubber *s, const char *damage) {
        struct repair_report report = {.from_peers = true};

        (void)g_strlcpy(report.damage, damage, sizeof(report.damage));
        record_repair(s, &report);
}

/* --- life cycle */

struct scrubber *scrubber_new(const struct scrubber_config *config) {
        struct scrubber *s = NEW(struct scrubber);

        s->config = *config;
        if (config->read_only && !config->heals)
                s->config.interval_ms = DURATION_NEVER;
        (void)pthread_mutex_init(&s->lock, NULL); /* default attributes: cannot fail */
        env_cond_init(&s->changed);
        s->requests = g_array_new(FALSE, FALSE, sizeof(struct scrubber_request));
        s->verified_ms = env_now_ms();
        s->due_ms = s->config.interval_ms == DURATION_NEVER
                            ? UINT64_MAX
                            : s->verified_ms + MIN_OF(s->config.interval_ms, FIRST_SCRUB_MS);
        repair_list_read(config->db, &s->repairs);
        if (!config->read_only || config->heals)
                engine_enable_repair(config->engine, on_repair, s);
        return s;
}

errint_t scrubber_start(struct scrubber *s) {
        errint_t error =
                s->config.read_only ? 0 : thread_start("scrubber", scrubber_main, s, &s->thread);

        s->started = error == 0 && !s->config.read_only;
        return error;
}

errint_t scrubber_start_healed(struct scrubber *s) {
        s->config.read_only = false;
        return scrubber_start(s);
}

void scrubber_stop(struct scrubber *s) {
        if (!s || !s->started)
                return;
        lock(s);
        s->stopping = true;
        (void)pthread_cond_signal(&s->changed);
        unlock(s);
        (void)pthread_join(s->thread, NULL); /* it is joinable */
        s->started = false;
}

void scrubber_free(struct scrubber *s) {
        if (!s)
                return;
        g_array_unref(s->requests);
        (void)pthread_cond_destroy(&s->changed); /* nobody uses either */
        (void)pthread_mutex_destroy(&s->lock);
        free(s);
}

void scrubber_request(struct scrubber *s, bool quick, void (*done)(void *ctx), void *ctx) {
        const struct scrubber_request q = {quick, done, ctx};

        lock(s);
        PRE(!s->stopping && !s->config.read_only);
        g_array_append_val(s->requests, q);
        (void)pthread_cond_signal(&s->changed);
        unlock(s);
}

/* --- reports */

bool scrubber_succeeded(struct scrubber *s, char *ret_reason, size_t size) {
        const struct scrub_result *r = &s->last.result;

        lock(s);
        const bool succeeded = !r->failure[0];
        if (r->findings.damage[0])
                (void)snprintf(ret_reason, size, "cannot repair the database (%s): %s", r->failure,
                               r->findings.damage);
        else
                (void)snprintf(ret_reason, size, "cannot scrub the database: %s", r->failure);
        unlock(s);
        return succeeded;
}

/* Under lock. */
static json_t *last_json(const struct last_scrub *last) {
        const struct scrub_findings *f = &last->result.findings;
        const char *found = f->damage[0] ? "repaired" : "sound";
        char when[UTC_TEXT];

        if (last->ended_ms == 0)
                return json_null();
        return json_pack("{sssssIsIsIsososIsI}", "result",
                         last->result.failure[0] ? "failed" : found, "time",
                         utc_text(last->time, when), "age_seconds",
                         (json_int_t)((env_now_ms() - last->ended_ms) / 1000u), "duration_ms",
                         (json_int_t)last->duration_ms, "bytes", (json_int_t)f->bytes, "damage",
                         report_text(f->damage), "failure", report_text(last->result.failure),
                         "damaged_versions", (json_int_t)f->damaged_versions, "lost_versions",
                         (json_int_t)last->result.lost_versions);
}

struct scrubber_command {
        struct scrubber *scrubber;
        struct ctl_call *call;
};

static void command_done(void *ctx) {
        cleanup_free struct scrubber_command *c = ctx;

        lock(c->scrubber);
        json_auto_t *last = last_json(&c->scrubber->last);
        unlock(c->scrubber);
        cleanup_free char *body = json_dumps(last, JSON_INDENT(2));
        POST(body != NULL);
        ctl_call_reply(c->call, CTL_OK, "", body, strlen(body));
}

void scrubber_command(struct scrubber *s, struct ctl_call *c) {
        if (s->config.read_only) {
                ctl_call_fail(c, CTL_FAILED,
                              "the database is open read-only, so nothing can be repaired from "
                              "memory; `coterie check` verifies it");
                return;
        }
        struct scrubber_command *command = NEW(struct scrubber_command);
        *command = (struct scrubber_command){s, c};
        scrubber_request(s, false, command_done, command);
}

struct scrubber_gauges scrubber_gauges(struct scrubber *s) {
        const uint64_t interval_ms = s->config.interval_ms;

        lock(s);
        const struct repair_list *l = &s->repairs;
        const struct scrubber_gauges g = {
                .age_seconds = (env_now_ms() - s->verified_ms) / 1000u,
                .interval_seconds = interval_ms == DURATION_NEVER ? 0 : interval_ms / 1000u,
                .failed = s->last.result.failure[0] != '\0',
                .damaged_versions = s->last.result.findings.damaged_versions,
                .repairs = l->total,
                .last_repair_time = l->n > 0 ? (uint64_t)l->items[l->n - 1].time : 0};
        unlock(s);
        return g;
}

json_t *scrubber_status(struct scrubber *s) {
        const uint64_t interval_seconds = scrubber_gauges(s).interval_seconds;

        lock(s);
        json_t *o =
                json_pack("{sIsbsosIso}", "interval_seconds", (json_int_t)interval_seconds,
                          "running", s->running, "last", last_json(&s->last), "repairs_total",
                          (json_int_t)s->repairs.total, "repairs", repair_list_json(&s->repairs));
        unlock(s);
        return o;
}

/* --- a restart, which follows only a scrub that has succeeded */

void scrubber_save(struct scrubber *s, struct enc *e) {
        const struct last_scrub *last = &s->last;
        const struct scrub_findings *f = &last->result.findings;

        PRE(!s->started);
        enc_varint(e, last->result.failure[0] ? 0 : last->ended_ms);
        enc_varint(e, (uint64_t)last->time);
        enc_varint(e, last->duration_ms);
        enc_varint(e, f->bytes);
        enc_varint(e, f->damaged_versions);
        enc_varint(e, last->result.lost_versions);
        enc_varint(e, strlen(f->damage));
        enc_raw(e, f->damage, strlen(f->damage));
}

void scrubber_load(struct scrubber *s, struct dec *d) {
        struct last_scrub last = {0};
        struct scrub_findings *f = &last.result.findings;

        last.ended_ms = dec_varint(d);
        last.time = (int64_t)(dec_varint(d) & INT64_MAX);
        last.duration_ms = dec_varint(d);
        f->bytes = dec_varint(d);
        f->damaged_versions = dec_varint(d);
        last.result.lost_versions = dec_varint(d);
        const uint64_t len = dec_varint(d);
        const uint8_t *damage = dec_raw(d, len);
        if (d->err || last.ended_ms == 0 || last.ended_ms > env_now_ms())
                return;
        memcpy(f->damage, damage, MIN_OF(len, sizeof(f->damage) - 1));
        s->last = last;
        s->verified_ms = last.ended_ms;
        s->due_ms = later(last.ended_ms, s->config.interval_ms);
}
