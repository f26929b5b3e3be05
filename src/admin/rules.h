/* rules.h: the control command `rule`. Runs on the control thread. Private to admin. */
#pragma once

#include "admin/commands.h"

#define RULE_USAGE "rule add NAME TEXT [replace] [fix] | remove NAME [fix] | list"

void rules_command(const struct command_targets *t, struct ctl_call *c);
