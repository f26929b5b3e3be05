/* fusermount.h: mounting and unmounting for users other than root, through the setuid helper
 * fusermount3, which is looked up in PATH. Any thread may call; each call waits for the helper. */
#pragma once

#include "base/base.h"

#define FUSERMOUNT_MESSAGE_SIZE 300u

/* Whether this process lacks the right to call mount(2). */
bool fusermount_is_needed(void);
bool fusermount_is_installed(void);
/* options: as for mount.fuse3(8). ret_fd: the connection to the kernel. On failure, `message` has
 * what the helper said, in one line. */
errint_t fusermount_mount(const char *path, const char *options, int *ret_fd,
                          char message[FUSERMOUNT_MESSAGE_SIZE]);
/* umount2(2), with the helper as a fallback for a user's own mount. The helper knows MNT_DETACH
 * only, and does not tell why it failed: that gives -EBUSY, or -EPERM with MNT_DETACH. */
errint_t fusermount_unmount(const char *path, int flags);
