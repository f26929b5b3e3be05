/* descendants.c: see descendants.h, and PR_SET_CHILD_SUBREAPER in prctl(2). */
#include "descendants.h"

#include "base/child.h"

#include <sys/prctl.h>
#include <unistd.h>

#define DEPTH_MAX 256u

static bool has_child(idtype_t type, pid_t pid) {
        return waitid(type, (id_t)pid, &(siginfo_t){0}, WEXITED | WNOHANG | WNOWAIT) == 0;
}

/* Spares our children, except for `command` and those in `session`. False if not all fit. */
static bool spare_children(struct descendants *d, pid_t command, pid_t session) {
        cleanup_free pid_t *all = NULL;
        size_t n = 0;

        if (has_child(P_ALL, 0) && proc_list(0, &all, &n) < 0)
                return false;
        for (size_t i = 0; i < n && d->n_spared < ARRAY_LEN(d->spared); i++)
                if (all[i] != command && has_child(P_PID, all[i]) && getsid(all[i]) != session)
                        d->spared[d->n_spared++] = all[i];
        return d->n_spared < ARRAY_LEN(d->spared);
}

void descendants_adopt(struct descendants *d) {
        char self[16] = "";

        d->n_spared = 0;
        /* In the /proc of another pid namespace, the numbers would mean other processes. */
        d->known = readlink("/proc/self", self, sizeof(self) - 1) > 0 &&
                   strtol(self, NULL, 10) == getpid() && spare_children(d, -1, -1) &&
                   prctl(PR_SET_CHILD_SUBREAPER, 1) == 0;
        d->n_inherited = d->n_spared;
}

void descendants_spare_daemons(struct descendants *d, pid_t command) {
        d->n_spared = d->n_inherited;
        d->known = d->known && spare_children(d, command, getsid(0));
}

static bool descends(const struct descendants *d, pid_t pid) {
        for (unsigned depth = 0; depth < DEPTH_MAX && pid > 1; depth++) {
                for (size_t i = 0; i < d->n_spared; i++)
                        if (d->spared[i] == pid)
                                return false;
                if (has_child(P_PID, pid))
                        return true;
                pid = proc_peek(pid).parent;
        }
        return false;
}

bool descendants_signal(const struct descendants *d, int number, pid_t except_group) {
        cleanup_free pid_t *all = NULL;
        size_t n = 0, found = 0;

        if (!d->known || !has_child(P_ALL, 0) || proc_list(0, &all, &n) < 0)
                return false;
        for (size_t i = 0; i < n; i++)
                if (descends(d, all[i]) && getpgid(all[i]) != except_group)
                        all[found++] = all[i];
        for (size_t i = 0; i < found; i++) /* only now, since each exit changes the parents */
                child_signal(all[i], number);
        return found > 0;
}
