/* withdrawal.h: notices that a local change which the service may have loaded was taken back. No
 * difference of the files shows that any more, so the service needs a reload.
 *
 * The runner knows the changes that its own reload has seen. Other reloads, as by `discard` or by a
 * package, are unknown to it, so it also counts every installed path whose ctime is later than the
 * last turn. Progress goes to target_on_progress. Main thread only. */
#pragma once

#include "rollout/definition.h"

#include <jansson.h>

struct withdrawal {
        json_t *loaded; /* the local changes at the last reload, or else at the first survey */
        bool has_reloaded;
        int64_t turn_us;  /* when the runner last changed the targets, or else the boot */
        uint64_t request; /* the last one of `wait` that caused a reload */
};

void withdrawal_on_survey(struct withdrawal *w, const struct definition *d);
void withdrawal_on_reload(struct withdrawal *w, const struct definition *d);
void withdrawal_on_turn_end(struct withdrawal *w);
/* True once for each withdrawal, and at most once for a request. False beside a later local change,
 * which may be unfinished. With `by_ctime` false, only the runner's own reloads count. */
bool withdrawal_notice(struct withdrawal *w, const struct definition *d, uint64_t request,
                       bool by_ctime);
void withdrawal_done(struct withdrawal *w);
