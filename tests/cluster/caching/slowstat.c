/* slowstat.c: for LD_PRELOAD: a daemon that is slow to make its kernel fetch permissions, as on a
 * busy machine. Each statx(2) of a descriptor takes 10 ms more. */
#include <fcntl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define DELAY_US 10000

int statx(int dirfd, const char *restrict path, int flags, unsigned mask,
          struct statx *restrict buf) {
        if (flags & AT_EMPTY_PATH)
                (void)usleep(DELAY_US);
        return (int)syscall(SYS_statx, dirfd, path, flags, mask, buf);
}
