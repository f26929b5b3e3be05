/* job.h: finds the command that a process is part of. Any thread may call; reads /proc.
 *
 * A shell gives each command a process group. Two kinds of wrapper take a program out of it, and
 * the job is the group that they were called from:
 * - one that makes itself the leader of a new group, as timeout(1) does, or its child, as
 *   `coterie lock` does;
 * - one that leads a new session and runs the program in a further group, as sudo(8) with use_pty.
 *
 * Both stay in the background of a terminal, so they ignore SIGTTOU. An interactive shell ignores
 * SIGTSTP as well. Every other new group or session is a job of its own.
 *
 * The first process of a pipeline ignores both signals too, from fork(2) until it first runs. The
 * other members of its group are its siblings, whereas those of a shell's are its descendants. */
#pragma once

#include "base/proc.h"

struct proc_job {
        pid_t group;    /* 0: unknown */
        bool at_prompt; /* it is an interactive shell's own group, which all its builtins share */
};

struct proc_job proc_job_of(const struct proc_status *process);
