/* child.h: starts child processes and waits for them. Any thread. A status is that of wait(2). */
#pragma once

#include "base/fdlist.h"

#include <signal.h>
#include <sys/wait.h>

#define CHILD_NULL      (-1) /* as a descriptor: /dev/null */
#define CHILD_TICK_MS   10
#define CHILD_ARGV(...) ((const char *const[]){__VA_ARGS__, NULL})

struct child {
        const char *const *argv;
        const char *program; /* NULL: argv[0], which is looked up in PATH */
        char **env;          /* NULL: ours */
        int fds[4];          /* become its descriptors 0 to 3; those that are 0 are inherited */

        /* Only without `run`: */
        const struct fdlist *keep; /* inherited under the same numbers; may be NULL */
        bool own_session;
        bool isolated; /* it inherits no other descriptors, and no blocked or ignored signals */

        /* If set, the child is forked and calls this. It exits with the result, unless that is 0
         * and there is an argv. No other thread may hold a lock that the function needs. */
        int (*run)(void *ctx);
        bool own_group;
        int death_signal; /* sent to it when the calling thread ends; 0: none */

        /* For child_run: */
        uint64_t timeout_ms;     /* 0: none */
        bool (*tick)(void *ctx); /* called every CHILD_TICK_MS; false cancels. May be NULL */
        char *output;            /* if set, receives the beginning of what it prints, as a string */
        size_t output_size;

        void *ctx;
};

/* Every program calls this first. An ignored SIGCHLD is inherited, and discards every status. */
void child_init(void);
errint_t child_start(const struct child *c, pid_t *ret);
int child_wait(pid_t pid);                        /* the status, or -1 */
bool child_has_ended(pid_t pid, int *ret_status); /* does not wait; ret_status may be NULL */
/* As kill(2). SIGTERM also resumes a stopped process, which could not act on it otherwise. */
void child_signal(pid_t pid, int number);
/* Starts and waits. After -ETIMEDOUT and -ECANCELED, it was killed, with its own group. */
errint_t child_run(const struct child *c, int *ret_status);
