/* rundir.c: the run directory: one daemon per directory, held by a lock on its pid file. */
#include "rundir.h"

#include "base/io.h"
#include "base/log.h"
#include "base/proc.h"
#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <unistd.h>

#define PID_FILE    "coteried.pid"
#define ENTER_TRIES 1000u

struct rundir {
        char *path, *pid_path;
        int pid_fd;
        bool made;
};

static long read_pid(int fd) {
        char text[32];
        ssize_t n = pread(fd, text, sizeof(text) - 1, 0);

        text[n > 0 ? n : 0] = '\0';
        return strtol(text, NULL, 10);
}

static long holder_of(const char *path) {
        char name[4096], text[32];

        (void)snprintf(name, sizeof(name), "%s/" PID_FILE, path);
        return io_read_text(AT_FDCWD, name, text, sizeof(text)) == 0 ? strtol(text, NULL, 10) : 0;
}

bool rundir_holder_is_gone(const char *path) {
        struct proc_status status = {0};

        return proc_status((pid_t)holder_of(path), &status) == -ESRCH || status.killed || status.dumping;
}

bool rundir_holder_is_dying(const char *path) {
        const char state = proc_peek((pid_t)holder_of(path)).state;

        return state == 'Z' || state == 'X';
}

/* Unlike the daemon's flock, this lock belongs to one process. */
void rundir_mark_standby(int pid_file) {
        (void)fcntl(pid_file, F_SETLK, &(struct flock){.l_type = F_RDLCK}); /* else the restart goes on unmarked */
}

bool rundir_has_standby(const char *path) {
        struct flock lock = {.l_type = F_WRLCK};
        cleanup_fd int dir = open(path, O_PATH | O_CLOEXEC), fd = openat(dir, PID_FILE, O_RDONLY | O_CLOEXEC | O_NOFOLLOW);

        return fd >= 0 && fcntl(fd, F_GETLK, &lock) == 0 && lock.l_type != F_UNLCK && lock.l_pid != read_pid(fd);
}

static errint_t cannot_write(const struct rundir *r, struct fault *f) {
        return fault_set(f, 1, -errno, "cannot write to the run directory %s: %s; run as root, or choose another with --run-dir", r->path,
                         strerror(errno));
}

/* Whoever may rename what lies in it, or owns the symlink that it is, puts his own socket, log or pid file there, which root then asks or
 * writes. Other groups than ours are let in by whoever made the directory, and are trusted. */
static errint_t check_owner(const struct rundir *r, int fd, struct stat *st, struct fault *f) {
        if (fd < 0 || fstat(fd, st) < 0)
                return cannot_write(r, f);
        if (st->st_uid != 0 && st->st_uid != geteuid())
                return fault_set(f, 1, -EPERM, "the run directory %s belongs to another user (%u); choose another with --run-dir", r->path,
                                 st->st_uid);
        if (S_ISDIR(st->st_mode) && st->st_mode & S_IWOTH)
                return fault_set(f, 1, -EPERM, "the run directory %s is world-writable; chmod o-w it, or choose another with --run-dir",
                                 r->path);
        return 0;
}

