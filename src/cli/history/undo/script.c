/* script.c: see script.h. */
#include "script.h"
#include "caveats.h"
#include "history/list/list.h"
#include "history/list/window.h"

#include "base/job.h"

#include <sys/resource.h>
#include <time.h>
#include <unistd.h>

static constexpr unsigned ANCESTORS_MAX = 32;

static bool is_sudo(pid_t pid) {
        char name[PROC_NAME_SIZE];

        return proc_name(pid, name) == 0 && strcmp(name, "sudo") == 0;
}

bool script_is_caller(void) {
        struct proc_status parent = proc_peek(getppid());
        struct rusage children;

        /* `sh -c` replaces itself by its last command, which inherits the earlier ones' usage. */
        if (getrusage(RUSAGE_CHILDREN, &children) < 0 || children.ru_minflt > 0)
                return true;
        for (unsigned i = 0; i < ANCESTORS_MAX && is_sudo(parent.thread_group); i++)
                parent = proc_peek(parent.parent);
        const struct proc_job job = proc_job_of(&parent);
        return !job.at_prompt || job.group != parent.thread_group;
}

/* In milliseconds; 0 if it is gone. */
static uint64_t age_of_process(pid_t pid) {
        struct timespec now;
        uint64_t ticks = 0;

        if (proc_start_time(pid, &ticks) < 0 || clock_gettime(CLOCK_BOOTTIME, &now) < 0)
                return 0;
        return (uint64_t)now.tv_sec * 1000 + (uint64_t)now.tv_nsec / 1'000'000 -
               ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK);
}

/* In milliseconds. If its leader has ended, this goes by the oldest ancestor that it still has. */
static uint64_t age_of_job(void) {
        struct proc_status process = proc_peek(getpid());
        const pid_t job = proc_job_of(&process).group;
        uint64_t age = age_of_process(job);

        for (unsigned i = 0; i < ANCESTORS_MAX && process.thread_group > 0; i++) {
                if (proc_job_of(&process).group == job)
                        age = MAX_OF(age, age_of_process(process.thread_group));
                process = proc_peek(process.parent);
        }
        return age;
}

/* An earlier job may have had the same number, as before a reboot. */
static int skip_earlier_jobs(struct recent *r) {
        constexpr uint64_t margin_ms = 1000; /* for the time until the daemon reads the request */
        g_autofree char *since =
                g_strdup_printf("%jums ago", (uintmax_t)(age_of_job() + margin_ms));
        const int exit = window_fetch_newest(&r->listing, since, 1);

        r->since = r->listing.session->from.pos;
        return exit;
}

static int refuse(const struct recent *r, const char *why) {
        const struct session *s = r->listing.session;
        g_autofree char *whole = g_strconcat(s->mountpoint, r->path[1] ? r->path : "", nullptr);
        g_autofree char *list = cli_command_line(s->cli, "changes", whole, nullptr);
        cleanup_free char *shown = session_shown(s, r->path);

        return cli_fail(s->cli, CTL_FAILED,
                        "%s %s; nothing was changed; a script must name any other change with "
                        "--change POSITION; this lists them: %s",
                        why, shown, list);
}

int script_read_change(struct recent *r) {
        r->own_job = true;
        const int exit = skip_earlier_jobs(r) ?: recent_read(r, 2);

        if (exit != 0)
                return exit;
        if (r->changes->len == 0) {
                list_changed_targets(r->listing.session, "", true);
                return refuse(r, "nothing to undo: the history has no change by this job to");
        }
        if (r->changes->len > 1)
                return refuse(r, "this job has made several separate changes to");
        const struct user_change *c = r->changes->pdata[0];
        if (caveats_spans_gap(r, c) || caveats_follows_pruned(r, c))
                return refuse(r, "pruned or forgotten versions may hide steps of this job in");
        return 0;
}
