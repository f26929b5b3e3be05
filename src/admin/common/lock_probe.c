/* lock_probe.c: see lock_probe.h. */
#include "lock_probe.h"

#include "base/base.h"

#include <fcntl.h>
#include <sys/file.h>

enum lock_state lock_probe(const char *path, int operation) {
        cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC | O_NOFOLLOW | O_NONBLOCK);

        if (fd < 0)
                return LOCK_IS_MISSING;
        if (flock(fd, operation | LOCK_NB) < 0)
                return LOCK_IS_HELD;
        (void)flock(fd, LOCK_UN); /* a child that is forked just now must not keep it */
        return LOCK_IS_FREE;
}
