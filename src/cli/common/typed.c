/* typed.c: see typed.h. */
#include "typed.h"

#include "base/job.h"

#include <glib.h>
#include <unistd.h>

bool cli_is_typed(const struct cli *cli) {
        if (cli->json || tcgetpgrp(STDIN_FILENO) != getpgrp())
                return false;
        const struct proc_status self = proc_peek(getpid());
        size_t own_len = 0, len = 0;
        cleanup_free char *own = proc_arguments(getpid(), &own_len);
        cleanup_free char *job = proc_arguments(proc_job_of(&self).group, &len);
        if (!own || !job || len < own_len)
                return false;
        const char *tail = job + len - own_len;
        for (size_t i = 0; i < own_len; i++) /* sh -c has all words in one */
                if ((own[i] ?: ' ') != (tail[i] ?: ' '))
                        return false;
        return tail == job || tail[-1] == '\0' || tail[-1] == '/';
}
