/* command.h: runs one of a service's commands with /bin/sh, in "/", with empty standard input and
 * in a process group of its own. Main thread only. */
#pragma once

#include "base/base.h"

#define COMMAND_OUTPUT_MAX 1000U
#define COMMAND_WHOLE_MAX  262144U

struct command {
        const char *text;
        uint64_t timeout_ms;
        /* In the child, first. If it returns false, the command fails; it may print why. */
        bool (*prepare)(void *ctx);
        /* Called about ten times a second; false cancels the command. */
        bool (*tick)(void *ctx);
        void *ctx; /* both functions may be NULL */
        /* If set, gets the output as in the result, but up to COMMAND_WHOLE_MAX bytes; g_free it.
         */
        char **ret_whole;
};

enum command_end { COMMAND_SUCCEEDED, COMMAND_FAILED, COMMAND_CANCELED };

struct command_result {
        enum command_end end;
        bool answered;   /* it exited, and not with one of the shell's statuses from 126 on */
        bool unprepared; /* `prepare` has failed, so the command has not run */
        char reason[64]; /* "exited with status 1" */
        char output[COMMAND_OUTPUT_MAX + 1]; /* its last lines, with all but newlines escaped */
};

/* A command that is canceled or runs out of time is killed with its group. What a finished one has
 * started keeps running. */
void command_run(const struct command *c, struct command_result *ret);
