/* process.h: the process that a thread belongs to, and its parent.
 *
 * Any thread may call. Reads /proc, and keeps each answer for a second. */
#pragma once

#include "fs/fs.h"

/* If /proc does not tell, the thread is taken for a process without a parent. */
struct fs_process process_of(int32_t pid);
bool process_has_threads(int32_t pid); /* several right now, or /proc does not tell */
