/* patience.h: for commands that ask the daemon again and again, until a deadline. The daemon may
 * not have started yet. */
#pragma once

#include "cli.h"

#define PATIENCE_DURATION DURATION(1, 86400000u, "1ms to 24h, like 30s or 5min")

struct patience {
        const struct cli *cli;
        uint64_t until_ms;
        int exit;     /* of the last attempt; 0 if the daemon has answered */
        char *reason; /* why that attempt was not the last */
};

struct patience patience_begin(const struct cli *cli, uint64_t duration_ms);
void patience_done(struct patience *p);
/* The daemon's answer, or NULL with `exit` and `reason` set. Prints nothing. */
json_t *patience_ask(struct patience *p, size_t n, const char *const *words);
/* Notes why an answer is not the awaited one. */
void patience_note(struct patience *p, int exit, const char *reason);
/* Pauses before the next attempt. False if time is up, or if waiting cannot help. */
bool patience_pause(struct patience *p);
