/* copy_state.c: see copy_state.h. */
#include "copy_state.h"

#define IMPOSSIBLE COPY_PHASES

static const enum copy_phase moves[COPY_EVENTS][COPY_PHASES] = {
        /* From: needs a checkpoint, appends, begins anew, stuck. */
        [COPY_FOUND_CURRENT] = {COPY_NEEDS_CHECKPOINT, IMPOSSIBLE, IMPOSSIBLE, IMPOSSIBLE},
        [COPY_CHECKPOINTED] = {COPY_APPENDS, COPY_APPENDS, COPY_APPENDS, COPY_APPENDS},
        [COPY_CONTENTS_LEFT_OUT] = {COPY_STUCK, COPY_STUCK, COPY_STUCK, COPY_STUCK},
        [COPY_CHECKPOINT_FAILED] = {COPY_BEGINS_ANEW, COPY_APPENDS, COPY_BEGINS_ANEW,
                                    COPY_BEGINS_ANEW},
        [COPY_FRAME_WRITTEN] = {IMPOSSIBLE, COPY_APPENDS, COPY_APPENDS, IMPOSSIBLE},
        [COPY_FRAME_FAILED] = {COPY_NEEDS_CHECKPOINT, COPY_NEEDS_CHECKPOINT, COPY_STUCK,
                               COPY_STUCK},
};

void copy_move(struct copy_state *c, enum copy_event event, uint64_t tick) {
        PRE(moves[event][c->phase] != IMPOSSIBLE);
        c->phase = moves[event][c->phase];
        if (event == COPY_FOUND_CURRENT || event == COPY_CHECKPOINTED ||
            event == COPY_FRAME_WRITTEN)
                c->covered = tick;
        if (event == COPY_CONTENTS_LEFT_OUT) /* even if a frame had them, since that is void now */
                c->covered = 0;
}

bool copy_is_behind(const struct copy_state *c) {
        return c->changed >= c->covered;
}
