/* caller.h: identifies the process behind a request.
 *
 * Any thread may call. Reads /proc, and keeps descriptors of the latest callers open. */
#pragma once

#include "core/op.h"
#include "ctl/server.h"

#define CALLER_KEPT_MAX 16u

/* The process name, zero-padded but not always terminated. All zeros if the process is gone. */
void caller_program(int32_t pid, char program[LIMIT_PROGRAM]);
/* Replaces the thread in caller->pid by its process, and adds its name and facts. They are read
 * once for each thread, and again when it has another name, as after exec(2). What /proc hides is
 * left as it was. */
void caller_identify(struct op_caller *caller);
struct op_caller caller_of(const struct ctl_call *c);
/* Whether the process is a shell, or a script that one runs. False if /proc does not tell. */
bool process_is_shell(int32_t pid);
