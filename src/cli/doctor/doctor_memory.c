/* doctor_memory.c: how near the daemon is to the memory limits of its control groups. */
#include "doctor.h"

#include "base/proc.h"
#include "core/limits.h"

#include <glib.h>
#include <unistd.h>

#define ADVICE_PERCENT 55u /* a scrub loads the inodes a second time */
#define FAULT_PERCENT  90u

/* The lowest value of `file` in the group and its ancestors. */
static uint64_t lowest_limit(const char *root, const char *group, const char *file) {
        uint64_t lowest = UINT64_MAX;

        for (size_t n = strlen(group) + 1; n-- > 0;) {
                if (group[n] != '/' && group[n] != '\0')
                        continue;
                g_autofree char *path = g_strdup_printf("%s%.*s/%s", root, (int)n, group, file);
                g_autofree char *text = NULL;
                if (g_file_get_contents(path, &text, NULL, NULL) && g_ascii_isdigit(text[0]))
                        lowest = MIN_OF(lowest, (uint64_t)g_ascii_strtoull(text, NULL, 10));
        }
        return lowest;
}

static uint64_t memory_limit(pid_t pid) {
        uint64_t limit = (uint64_t)sysconf(_SC_PHYS_PAGES) * (uint64_t)sysconf(_SC_PAGESIZE);
        cleanup_free char *unified = proc_cgroup(pid, "");
        cleanup_free char *legacy = proc_cgroup(pid, "memory");

        if (legacy)
                return MIN_OF(limit, lowest_limit("/sys/fs/cgroup/memory", legacy,
                                                  "memory.limit_in_bytes"));
        if (!unified)
                return limit;
        limit = MIN_OF(limit, lowest_limit("/sys/fs/cgroup", unified, "memory.high"));
        return MIN_OF(limit, lowest_limit("/sys/fs/cgroup", unified, "memory.max"));
}

void check_memory(struct doctor *d) {
        pid_t pid = (pid_t)cli_number(d->status, "pid");
        uint64_t used = pid > 0 ? proc_peek(pid).memory_bytes : 0;

        if (used == 0) {
                if (d->status)
                        found(d, LEVEL_UNSEEN, "memory", "", "cannot see the daemon's process");
                return;
        }
        uint64_t limit = memory_limit(pid);
        enum level level = used * 100 >= limit * ADVICE_PERCENT ? LEVEL_ADVICE : LEVEL_OK;
        found(d, used * 100 >= limit * FAULT_PERCENT ? LEVEL_FAULT : level, "memory",
              level == LEVEL_OK ? ""
                                : "remove files, or raise the limit (MemoryMax= and MemoryHigh=, "
                                  "or the machine's memory): a scrub may need almost as much again",
              "coteried uses %.0f MiB of its memory limit of %.0f MiB", (double)used / MIB,
              (double)limit / MIB);
}
