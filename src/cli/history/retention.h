/* retention.h: `coterie set` warns of a lower limit of the history. It asks if that is an age whose
 * unit is easily mistaken: none, which means seconds, or a capital M, which means minutes. */
#pragma once

#include "cli.h"

/* Whether NAME=VALUE is an age such as 6M, which other programs take for months. */
bool retention_looks_like_months(const char *assignment);
/* For one valid NAME=VALUE. Without `may_ask`, it only warns. Returns an exit status, after
 * printing one line if it is not 0. */
int retention_confirm(const struct cli *cli, const char *assignment, bool may_ask);
/* A copy without months and years, which a daemon of 0.7.0 would refuse. g_free it. */
char *retention_for_daemon(const char *assignment);
