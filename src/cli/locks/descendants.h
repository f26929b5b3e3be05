/* descendants.h: finds all processes that a command has started, also those that have left its
 * session or lost their parent. For the main thread, which has to reap the orphans. */
#pragma once

#include "base/proc.h"

struct descendants {
        pid_t spared[64]; /* daemons, and children from before our execve(2), such as >(logger) */
        size_t n_spared, n_inherited;
        bool known; /* false: none is found */
};

void descendants_adopt(struct descendants *d); /* before the command starts */
/* Spares the orphans in other sessions, and their children. Call it before a signal to the command
 * makes orphans of its jobs, too. Each call replaces the previous choice. */
void descendants_spare_daemons(struct descendants *d, pid_t command);
/* Signals those outside `except_group`, which may be -1. Returns whether there was any. */
bool descendants_signal(const struct descendants *d, int number, pid_t except_group);
