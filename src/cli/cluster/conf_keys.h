/* conf_keys.h: which keys corosync.conf has, and which of them a reload changes. Private to the
 * command. Strings that these functions return are to be freed by the caller. */
#pragma once

#include "config/corosync_conf.h"

#include <jansson.h>

/* NULL, or a sentence about the first mistake that `corosync -t` lets pass: an unknown key, an
 * impossible MTU, or two nodes with one name or address. Unknown keys that `running`
 * (running_conf.h; may be NULL) has already do not count. */
char *conf_keys_mistake(json_t *running, const struct conf *c);
/* NULL, or the first key that corosync is not known to reload, and whose value in `c` differs from
 * that in `running` or in the installed file `was` (may be NULL). */
char *conf_keys_needing_restart(const struct conf *was, json_t *running, const struct conf *c);
/* Whether `running` has exactly the keys and values of `c`. In doubt, false. */
bool conf_keys_are_running(json_t *running, const struct conf *c);
