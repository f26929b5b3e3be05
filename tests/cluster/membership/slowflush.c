/* slowflush.c: for LD_PRELOAD: a disk that takes writes, but is slow to flush them. A flush takes
 * as many milliseconds as /run/flush-delay has bytes, or until that file is removed. */
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

#define STEP_MS 50

static int flush(long call, int fd) {
        struct stat st;

        for (off_t ms = 0; stat("/run/flush-delay", &st) == 0 && ms < st.st_size; ms += STEP_MS)
                (void)usleep(STEP_MS * 1000);
        return (int)syscall(call, fd);
}

int fsync(int fd) {
        return flush(SYS_fsync, fd);
}

int fdatasync(int fildes) {
        return flush(SYS_fdatasync, fildes);
}
