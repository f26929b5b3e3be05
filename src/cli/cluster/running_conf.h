/* running_conf.h: the configuration that this node's corosync has in effect, and the config_version
 * that it has heard from each other node. Private to the command. */
#pragma once

#include "base/base.h"

#include <jansson.h>

/* An object of cmap's keys (cmap_keys(7)) with their values as strings. NULL if corosync does not
 * run, refuses this user, or does not answer within a few seconds. */
json_t *running_conf_read(void);
/* 0 if the running configuration has no config_version. */
uint64_t running_conf_version(const json_t *running);
/* The version that `node` runs, or ran when it was last seen. False if it has not been seen. */
bool running_conf_version_of(const json_t *running, uint64_t node, uint64_t *ret);

#define RUNNING_ANY_NODE 0u /* all nodes have the same links */
/* NULL if there is no such node or link. The string belongs to `running`. */
const char *running_conf_address(const json_t *running, uint32_t node, unsigned link);

/* This node's id; 0 without corosync or votequorum. */
uint32_t running_own_node(const json_t *running);
bool running_has_joined(const json_t *running, uint32_t node);
/* The ring's process groups by name, each an array of {node, pid}. NULL as above. */
json_t *running_groups_read(void);
