/* conf_guard.h: changes of corosync.conf that `corosync -t` accepts, but that a running cluster
 * cannot take, or that endanger it. Private to the command. Functions return 0, or an exit code
 * after printing why. */
#pragma once

#include "conf_files.h"

struct conf_guard {
        const struct cli *cli;
        /* The user has chosen the file, and can accept its risks with --force or a yes. Otherwise
         * it is a step of another command, which refuses a risky one. */
        bool takes_consent;
        bool dry_run; /* it is a check, and so fails at a risk without asking */
};

int conf_guard(const struct conf_guard *g, const struct where *w, const struct conf_copies *copies,
               const struct conf_file *draft);
/* The part of that which objects if `next` turns encryption or authentication off. */
int conf_guard_crypto(const struct conf_guard *g, const struct conf *next);
/* Whether the user has accepted all risks beforehand. */
bool conf_guard_is_forced(const struct conf_guard *g);
