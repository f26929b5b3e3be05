/* job.c: see base/job.h. */
#include "base/job.h"

#include <signal.h>

#define WRAPPERS_MAX  8u
#define ANCESTORS_MAX 32u

static bool ignores(const struct proc_status *p, int number) {
        return (p->ignored_signals >> (number - 1) & 1) != 0;
}

static bool controls_jobs(const struct proc_status *p) {
        return p->thread_group == p->group && ignores(p, SIGTTOU) && ignores(p, SIGTSTP);
}

/* Whether `process` is, or descends from, another child of the parent of `leader`. */
static bool runs_beside(const struct proc_status *process, const struct proc_status *leader) {
        struct proc_status p = *process;

        for (unsigned i = 0; i < ANCESTORS_MAX; i++) {
                if (p.thread_group == leader->thread_group || p.parent == 0)
                        return false;
                if (p.parent == leader->parent)
                        return true;
                p = proc_peek(p.parent);
        }
        return false;
}

/* The group from which a wrapper has made that of `leader`, or 0. */
static pid_t calling_group(const struct proc_status *leader) {
        if (leader->thread_group == leader->session) /* also if it is gone */
                return 0;
        const struct proc_status parent = proc_peek(leader->parent);
        if (parent.session != leader->session) {
                const struct proc_status caller = proc_peek(parent.parent);
                return caller.session == leader->session ? caller.group : 0;
        }
        if (controls_jobs(&parent))
                return 0;
        if (parent.thread_group == parent.session && ignores(&parent, SIGTTOU))
                return proc_peek(parent.parent).group;
        return ignores(leader, SIGTTOU) || ignores(&parent, SIGTTOU) ? parent.group : 0;
}

struct proc_job proc_job_of(const struct proc_status *process) {
        struct proc_job job = {0};
        pid_t next = process->group;

        for (unsigned i = 0; i <= WRAPPERS_MAX && next > 0 && !job.at_prompt; i++) {
                const struct proc_status leader =
                        next == process->thread_group ? *process : proc_peek(next);
                job.group = next;
                job.at_prompt = controls_jobs(&leader) && !runs_beside(process, &leader);
                next = calling_group(&leader);
        }
        return job;
}
