/* keeper.h: the part of the guardian process that keeps a dead daemon's mount for the next one.
 *
 * 1. The daemon dies. Once none of its threads runs any more, the requests that it had taken are
 *    failed, and the kernel's caches are expired, so that new calls have to ask, and wait.
 * 2. A thread of the dead daemon may wait in the kernel for a lock that such a call holds. Then the
 *    process cannot exit, and no successor can start. So the waiting calls are made to start over,
 *    a few times at most, and only while a thread is blocked.
 * 3. A successor connects (guardian/keeper.h), loads its database and commits.
 *
 * The keeper gives up if the time is over, if the successor refuses, or if the connection ends. The
 * time counts from the exit of the dead daemon, which a stalled disk or a core dump can delay, and
 * anew whenever the successor reports progress. */
#pragma once

#include "guardian/guardian.h"
#include "guardian/keeper.h"

#include <poll.h>

#define KEEPER_CRASHES_MAX 3u
#define KEEPER_FDS         2u

struct keeper {
        const struct guardian_config *config;
        pid_t daemon;
        struct keeper_offer offer; /* its socket is the listener */
        int client;
        uint64_t armed_ms, died_ms, expired_ms; /* 0: not yet */
        uint64_t waited_ms;                     /* since the last progress; the caller adds to it */
        unsigned failures;                      /* successors that made progress, and left */
        bool exited, progressed;                /* the dead daemon; the client */
        size_t retries;
        struct fuse_interim *interim; /* from expired_ms on */
        int due_ms;                   /* of its next call; -1: none */
};

enum keeper_state { KEEPER_WAITING, KEEPER_TAKEN_OVER, KEEPER_TIMED_OUT, KEEPER_ABANDONED };

/* How far the daemon has come in dying. */
enum keeper_daemon { DAEMON_CRASHING, DAEMON_EXITING, DAEMON_EXITED };

struct keeper keeper_new(const struct guardian_config *config, pid_t daemon);
/* Once the offer is complete: the daemon begins to serve. */
void keeper_arm(struct keeper *k);
/* The daemon has died. False: the mount is not kept. */
bool keeper_begin(struct keeper *k);
/* Fills in what to wait for, and returns for how many milliseconds. */
int keeper_poll(const struct keeper *k, enum keeper_daemon daemon, struct pollfd fds[KEEPER_FDS]);
enum keeper_state keeper_step(struct keeper *k, enum keeper_daemon daemon);
/* Lets go of the connection. A client is not told before the process exits. */
void keeper_end(struct keeper *k);
