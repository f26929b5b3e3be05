/* caller.h: identifies the process behind a request.
 *
 * Any thread may call. Reads /proc, and keeps descriptors of the latest callers open. */
#pragma once

#include "core/op.h"
#include "ctl/server.h"

#define CALLER_KEPT_MAX 16u

/* The process name, zero-padded but not always terminated. All zeros if the process is gone. */
void caller_program(int32_t pid, char program[LIMIT_PROGRAM]);
struct op_caller caller_of(const struct ctl_call *c);
/* Whether the process is a shell, or a script that one runs. False if /proc does not tell. */
bool process_is_shell(int32_t pid);
