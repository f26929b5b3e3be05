/* holders.h: finds out whether a process has closed a lock that it got from an earlier daemon.
 *
 * Any thread may call. Reads /proc, and never touches the files that the process has open. */
#pragma once

#include "fs/fs.h"

/* A number by which a later daemon can find the client's end of a connection: the name that the
 * kernel gave it, if the client asked for one. Otherwise FS_NO_CONNECTION. */
uint32_t holder_connection(int fd);
/* As fs_backend.holder_has_closed. device: of the present mount, major << 20 | minor. */
bool holder_has_closed(int32_t pid, uint64_t ino, uint32_t device);

/* What /proc shows this daemon of other users' processes. */
bool holders_parents_visible(void);
bool holders_descriptors_visible(void);
void holders_log_visibility(void); /* warns of what it hides */
