/* copy_state.h (private to store): what a copy of the database file alone has, and how it gets more
 * (store/whole.h). Pure; protected by the store's lock.
 *
 * A refresh appends a frame to the tail. If that fails, it takes a checkpoint. If that fails too,
 * it begins the tail anew, which needs no disk space. If even that fails, it marks the file as
 * stale, so that a copy is refused. */
#pragma once

#include "base/base.h"

enum copy_phase {
        COPY_NEEDS_CHECKPOINT, /* also at the start */
        COPY_APPENDS,          /* the file lacks only what the dirty set marks as recent */
        COPY_BEGINS_ANEW,      /* the next frame is the first, and has the whole dirty set */
        COPY_STUCK,            /* no frame helps, and the last checkpoint did not either */
        COPY_PHASES
};

enum copy_event {
        COPY_FOUND_CURRENT, /* by a start that cannot write */
        COPY_CHECKPOINTED,
        COPY_CONTENTS_LEFT_OUT, /* by a checkpoint that has succeeded */
        COPY_CHECKPOINT_FAILED,
        COPY_FRAME_WRITTEN,
        COPY_FRAME_FAILED,
        COPY_EVENTS
};

/* Begins as zeros. The numbers are ticks of the store. */
struct copy_state {
        bool wanted; /* checkpoints keep the file whole */
        enum copy_phase phase;
        uint64_t changed; /* the last record that is not expendable */
        uint64_t covered; /* the file has all records before this; 0 while it lacks contents */
};

/* `tick` is that of the capture, by the checkpoint or for the frame. */
void copy_move(struct copy_state *c, enum copy_event event, uint64_t tick);
bool copy_is_behind(const struct copy_state *c);
