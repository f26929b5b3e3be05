/* seal.c: see seal.h. */
#include "seal.h"

#include "base/resolve.h"

#include <dirent.h>
#include <fcntl.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/mount.h>
#include <sys/stat.h>

#include <linux/fs.h>

/* A clone of the parent's mount has nothing mounted on it. Returns a descriptor or -errno. */
static int open_below(const char *path) {
        cleanup_free char *real = NULL;
        char why[RESOLVE_WHY];
        const errint_t error = resolve_path(path, (struct resolve_options){0}, &real, why);

        if (error < 0)
                return error;
        char *slash = strrchr(real, '/');
        PRE(slash);
        *slash = '\0';
        cleanup_fd int parent =
                open_tree(AT_FDCWD, real[0] ? real : "/", OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
        if (parent < 0)
                return -errno;
        const int fd = openat(parent, slash + 1, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        return fd < 0 ? -errno : fd;
}

static errint_t set_flag(int fd, DIR *dir, bool sealed) {
        struct stat st;
        int flags = 0;

        if (fstat(fd, &st) < 0 || ioctl(fd, FS_IOC_GETFLAGS, &flags) < 0)
                return -errno;
        if (sealed == !!(flags & FS_IMMUTABLE_FL) ||
            (sealed && (st.st_uid != 0 || st.st_mode & (S_IWGRP | S_IWOTH))))
                return 0;
        for (const struct dirent *e; sealed && (e = readdir(dir));)
                if (strcmp(e->d_name, ".") != 0 && strcmp(e->d_name, "..") != 0)
                        return -ENOTEMPTY;
        flags ^= FS_IMMUTABLE_FL;
        return ioctl(fd, FS_IOC_SETFLAGS, &flags) < 0 ? -errno : 0;
}

errint_t seal_mountpoint(const char *path, bool sealed) {
        cleanup_fd int fd = open_below(path);
        DIR *dir = fd < 0 ? NULL : fdopendir(fd);

        if (!dir)
                return fd < 0 ? fd : -errno;
        const errint_t error = set_flag(steal_fd(&fd), dir, sealed);
        (void)closedir(dir); /* only read */
        return error;
}