/* In the very directory that was checked; with the file in it, no daemon that ends can remove that any more. */
static errint_t open_checked(const struct rundir *r, int *ret, struct fault *f) {
        cleanup_free char *name = xstrdup(r->path);
        struct stat st = {0};

        for (size_t n = strlen(name); n > 1 && (name[n - 1] == '/' || strcmp(name + n - 2, "/.") == 0); n--)
                name[n - 1] = '\0'; /* with these at its end a symlink is followed all the same */
        cleanup_fd int dir = open(name, O_PATH | O_CLOEXEC | O_NOFOLLOW);
        errint_t error = check_owner(r, dir, &st, f);
        if (error == 0 && S_ISLNK(st.st_mode)) {
                (void)close(dir);
                dir = open(name, O_PATH | O_CLOEXEC);
                error = check_owner(r, dir, &st, f);
        }
        if (error < 0)
                return error;
        /* Closed to others: whoever can open it can hold the lock on it. */
        int fd = openat(dir, PID_FILE, O_RDWR | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
        if (fd < 0)
                return cannot_write(r, f);
        *ret = fd;
        return 0;
}

/* Made if missing, as often as one that ends removes it. */
static errint_t open_pid_file(struct rundir *r, int *ret, struct fault *f) {
        for (unsigned tries = 0;; tries++) {
                if (mkdir(r->path, 0755) == 0)
                        r->made = true;
                else if (errno != EEXIST)
                        return fault_set(f, 1, -errno, "cannot create the run directory %s: %s; run as root, or choose another with "
                                                       "--run-dir",
                                         r->path, strerror(errno));
                errint_t error = open_checked(r, ret, f);
                if (error != -ENOENT || tries == ENTER_TRIES)
                        return error;
        }
}

static errint_t lock_pid_file(struct rundir *r, struct fault *f) {
        struct stat held, named;

        for (;;) {
                cleanup_fd int fd = -1;
                errint_t error = open_pid_file(r, &fd, f);
                if (error < 0)
                        return error;
                if (flock(fd, LOCK_EX | LOCK_NB) < 0) {
                        long pid = read_pid(fd);
                        return fault_set(f, 1, -EBUSY,
                                         "another coteried (pid %ld) uses the run directory %s; stop it, or choose another with --run-dir",
                                         pid, r->path);
                }
                /* The one before may have removed the file between our open and our lock. */
                if (fstat(fd, &held) < 0 || stat(r->pid_path, &named) < 0 || held.st_ino != named.st_ino || held.st_dev != named.st_dev)
                        continue;
                r->pid_fd = steal_fd(&fd);
                return 0;
        }
}

static struct rundir *rundir_new(const char *path) {
        struct rundir *r = NEW(struct rundir);

        r->pid_fd = -1;
        r->path = xstrdup(path);
        r->pid_path = xmalloc(strlen(path) + sizeof("/" PID_FILE));
        (void)sprintf(r->pid_path, "%s/" PID_FILE, path);
        return r;
}

errint_t rundir_open(const char *path, struct rundir **ret, struct fault *f) {
        struct rundir *r = rundir_new(path);
        errint_t error = lock_pid_file(r, f);
        if (error == 0 && (fchmod(r->pid_fd, 0600) < 0 || ftruncate(r->pid_fd, 0) < 0 || dprintf(r->pid_fd, "%ld\n", (long)getpid()) < 0))
                error = fault_set(f, 1, -errno, "cannot write %s; free space there", r->pid_path);
        if (error < 0) {
                rundir_close(r);
                return error;
        }
        *ret = r;
        return 0;
}

/* The process id differs only if a standby has taken over. */
errint_t rundir_adopt(const char *path, int pid_file, bool made, struct rundir **ret, struct fault *f) {
        char text[32];
        int len = snprintf(text, sizeof(text), "%ld\n", (long)getpid());
        struct rundir *r = rundir_new(path);

        if (read_pid(pid_file) != getpid() && (pwrite(pid_file, text, (size_t)len, 0) != len || ftruncate(pid_file, len) < 0)) {
                errint_t error = fault_set(f, 1, -EIO, "cannot write %s; free space there", r->pid_path);
                rundir_close(r);
                return error;
        }
        r->pid_fd = pid_file;
        r->made = made;
        *ret = r;
        return 0;
}

int rundir_fd(const struct rundir *r) {
        return r->pid_fd;
}

bool rundir_was_made(const struct rundir *r) {
        return r->made;
}

void rundir_close(struct rundir *r) {
        if (!r)
                return;
        if (r->pid_fd >= 0) {
                (void)unlink(r->pid_path);
                (void)close(r->pid_fd);
        }
        if (r->made)
                (void)rmdir(r->path); /* left, if something else lies in it */
        free(r->path);
        free(r->pid_path);
        free(r);
}

void rundir_admit(struct rundir *r, uint32_t gid) {
        struct stat st;

        if (r->made)
                (void)chmod(r->path, 0755); /* it is as wide as this but for our umask */
        if (stat(r->path, &st) == 0 && !(st.st_mode & S_IXOTH) && !(st.st_gid == gid && st.st_mode & S_IXGRP))
                log_warning(
                        "control_group: its members cannot reach the control socket: they have no access to the run directory %s; chmod "
                        "0755 %s",
                        r->path, r->path);
}

const char *rundir_path(const struct rundir *r) {
        return r->path;
}
