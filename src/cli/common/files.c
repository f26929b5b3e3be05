/* files.c: what several commands do with files. */
#include "cli.h"

#include <fcntl.h>
#include <libgen.h>
#include <unistd.h>

errint_t cli_write_all(int fd, const void *p, size_t n) {
        const uint8_t *at = p;

        while (n > 0) {
                ssize_t done = write(fd, at, n);
                if (done < 0 && errno == EINTR)
                        continue;
                if (done < 0)
                        return -errno;
                at += done;
                n -= (size_t)done;
        }
        return 0;
}

errint_t cli_flush_directory_of(const char *path) {
        cleanup_free char *copy = xstrdup(path);
        cleanup_fd int fd = open(dirname(copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);

        return fd < 0 || fsync(fd) < 0 ? -errno : 0;
}

char *cli_read_all(const char *path, size_t max, size_t *ret_len, errint_t *ret_error) {
        cleanup_fd int fd = open(path, O_RDONLY | O_CLOEXEC);
        cleanup_free char *text = fd < 0 ? NULL : xmalloc(max + 1);
        size_t n = 0;

        *ret_error = fd < 0 ? -errno : 0;
        while (*ret_error == 0 && n < max) {
                ssize_t got = read(fd, text + n, max - n);
                if (got <= 0) {
                        *ret_error = got < 0 ? -errno : 0;
                        break;
                }
                n += (size_t)got;
        }
        if (*ret_error == 0 && n == max)
                *ret_error = -EFBIG;
        if (*ret_error < 0)
                return NULL;
        text[n] = '\0';
        *ret_len = n;
        return steal_pointer(&text);
}
