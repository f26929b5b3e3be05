/* shell.h: tells shells from other programs. Any thread. */
#pragma once

#include <stdbool.h>
#include <stdint.h>

/* Whether the process is a shell, or a script that one runs. False if /proc does not tell. */
bool process_is_shell(int32_t pid);
