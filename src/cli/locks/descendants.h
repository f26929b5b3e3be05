/* descendants.h: finds the processes that a command has started, except for daemons: orphans in
 * another session, and their children. For the main thread, which has to reap the orphans. */
#pragma once

#include "base/proc.h"

#include <glib.h>

struct descendants {
        pid_t session;
        GHashTable *others; /* our other children, such as a >(logger) from before execve(2) */
        GHashTable *noted;  /* these do not become daemons by losing their parent */
        uint64_t new_ms;
        bool known; /* false: none is found */
};

void descendants_adopt(struct descendants *d); /* before the command starts */
void descendants_done(struct descendants *d);
/* Ends with 0; g_free it. */
pid_t *descendants_list(const struct descendants *d, pid_t command);
/* Notes those that run now, to tell them from what the command starts after a signal. One that has
 * started after `new_ms` (since boot) counts only until it detaches itself, by setsid or nohup. */
void descendants_note(struct descendants *d, pid_t command, uint64_t new_ms);
bool descendants_is_noted(const struct descendants *d, pid_t pid);
