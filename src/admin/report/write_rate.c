/* write_rate.c: see admin/write_rate.h. */
#include "admin/write_rate.h"

#include "base/env.h"
#include "base/failpoint.h"
#include "base/hold.h"
#include "fields.h"
#include "store/device.h"

constexpr uint64_t SETTLE_MS = 60'000; /* the kernel writes dirty pages back within 35 s */
constexpr int LOOK_MS = 1000;

struct rate_reading {
        uint64_t at_ms, written, device;
        bool has_device;
};

struct write_rate {
        const struct metrics *metrics;
        struct device device; /* empty if there is none */
        uint64_t ready_ms;    /* since when the node has the tree, or 0; only the main thread's */
        pthread_mutex_t lock;
        struct rate_reading first; /* protected by lock */
        _Atomic bool settled;
};

static struct rate_reading take_reading(const struct write_rate *w) {
        struct rate_reading r = {.at_ms = env_now_ms(),
                                 .written = metric_get(w->metrics, METRIC_LOG_BYTES) +
                                            metric_get(w->metrics, METRIC_CONTENT_BYTES) +
                                            metric_get(w->metrics, METRIC_HOME_BYTES)};

        r.has_device = device_read_bytes(w->device.bytes_at, &r.device);
        return r;
}

struct write_rate *write_rate_new(const struct metrics *metrics, const char *database) {
        struct write_rate *w = NEW(struct write_rate);

        w->metrics = metrics;
        if (device_of(database, &w->device) < 0)
                w->device = (struct device){};
        (void)pthread_mutex_init(&w->lock, nullptr);
        w->first = take_reading(w);
        return w;
}

static void begin_anew(struct write_rate *w) {
        HOLD(&w->lock);
        w->first = take_reading(w);
}

int write_rate_tick(struct write_rate *w, struct engine *engine) {
        if (w->settled)
                return -1;
        if (w->ready_ms == 0) {
                if (!engine_can_write(engine))
                        return LOOK_MS;
                w->ready_ms = env_now_ms();
                begin_anew(w);
        }
        const uint64_t waited_ms = env_now_ms() - w->ready_ms;
        if (waited_ms < SETTLE_MS && failpoint("rate.hurry") == 0)
                return (int)(SETTLE_MS - waited_ms);
        begin_anew(w);
        w->settled = true;
        return -1;
}

static json_t *daily(uint64_t bytes, uint64_t ms) {
        return number((uint64_t)((double)bytes * 86400e3 / (double)MAX_OF(ms, UINT64_C(1000))));
}

void write_rate_report(struct write_rate *w, json_t *status) {
        const bool settled = w->settled;

        HOLD(&w->lock);
        const struct rate_reading now = take_reading(w);
        const uint64_t ms = now.at_ms - w->first.at_ms;
        set(status, "written_bytes_per_day", daily(now.written - w->first.written, ms));
        if (now.has_device && w->first.has_device && now.device >= w->first.device)
                set(status, "device_bytes_per_day", daily(now.device - w->first.device, ms));
        set(status, "rate_ms", number(settled ? ms : 0));
}
