/* healer.c: see healer.h. */
#include "healer.h"

#include "base/env.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/waker.h"
#include "store/exchange.h"
#include "store/set_aside.h"

#include <glib.h>
#include <stdio.h>
#include <unistd.h>

#define FREE_ATTEMPTS 5u /* in a row, before the pauses begin */
#define PAUSE_MAX_MS  UINT64_C(3600000)
#define DOUBLINGS_MAX 22u /* of a millisecond, to reach that */
#define RETRY_MS      1000

#define SEVERITY_WARNING 4u

enum stage { STAGE_DAMAGED, STAGE_EXCHANGED, STAGE_REPORTING, STAGE_REPORTED, STAGE_OVER };

struct healer {
        struct healer_config config;
        _Atomic enum stage stage;
        unsigned attempts;     /* before this one */
        uint64_t pause_ms;     /* that they call for */
        uint64_t pause_end_ms; /* monotonic */
        char obstacle[200];    /* as the machine knows it */
};

struct healer *healer_new(const struct healer_config *config) {
        struct healer *h = NEW(struct healer);
        struct set_aside_attempts before = set_aside_attempts(config->store.path);

        h->config = *config;
        h->stage = config->damage ? STAGE_DAMAGED : STAGE_EXCHANGED;
        h->attempts = before.count;
        if (before.count >= FREE_ATTEMPTS) {
                unsigned doublings = MIN_OF(before.count - FREE_ATTEMPTS, DOUBLINGS_MAX);
                h->pause_ms = MIN_OF(config->pause_ms << doublings, PAUSE_MAX_MS);
        }
        h->pause_end_ms = env_now_ms() + h->pause_ms - MIN_OF(h->pause_ms, before.age_s * 1000);
        (void)g_strlcpy(h->obstacle, "starting", sizeof(h->obstacle));
        return h;
}

void healer_free(struct healer *h) {
        free(h);
}

/* --- whether it may begin */

/* Returns whether there is an obstacle. Its text stays the same while it lasts. */
static bool check_obstacles(struct healer *h) {
        const struct store_config *store = &h->config.store;
        char text[sizeof(h->obstacle)] = "";

        if (env_now_ms() < h->pause_end_ms)
                (void)snprintf(text, sizeof(text),
                               "paused for %llu s after %u attempts in a row: the disk may be "
                               "failing; replace it",
                               (unsigned long long)(h->pause_ms + 999) / 1000, h->attempts);
        else if (!exchange_healing_fits(store->disk, store->path, store->log_size))
                (void)g_strlcpy(text, "the disk has no room for a second database; free some space",
                                sizeof(text));
        if (strcmp(text, h->obstacle) != 0) {
                if (text[0])
                        log_error("not healing yet: %s", text);
                engine_set_healing(h->config.engine, text[0] ? text : NULL);
                memcpy(h->obstacle, text, sizeof(text));
        }
        return text[0] != '\0';
}

/* --- the new database */

/* On success, the caller closes *ret. Any damage is an error. */
static errint_t open_sound(const struct store_config *config, struct store **ret) {
        struct store_loaded loaded = {0};
        struct store *store = NULL;
        struct state state;

        state_init(&state);
        errint_t r = store_open_sqlite(config, &state, &loaded, &store);
        state_done(&state);
        free(loaded.damaged);
        if (r == 0 && loaded.reason[0]) {
                store->ops->close(store);
                r = -EIO;
        }
        if (r == 0)
                *ret = store;
        return r;
}

/* Calls what->captured in any case. */
static errint_t write_database(const struct store_config *config,
                               const struct engine_rebuild *what) {
        struct store *store = NULL;
        errint_t r = open_sound(config, &store);

        if (r == 0 && what->promised > 0)
                r = store->ops->set_promised(store, what->promised);
        if (r == 0)
                r = store->ops->set_cluster_id(store, what->cluster_id);
        if (r == 0)
                r = store->ops->replace(store, what->state, what->adopted, what->captured,
                                        what->ctx);
        else
                what->captured(what->ctx);
        if (store)
                store->ops->close(store);
        return r < 0 ? r : failpoint("heal.write");
}

static errint_t stage_database(struct healer *h, const struct engine_rebuild *what) {
        struct store_config config = h->config.store;
        const char *db = config.path;
        const struct scrub_expectation expected = {.digest = state_digest(what->state)};
        g_autofree char *path = exchange_staged_path(db, EXCHANGE_HEALING);
        struct scrub_findings findings;
        errint_t r = exchange_begin(config.disk, db, EXCHANGE_HEALING);

        if (r == 0)
                r = set_aside_count_attempt(db);
        if (r < 0) {
                what->captured(what->ctx);
                return r;
        }
        config.path = path;
        config.history = false;
        r = write_database(&config, what);
        if (r == 0)
                r = exchange_commit(config.disk, db, EXCHANGE_HEALING, &expected, &findings);
        if (r < 0)
                exchange_discard(config.disk, db);
        return r;
}

errint_t healer_rebuild(struct healer *h, const struct engine_rebuild *what, struct store **ret) {
        const char *db = h->config.store.path;
        errint_t r = stage_database(h, what);

        if (r == 0) /* the opening completes the exchange */
                r = open_sound(&h->config.store, ret);
        if (r == 0)
                log_notice("healed: the database was rebuilt from the other members; the damaged "
                           "files are in %s-aside/latest",
                           db);
        else
                log_error("cannot heal: the new database could not be written and read back");
        h->stage = r == 0 ? STAGE_EXCHANGED : STAGE_OVER;
        return r;
}

/* --- the cluster log */

static void reported(void *ctx, const struct op_result *result) {
        struct healer *h = ctx;

        h->stage = result->error < 0 ? STAGE_EXCHANGED : STAGE_REPORTED;
        if (result->error == 0)
                waker_wake(h->config.wake);
}

static void report(struct healer *h) {
        const struct op_caller caller = {.uid = getuid(), .gid = getgid(), .pid = getpid()};
        const char *damage = h->config.damage;
        g_autofree char *text = g_strdup_printf(
                "healed a damaged database from the other members; check this node's disk%s%.400s",
                damage ? ": " : "", damage ? damage : "");

        h->stage = STAGE_REPORTING;
        if (messages_say(h->config.messages, &caller, SEVERITY_WARNING, "coteried", text,
                         strlen(text), reported, h) < 0)
                h->stage = STAGE_EXCHANGED;
}

int healer_tick(struct healer *h) {
        switch (h ? h->stage : STAGE_OVER) {
        case STAGE_DAMAGED:
                /* Once it may heal, its own new files take space. */
                return h->obstacle[0] && check_obstacles(h) ? RETRY_MS : -1;
        case STAGE_EXCHANGED:
                if (engine_primary_epoch(h->config.engine) == 0)
                        return -1; /* a change of role wakes the main loop */
                report(h);
                return RETRY_MS;
        case STAGE_REPORTING:
                return RETRY_MS;
        case STAGE_REPORTED:
                scrubber_record_healing(h->config.scrubber, h->config.damage
                                                                    ? h->config.damage
                                                                    : "the database was damaged");
                /* If this fails, the next start reports it once more. */
                (void)exchange_unmark(h->config.store.disk, h->config.store.path, EXCHANGE_HEALING);
                h->stage = STAGE_OVER;
                return -1;
        default:
                return -1;
        }
}
