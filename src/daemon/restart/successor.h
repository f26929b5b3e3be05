/* successor.h: how one coteried starts another in a restart. This is an interface between
 * versions, like the handed-over state itself.
 * The successor gets the same arguments; its environment tells it apart. Main thread only. */
#pragma once

#include "base/fdlist.h"
#include "daemon/fault.h"

/* `coteried --can-resume FD` prints PROBE_ANSWER if it could take over, and else why not. */
#define PROBE_ARGUMENT "--can-resume"
#define PROBE_ANSWER   "can resume"

#define ENV_RESUME  "COTERIE_RESUME"         /* a struct successor_link, for the next daemon */
#define ENV_STANDBY "COTERIE_STANDBY"        /* the same for the standby (standby.h) */
#define ENV_FAILURE "COTERIE_RESUME_FAILURE" /* why the old program runs again */

struct successor_link {
        int file;   /* the handed-over state */
        int socket; /* between daemon and standby; -1: there is no standby */
        pid_t peer; /* the process at its other end */
};

/* Removes the variable from the environment. False if it is not there, or not valid. */
bool successor_link_take(const char *variable, struct successor_link *ret);

/* Asks the program whether it could take over. `heartbeat` is called while it waits. */
errint_t successor_probe(const char *program, int file, uint64_t timeout_ms,
                         void (*heartbeat)(void *ctx), void *ctx, struct fault *f);

struct successor_call {
        char **argv;
        struct successor_link link;
        const struct fdlist *fds; /* inherited, like those of the link */
        const char *failure;      /* NULL: this is the first attempt */
};

/* Starts the running program once more as a standby. */
errint_t successor_spawn_standby(const struct successor_call *call, pid_t *ret);
/* Both return only on failure. */
errint_t successor_exec(const char *program, const struct successor_call *call);
errint_t successor_exec_old(int program, const struct successor_call *call);
