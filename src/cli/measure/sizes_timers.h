/* sizes_timers.h: does at once what timers would do in the minutes after a change.
 *
 * An isolated edit costs what is written until everything is quiet again. The profile refreshes
 * config.db, the daemon flushes its log, the filesystem commits its journal, and the kernel writes
 * the dirty pages. Waiting for that would take two minutes per edit. No setting is changed. */
#pragma once

#include "meter.h"

enum timers_method {
        /* On ext4, if the caller may open the device: the kernel's own steps, and no flush more. */
        TIMERS_EXT4,
        TIMERS_SYNCFS, /* may add a flush, and writes the times that lazytime would keep back */
        TIMERS_CLOCK,  /* really waits */
};

struct timers {
        const struct meter *meter; /* borrowed */
        enum timers_method method;
        uint64_t pause_ms;
        bool flushes_log;          /* the daemon has a timer for that */
        char prefix[NAME_MAX + 1]; /* of the files in meter->below that get the bytes */
};

/* `own_prefix` is that of the measured files. With pause_ms > 0, the method is TIMERS_CLOCK. */
struct timers timers_for(const struct meter *m, const char *own_prefix, uint64_t pause_ms);
const char *timers_method_name(enum timers_method method);

/* Asks the profile to refresh config.db now. If it cannot, each isolated edit waits for its timer,
 * which takes up to three seconds. */
bool timers_ask_for_refresh(const struct meter *m);
void timers_before_edit(void);
/* The work of all timers. `before` was read before the edit. */
errint_t timers_after_edit(const struct timers *t, const struct meter_reading *before);
/* A checkpoint, and then the kernel's part. */
errint_t timers_checkpoint(const struct timers *t);
/* These return at once after an interruption. */
void timers_sleep(uint64_t ms);
void timers_wait_for_daemon(const struct meter *m); /* until it is idle, but not for ever */
