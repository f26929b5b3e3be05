/* conf_needs.h: the files that a corosync.conf names, as this machine has them. Any thread.
 *
 * The daemon cannot run `corosync -t`: its unit has no network, and so none of the node's
 * addresses. Strings that these functions return are to be freed by the caller. */
#pragma once

#include "config/corosync_conf.h"

#define CONF_DEFAULT_KEY "/etc/corosync/authkey"

/* The path of the key that corosync would read; NULL: it reads none. */
char *conf_key_path(const struct conf *c);
/* NULL, or a sentence about the first file or directory that corosync would miss. */
char *conf_unmet_need(const struct conf *c);
/* Equal on machines with the same key, and tells nothing about it. NULL: none can be read. */
char *conf_key_digest(const struct conf *c);
/* The last value of a key, or a copy of `absent`, which may be NULL. */
char *conf_value(const struct conf *c, const char *section, const char *key, const char *absent);
