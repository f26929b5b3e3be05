/* holders.h: finds out whether a process has closed a lock that it got from an earlier daemon.
 *
 * Any thread may call. Reads /proc, and sends no request to the filesystems in use. */
#pragma once

#include "fs/fs.h"

/* A number by which a later daemon can find the client's end of a connection: the name that the
 * kernel gave it, if the client asked for one. Otherwise FS_NO_CONNECTION. */
uint32_t holder_connection(int fd);
/* As fs_backend.holder_has_closed. Descriptors on `device` (major << 20 | minor) do not count. */
bool holder_has_closed(int32_t pid, uint64_t ino, uint32_t device);
/* Notices such closes also of idle processes, so that reports need not read /proc. *due_ms begins
 * as 0. Returns the time until the next call, or -1 if no holder is left. */
int holders_tick(struct fs *fs, uint64_t *due_ms);

/* What /proc shows this daemon of other users' processes. */
bool holders_parents_visible(void);
bool holders_descriptors_visible(void);
void holders_log_visibility(void); /* warns of what it hides */
