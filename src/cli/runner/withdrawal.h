/* withdrawal.h: notices that a local change which the service may have loaded was taken back. No
 * difference of the files shows that any more, so the service needs a reload.
 *
 * The runner does not know what others have loaded. It counts an installed file that was rewritten
 * or seen to differ since the last turn, and a local change that it has loaded itself. The reload
 * is withheld beside later local changes, which may be unfinished.
 *
 * Progress goes to target_on_progress. Main thread only. */
#pragma once

#include "rollout/definition.h"

#include <jansson.h>

struct withdrawal {
        json_t *seen;      /* path of a local change -> whether the runner has loaded it */
        int64_t loaded_us; /* the last known reload, or the boot */
        int64_t turn_us;   /* the end of the last known turn, or the boot */
        bool is_due;       /* by the last survey, a reload is needed and safe */
        uint64_t request;  /* the last one of `wait` that caused a reload */
};

/* Takes the result of differences_survey. Returns whether a needed reload is withheld. */
bool withdrawal_on_survey(struct withdrawal *w, const char *service, const GArray *differences);
void withdrawal_on_reload(struct withdrawal *w, const struct definition *d);
void withdrawal_on_turn_end(struct withdrawal *w, const char *service);
/* Whether to reload now: true once for each withdrawal, and at most once for a request. */
bool withdrawal_notice(struct withdrawal *w, uint64_t request);
void withdrawal_done(struct withdrawal *w);
