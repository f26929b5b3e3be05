/* arguments_rig.h: tables that use every feature of the command line parser, and its invariants. */
#pragma once

#include "arguments.h"

extern const struct cli_command rig_command;

/* Parses argv, which ends with NULL, and aborts if an invariant is broken. Returns whether the line
 * was accepted. */
bool rig_check(char **argv);
