/* sector_file.c: see sector_file.h. */
#include "rollout/sector_file.h"

#include "base/io.h"

#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define SECTOR 512

errint_t sector_file_replace(const char *path, const char *text) {
        char padded[SECTOR + 1];
        struct stat st;

        if (snprintf(padded, sizeof(padded), "%-*s", SECTOR, text) != SECTOR)
                return io_replace(AT_FDCWD, path, text, strlen(text), (struct io_options){0});
        cleanup_fd int fd = open(path, O_WRONLY | O_NOFOLLOW | O_NONBLOCK | O_CLOEXEC);
        if (fd < 0 || fstat(fd, &st) < 0 || st.st_size != SECTOR || st.st_nlink != 1 ||
            st.st_mode != (S_IFREG | 0600))
                return io_replace(AT_FDCWD, path, padded, SECTOR, (struct io_options){0});
        return io_pwrite_all(fd, padded, SECTOR, 0) ?: fdatasync(fd) < 0 ? -errno : 0;
}
