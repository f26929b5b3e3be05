/* mountpoint.h: checks the mount point before anything is written.
 *
 * Called at startup on the main thread. Keeps no state. */
#pragma once

#include "daemon/fault.h"

/* Requires a directory that no running daemon serves. A dead mount is accepted. */
errint_t mountpoint_check(const char *path, struct fault *f);
/* Logs a warning if the mount will hide existing files. */
void mountpoint_warn_hidden(const char *path);
/* Fails if a mount at path would hide `place`. `what` names it in the message. */
errint_t mountpoint_check_outside(const char *path, const char *what, const char *place,
                                  struct fault *f);
