/* guardian_process.h: the guardian process and the messages that the daemon sends it.
 *
 * Called by guardian.c in the forked child, which has one thread and owns the descriptors passed
 * to it. */
#pragma once

#include "guardian/guardian.h"

/* A message is two bytes: the type and a detail. */
enum guardian_message {
        GUARDIAN_MOUNTED = 'M',  /* carries the abort file of the FUSE connection */
        GUARDIAN_LISTENER = 'L', /* these three carry what a struct keeper_offer has */
        GUARDIAN_TABLE = 'T',
        GUARDIAN_CONNECTION = 'F', /* detail: quick crashes in a row */
        GUARDIAN_BEAT = 'B',
        GUARDIAN_REST = 'R',
        GUARDIAN_CRASH = 'C',
};

/* fd is the message socket; life is the read end of a pipe that closes when the daemon dies. */
[[noreturn]] void guardian_process(const struct guardian_config *config, int fd, int life,
                                   pid_t daemon);
