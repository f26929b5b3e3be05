/* window.h: the newest part of the history, for commands that need only its end. Such a command
 * reads a window, and larger ones until it has enough. */
#pragma once

#include "history/listing.h"

#define WINDOW_FIRST  1024u /* versions of any path */
#define WINDOW_GROWTH 8u

struct window {
        struct history_mark since;  /* zeros: all of the history */
        GHashTable *jobs, *scripts; /* that this command was called from; sets of uint32_t */
        uint32_t own_job;           /* the one of those that it is part of; 0: unknown */
};
struct window window_new(void);
void window_done(struct window *w);
/* Makes it hold about so many versions. Returns an exit status. */
int window_open(struct window *w, struct session *s, uint64_t versions);

/* As listing_fetch into an empty listing, but it may leave out all except the newest `count`
 * versions. Of the damaged ones, it has only those in the window that it has read. */
int window_fetch_newest(struct history_listing *l, const char *since, uint64_t count);
