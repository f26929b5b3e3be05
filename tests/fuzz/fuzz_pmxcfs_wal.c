/* The check of a write-ahead log before an import. One more byte spoils every sound log. */
#include "wal.h"

#include "base/base.h"

#include <stdio.h>
#include <sys/mman.h>
#include <unistd.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
        cleanup_fd int fd = memfd_create("wal", MFD_CLOEXEC);
        char path[32];

        PRE(fd >= 0);
        (void)snprintf(path, sizeof(path), "/proc/self/fd/%d", fd);
        PRE(write(fd, data, size) == (ssize_t)size);
        bool sound = !wal_damage(path, false);
        PRE(write(fd, "", 1) == 1);
        POST(!sound || wal_damage(path, false));
        return 0;
}
