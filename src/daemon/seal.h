/* seal.h: makes root's writes fail while the tree is not mounted, because the next mount would hide
 * them. The immutable flag (ioctl_iflags(2)) does that, also after a power cut. */
#pragma once

#include "base/base.h"

/* Sets or clears the flag of the directory itself, whether or not something is mounted on it. Needs
 * CAP_SYS_ADMIN and CAP_LINUX_IMMUTABLE. -ENOTEMPTY: hidden files must remain removable. A
 * directory in which others than root may write is not sealed: fusermount3 would refuse it. */
errint_t seal_mountpoint(const char *path, bool sealed);
