/* mountpoint.c: is this a place to mount? */
#include "mountpoint.h"

#include "base/log.h"
#include "base/resolve.h"
#include "fuse/fuse.h"
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <unistd.h>

#define NAMES_SHOWN 5u

/* Mounting hides what lies in the directory, silently: say what. */
void mountpoint_warn_hidden(const char *path) {
        DIR *dir = opendir(path);
        char list[512] = "";
        size_t n = 0, len = 0;

        if (!dir)
                return;
        for (const struct dirent *e; (e = readdir(dir));) {
                char quoted[80];
                if (strcmp(e->d_name, ".") == 0 || strcmp(e->d_name, "..") == 0)
                        continue;
                if (n++ < NAMES_SHOWN)
                        len += (size_t)snprintf(list + len, sizeof(list) - len, "%s%s", n > 1 ? ", " : "",
                                                log_quote(e->d_name, strlen(e->d_name), quoted, sizeof(quoted)));
        }
        (void)closedir(dir);
        if (n > 0)
                log_warning("%s is not empty: the mount hides %zu entr%s: %s%s", path, n, n == 1 ? "y" : "ies", list, n > NAMES_SHOWN ? ", …" : "");
}

/* Before anything is written for a mount that cannot be. */
static errint_t fuse_device_check(const char *path, struct fault *f) {
        char quoted[sizeof(f->text)];
        struct stat st;

        if (stat("/dev/fuse", &st) < 0 || !S_ISCHR(st.st_mode) || major(st.st_rdev) != 10 || minor(st.st_rdev) != 229)
                return fault_set(f, 1, -ENODEV, "/dev/fuse is missing or is not the FUSE device; load the module: modprobe fuse");
        if (access("/dev/fuse", R_OK | W_OK) < 0)
                return fault_set(f, 1, -errno, "cannot open /dev/fuse: %s; run as root, or have root set its mode to 0666",
                                 strerror(errno));
        cleanup_fd int context = fsopen("fuse", FSOPEN_CLOEXEC); /* takes the same right as mount(2), and mounts nothing */
        if (context < 0 && errno == EPERM && geteuid() == 0)     /* other users mount through fusermount3 */
                return fault_set(f, 1, -EPERM, "permission denied: cannot mount at %s; run as root (CAP_SYS_ADMIN)",
                                 log_quote(path, strlen(path), quoted, sizeof(quoted)));
        return 0;
}

errint_t mountpoint_check(const char *path, struct fault *f) {
        char reason[sizeof(f->text)] = "";
        errint_t error = fuse_mount_check(path, reason, sizeof(reason));

        return error < 0 ? fault_set(f, 1, error, "%s", reason) : fuse_device_check(path, f);
}

/* Unlike stat(2), this does not wait for the daemon of a mount. */
static bool identify(const char *path, struct stat *ret) {
        cleanup_free char *plain = NULL;
        char why[RESOLVE_WHY];
        struct statx st;

        if (resolve_path(path, (struct resolve_options){0}, &plain, why) < 0 || statx(AT_FDCWD, plain, AT_STATX_DONT_SYNC, STATX_INO, &st) < 0)
                return false;
        *ret = (struct stat){.st_dev = makedev(st.stx_dev_major, st.stx_dev_minor), .st_ino = st.stx_ino};
        return true;
}

/* Is path the directory that at describes, or below it? As far up as there is something: a database need not be there yet. */
static bool lies_in(const char *path, const struct stat *at) {
        cleanup_free char *real = NULL;
        char why[RESOLVE_WHY], *last;
        struct stat st;

        if (resolve_path(path, (struct resolve_options){.missing = true}, &real, why) < 0)
                real = xstrdup(path);
        for (char *p = real; *p;) {
                if (identify(p, &st) && st.st_dev == at->st_dev && st.st_ino == at->st_ino)
                        return true;
                last = strrchr(p, '/');
                if (!last)
                        return false;
                *last = '\0';
        }
        return false;
}

errint_t mountpoint_check_outside(const char *path, const char *what, const char *place, struct fault *f) {
        struct stat st;

        if (!place || !place[0] || !identify(path, &st) || !lies_in(place, &st))
                return 0;
        return fault_set(f, 1, -EINVAL, "%s %s is inside the mount point %s, which would hide it; choose another path", what, place, path);
}
