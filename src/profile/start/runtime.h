/* runtime.h: who this node is, and the files in /run by which Proxmox VE follows the service. Main
 * thread only. */
#pragma once

#include "base/base.h"
#include "site.h"

void runtime_node_name(char ret[NAME_SIZE]); /* the host name up to its first dot */
/* The first address of that name that is not a loopback address. */
bool runtime_node_address(const char *node, char ret[NAME_SIZE]);

/* Makes the directory, and returns a start time that no earlier daemon has had: clients drop their
 * caches only if it differs, and a restart takes less than a second. */
errint_t runtime_prepare(uint64_t *ret_start_time);
/* Gives a running daemon ten seconds to end: recipes start the next right after `killall`. */
void runtime_await_predecessor(void);
errint_t runtime_announce_start(void);       /* also names the process "pmxcfs" */
void runtime_announce_stop(bool restarting); /* clients then retry connecting for a while */
