/* scrubber.h: runs scrubs (engine/scrub.h) on a schedule and on request, and reports them.
 *
 * The schedule goes by the monotonic clock and is not stored: the first scrub comes soon after each
 * start. So no clock can postpone it, nor can frequent starts, and a scrub writes nothing.
 *
 * It has a thread of its own. Any thread may call, except where noted. */
#pragma once

#include "ctl/server.h"
#include "engine/engine.h"

#include <jansson.h>

struct scrubber;
struct scrubber_config {
        struct engine *engine; /* not started yet */
        const char *db;
        uint64_t interval_ms;   /* or DURATION_NEVER */
        _Atomic bool read_only; /* the store is, so there is nothing to repair from or to */
        bool heals;             /* until the node has healed from its peers */
};

/* These five are the main thread's. */
struct scrubber *scrubber_new(const struct scrubber_config *config);
errint_t scrubber_start(struct scrubber *s);        /* after the engine */
errint_t scrubber_start_healed(struct scrubber *s); /* once the store is a sound one */
void scrubber_stop(struct scrubber *s);             /* before it; fails the requests that wait */
void scrubber_free(struct scrubber *s);             /* after engine_stop */

/* `done` is called once, from any thread, when a scrub that began after this call has ended.
 * For `quick`, see struct scrub_request. */
void scrubber_request(struct scrubber *s, bool quick, void (*done)(void *ctx), void *ctx);
/* False, with the reason: the last scrub has failed. */
bool scrubber_succeeded(struct scrubber *s, char *ret_reason, size_t size);
void scrubber_command(struct scrubber *s, struct ctl_call *c);

void scrubber_record_healing(struct scrubber *s, const char *damage); /* among the repairs */

json_t *scrubber_status(struct scrubber *s); /* a new reference */
struct scrubber_gauges {
        uint64_t age_seconds; /* since the last scrub that could tell, or else since the start */
        uint64_t interval_seconds, failed, damaged_versions;
        uint64_t repairs, last_repair_time;
};
struct scrubber_gauges scrubber_gauges(struct scrubber *s);

/* The last scrub, across `coterie restart`. Load before scrubber_start; errors are d's. */
void scrubber_save(struct scrubber *s, struct enc *e);
void scrubber_load(struct scrubber *s, struct dec *d);
