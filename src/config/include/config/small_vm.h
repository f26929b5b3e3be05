/* small_vm.h: where quick_wakeup=auto takes effect. Keeping idle processors awake pays off under a
 * hypervisor, and costs little if there are few of them. Any thread may call. */
#pragma once

#include "config/options.h"

#define SMALL_VM_PROCESSORS_MAX 4u

/* Whether this is a guest with at most SMALL_VM_PROCESSORS_MAX processors; false if unsure.
 * root: prefix of /proc and /sys, "" except in tests. */
bool small_vm_detect(const char *root);
/* The option, with `auto` resolved. The machine is looked at once. */
bool options_quick_wakeup(const struct options *o);
