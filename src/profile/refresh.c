/* refresh.c: see refresh.h. */
#include "refresh.h"

#include "base/failpoint.h"
#include "base/waker.h"
#include "store/whole.h"

#define PERIOD_MS  50000u /* leaves a checkpoint ten seconds */
#define PAUSE_MS   200u
#define SPACING_MS 3000u
#define CREDIT_MS  (4 * SPACING_MS) /* so many refreshes may come early */

struct refresh {
        const struct extension_host *host;
        uint64_t timer_at_ms;
        uint64_t look_at_ms;    /* whether the changes have paused; 0: never */
        uint64_t paid_until_ms; /* each refresh at a pause costs SPACING_MS */
        uint64_t tend_at_ms;    /* the old files, if there are any */
        uint64_t last_change;   /* as whole_maintain returned it at the last look */
        _Atomic bool listening; /* the next change sets `changed` */
        _Atomic bool changed;
};

struct refresh *refresh_new(const struct extension_host *host) {
        struct refresh *r = NEW(struct refresh);

        r->host = host;
        return r;
}

void refresh_free(struct refresh *r) {
        free(r);
}

void refresh_tree_changed(struct refresh *r) {
        if (!atomic_load(&r->listening) || !atomic_exchange(&r->listening, false))
                return;
        atomic_store(&r->changed, true);
        waker_wake(r->host->wake);
}

/* It looks once more later, because a refresh that has failed is due again when there is room. */
static void refresh_at_pause(struct refresh *r, uint64_t now_ms) {
        if (r->paid_until_ms > now_ms + CREDIT_MS) {
                r->look_at_ms = r->paid_until_ms - CREDIT_MS;
                return;
        }
        r->paid_until_ms = MAX_OF(r->paid_until_ms, now_ms) + SPACING_MS;
        r->look_at_ms = now_ms + SPACING_MS;
        if (failpoint("profile.pause") == 0)
                engine_refresh_database(r->host->cluster->engine, REFRESH_UNLESS_DISK_FULL);
}

static void look_for_pause(struct refresh *r, uint64_t now_ms) {
        atomic_store(&r->listening, true); /* first, so that no change is missed */
        const uint64_t change = whole_maintain(engine_store(r->host->cluster->engine));

        if (change == 0) /* only heartbeats and locks */
                r->look_at_ms = 0;
        else if (change != r->last_change)
                r->look_at_ms = now_ms + PAUSE_MS;
        else
                refresh_at_pause(r, now_ms);
        r->last_change = change;
}

static void look_soon(struct refresh *r, uint64_t now_ms) {
        if (r->look_at_ms == 0 || r->look_at_ms > now_ms + PAUSE_MS)
                r->look_at_ms = now_ms + PAUSE_MS;
}

static void begin_period(struct refresh *r, uint64_t change, uint64_t now_ms) {
        r->timer_at_ms = now_ms + (failpoint("profile.hurry") < 0 ? 100 : PERIOD_MS);
        if (change != 0)
                engine_refresh_database(r->host->cluster->engine, REFRESH_IN_ANY_CASE);
}

/* Nothing tells when a reader of an old file pauses. Returns the time of the next look. */
static uint64_t tend_old_files(struct refresh *r, uint64_t now_ms) {
        struct engine *engine = r->host->cluster->engine;

        if (!whole_has_old_files(engine_store(engine)))
                return UINT64_MAX;
        if (now_ms >= r->tend_at_ms) {
                r->tend_at_ms = now_ms + PAUSE_MS;
                engine_tend_old_files(engine);
        }
        return r->tend_at_ms;
}

int refresh_tick(struct refresh *r) {
        const uint64_t now_ms = env_now_ms();
        /* At each tick, because healing brings a new store. */
        const uint64_t change = whole_maintain(engine_store(r->host->cluster->engine));
        const bool unnoticed = r->look_at_ms == 0 && (change != 0 || !atomic_load(&r->listening));

        if (atomic_exchange(&r->changed, false) || unnoticed)
                look_soon(r, now_ms);
        if (now_ms >= r->timer_at_ms)
                begin_period(r, change, now_ms);
        if (r->look_at_ms != 0 && now_ms >= r->look_at_ms)
                look_for_pause(r, now_ms);
        uint64_t due_ms = tend_old_files(r, now_ms);
        if (r->look_at_ms != 0)
                due_ms = MIN_OF(due_ms, r->look_at_ms);
        return (int)(MIN_OF(due_ms, r->timer_at_ms) - now_ms);
}
