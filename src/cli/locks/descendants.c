/* descendants.c: see descendants.h, and PR_SET_CHILD_SUBREAPER in prctl(2). */
#include "descendants.h"

#include "base/child.h"

#include <sys/prctl.h>
#include <unistd.h>

#define DEPTH_MAX 256u

static bool has_child(idtype_t type, pid_t pid) {
        return waitid(type, (id_t)pid, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0;
}

static bool descends(const struct descendants *d, pid_t command, pid_t pid) {
        for (unsigned depth = 0; depth < DEPTH_MAX && pid > 1; depth++, pid = proc_peek(pid).parent)
                if (has_child(P_PID, pid))
                        return !g_hash_table_contains(d->others, GINT_TO_POINTER(pid)) &&
                               (pid == command || getsid(pid) == d->session ||
                                descendants_is_noted(d, pid));
        return false;
}

pid_t *descendants_list(const struct descendants *d, pid_t command) {
        cleanup_free pid_t *all = NULL;
        size_t n = 0;

        if (d->known && has_child(P_ALL, 0))
                (void)proc_list(0, &all, &n); /* else none is found */
        pid_t *list = g_new0(pid_t, n + 1), *end = list;
        for (size_t i = 0; i < n; i++)
                if (descends(d, command, all[i]))
                        *end++ = all[i];
        return list;
}

void descendants_done(struct descendants *d) {
        g_clear_pointer(&d->others, g_hash_table_unref);
        g_clear_pointer(&d->noted, g_hash_table_unref);
}

void descendants_adopt(struct descendants *d) {
        g_autofree char *self = g_file_read_link("/proc/self", NULL);

        /* In the /proc of another pid namespace, the numbers would mean other processes. */
        d->known =
                self && strtol(self, NULL, 10) == getpid() && prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
        descendants_done(d); /* those of the parent */
        d->session = getsid(0);
        d->others = g_hash_table_new(NULL, NULL);
        d->noted = g_hash_table_new(NULL, NULL);
        g_autofree pid_t *list = descendants_list(d, 0);
        for (const pid_t *p = list; *p; p++)
                (void)g_hash_table_add(d->others, GINT_TO_POINTER(*p));
}

void descendants_note(struct descendants *d, pid_t command, uint64_t new_ms) {
        g_autofree pid_t *list = descendants_list(d, command);

        d->new_ms = new_ms;
        g_hash_table_remove_all(d->noted);
        for (const pid_t *p = list; *p; p++)
                (void)g_hash_table_add(d->noted, GINT_TO_POINTER(*p));
}

bool descendants_is_noted(const struct descendants *d, pid_t pid) {
        const bool nohup = proc_ignores(pid, SIGHUP) && !proc_ignores(getpid(), SIGHUP);
        uint64_t ticks = 0;

        if (d->new_ms != UINT64_MAX && (nohup || getsid(pid) != d->session))
                (void)proc_start_time(pid, &ticks); /* else it is gone */
        return g_hash_table_contains(d->noted, GINT_TO_POINTER(pid)) &&
               ticks * 1000 / (uint64_t)sysconf(_SC_CLK_TCK) <= d->new_ms;
}
