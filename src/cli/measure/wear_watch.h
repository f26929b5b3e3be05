/* wear_watch.h: looks at the counters of a daemon and its device twice a second, and adds them up.
 *
 * Only the time between two looks at the same run of the daemon counts. So a stop and a start are
 * left out, with what they write. Looking writes nothing. Main thread only. */
#pragma once

#include "meter.h"
#include "wear_shares.h"

struct wear_result {
        struct meter meter;
        uint64_t watched_ms;
        uint64_t lost_ms; /* while the daemon was away, or did not answer */
        struct meter_reading sum;
        json_t *status; /* Coterie's last one, or NULL */
        /* Only for those who may read the change feed; else empty. */
        struct wear_settings settings;
        GPtrArray *paths, *programs; /* as from wear_shares_finish */
        bool missed_events;
};
void wear_result_done(struct wear_result *r);

/* Until the time is over, or the user interrupts it. `cli` addresses the meter's daemon. */
struct wear_result wear_watch(const struct cli *cli, const struct meter *meter, uint64_t ms);
