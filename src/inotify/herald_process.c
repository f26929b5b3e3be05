/* herald_process.c: what the caller does: looks for who watches, and makes calls on the mount that the daemon answers without doing
 * anything.
 *
 * It has one thread, for the daemon knows it by its number. Between bursts of work it holds nothing of the mount but the files that are
 * still open for writing on other nodes. During one it holds a copy of the mount that is mounted nowhere (open_tree(2)): unmounting is
 * not held up, and nothing is mounted over the names in it. */
#include "fuse/replay.h"
#include "herald_caller.h"
#include "herald_queue.h"
#include "inotify/process.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <limits.h>
#include <linux/falloc.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/un.h>
#include <sys/xattr.h>
#include <unistd.h>

#define STAY_MS  20             /* in the mount, after a call */
#define CHECK_MS 1000           /* between checks that the mount is still there, while files are kept open */
#define NO_XATTR "trusted.coterie.herald"

struct caller {
        const char *mountpoint;
        int root; /* of the copy; -1: not in the mount */
        uint64_t mount;
        uint32_t device; /* of the last call */
        struct kept_file {
                uint64_t ino;
                int fd;
        } kept[HERALD_OPEN_MAX]; /* their writers have not closed them yet */
        size_t n_kept;
};

/* --- who watches --- */

struct scan {
        uint32_t device;
        struct herald_answer answer;
};

static void tell(const struct herald_answer *a) {
        if (send(HERALD_SOCKET, a, sizeof(*a), MSG_NOSIGNAL) < 0)
                _exit(HERALD_GONE); /* the daemon has ended */
}

static void found(struct scan *s, uint64_t ino) {
        if (s->answer.n == HERALD_INOS) {
                s->answer.more = true;
                tell(&s->answer);
                s->answer.more = false;
                s->answer.n = 0;
        }
        s->answer.inos[s->answer.n++] = ino;
}

/* proc_pid_fdinfo(5): "inotify wd:3 ino:9e7e sdev:800013 mask:800afce ..."; "fanotify ino:4f969 sdev:800013 ..."; a whole filesystem:
 * "fanotify sdev:800013 ..." */
static void scan_line(struct scan *s, const char *line) {
        unsigned long ino;
        unsigned device;

        if (sscanf(line, "inotify wd:%*x ino:%lx sdev:%x", &ino, &device) == 2 ||
            sscanf(line, "fanotify ino:%lx sdev:%x", &ino, &device) == 2) {
                if (device == s->device)
                        found(s, ino);
        } else if (sscanf(line, "fanotify sdev:%x", &device) == 1 && device == s->device) {
                s->answer.incomplete = true;
        }
}

static void scan_file(struct scan *s, int process, const char *fd) {
        char path[sizeof("fdinfo/") + NAME_MAX];
        (void)snprintf(path, sizeof(path), "fdinfo/%s", fd);
        int at = openat(process, path, O_RDONLY | O_CLOEXEC);
        FILE *f = at >= 0 ? fdopen(at, "r") : NULL;
        cleanup_free char *line = NULL;
        size_t cap = 0;

        if (!f) {
                cleanup_fdp_(&at);
                return; /* closed meanwhile */
        }
        while (getline(&line, &cap, f) > 0)
                scan_line(s, line);
        (void)fclose(f); /* was read only */
}

static void scan_process(struct scan *s, int process) {
        int at = openat(process, "fd", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
        DIR *dir = at >= 0 ? fdopendir(at) : NULL;
        char target[32];

        if (!dir) {
                s->answer.incomplete |= errno == EACCES || errno == EPERM;
                cleanup_fdp_(&at);
                return;
        }
        for (const struct dirent *d; (d = readdir(dir));) {
                if (!isdigit((unsigned char)d->d_name[0]))
                        continue;
                ssize_t n = readlinkat(dirfd(dir), d->d_name, target, sizeof(target) - 1);
                s->answer.incomplete |= n < 0 && (errno == EACCES || errno == EPERM);
                target[MAX_OF(n, 0)] = '\0';
                if (strcmp(target, "anon_inode:inotify") == 0 || strcmp(target, "anon_inode:[fanotify]") == 0)
                        scan_file(s, process, d->d_name);
        }
        (void)closedir(dir);
}

static void scan(uint32_t device) {
        static struct scan s;
        DIR *proc = opendir("/proc");

        s = (struct scan){.device = device, .answer.incomplete = !proc};
        for (const struct dirent *d; proc && (d = readdir(proc));) {
                if (!isdigit((unsigned char)d->d_name[0]))
                        continue;
                cleanup_fd int process = openat(dirfd(proc), d->d_name, O_PATH | O_DIRECTORY | O_CLOEXEC);
                if (process >= 0)
                        scan_process(&s, process);
        }
        if (proc)
                (void)closedir(proc);
        tell(&s.answer);
}

/* --- being in the mount --- */

static errint_t place_of(int fd, struct statx *st) {
        return statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE | STATX_INO | STATX_MNT_ID, st) < 0 ? -errno : 0;
}

static void leave(struct caller *c) {
        cleanup_fdp_(&c->root);
}

static errint_t enter(struct caller *c, uint32_t device) {
        struct statx st;

        if (c->root >= 0)
                return 0;
        c->root = open_tree(AT_FDCWD, c->mountpoint, OPEN_TREE_CLONE | OPEN_TREE_CLOEXEC);
        if (c->root < 0)
                c->root = open(c->mountpoint, O_PATH | O_DIRECTORY | O_CLOEXEC);
        if (c->root < 0)
                return -errno;
        errint_t error = place_of(c->root, &st);
        if (error == 0 && (st.stx_dev_major << 20 | st.stx_dev_minor) != device)
                error = -EXDEV; /* something else is mounted there */
        if (error < 0)
                leave(c);
        else
                c->mount = st.stx_mnt_id;
        return error;
}

/* The directory and no other: neither one that has its name by now, nor one on another mount. */
static errint_t open_dir(const struct caller *c, const char *path, uint64_t ino, int *ret) {
        const char *relative = path[1] ? path + 1 : ".";
        cleanup_fd int fd = openat(c->root, relative, O_PATH | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
        struct statx st;

        if (fd < 0)
                return -errno;
        errint_t error = place_of(fd, &st);
        if (error < 0)
                return error;
        if (st.stx_ino != ino || st.stx_mnt_id != c->mount)
                return -ESTALE;
        *ret = steal_fd(&fd);
        return 0;
}

/* --- the calls --- */

static struct kept_file *kept_file(struct caller *c, uint64_t ino) {
        for (size_t i = 0; i < c->n_kept; i++)
                if (c->kept[i].ino == ino)
                        return &c->kept[i];
        return NULL;
}

static errint_t close_kept(struct caller *c, uint64_t ino) {
        struct kept_file *f = kept_file(c, ino);
        if (!f)
                return -EBADF;
        cleanup_fdp_(&f->fd);
        *f = c->kept[--c->n_kept];
        return 0;
}

/* Open files would keep a filesystem alive that was unmounted, and its daemon running. */
static void close_all_if_unmounted(struct caller *c) {
        bool unmounted = c->n_kept > 0 && enter(c, c->device) < 0;
        leave(c);
        while (unmounted && c->n_kept > 0)
                (void)close_kept(c, c->kept[0].ino);
}

/* Opened, given room that it has, closed: IN_MODIFY without a byte or an attribute passing through the kernel's caches.
 * keep_ino: 0, or the file's number to leave it open. */
static errint_t modify(struct caller *c, const char *path, uint64_t keep_ino) {
        const struct kept_file *f = kept_file(c, keep_ino);
        cleanup_fd int fd = f ? -1 : open(path, O_WRONLY | O_NONBLOCK | O_NOCTTY | O_CLOEXEC);
        if ((!f && fd < 0) || fallocate(f ? f->fd : fd, FALLOC_FL_KEEP_SIZE, 0, 1) < 0)
                return -errno;
        if (!f && keep_ino != 0 && c->n_kept < HERALD_OPEN_MAX)
                c->kept[c->n_kept++] = (struct kept_file){.ino = keep_ino, .fd = steal_fd(&fd)};
        return 0;
}

#define FD_PATH_SIZE 48u

/* -EXDEV unless `fd` is in our mount. `path` then names it without a further lookup. */
static errint_t reach(const struct caller *c, int fd, struct statx *ret_st, char path[FD_PATH_SIZE]) {
        errint_t error = place_of(fd, ret_st);

        if (error < 0)
                return error;
        if (ret_st->stx_mnt_id != c->mount)
                return -EXDEV;
        (void)snprintf(path, FD_PATH_SIZE, "/proc/self/fd/%d", fd);
        return 0;
}

/* Where that is not allowed (the file is being executed, or belongs to somebody whose permissions bind us), IN_ATTRIB tells as much. */
static errint_t touch(struct caller *c, int dir, const char *name, unsigned bits, uint64_t ino) {
        cleanup_fd int own = name[0] ? openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC) : -1;
        int fd = name[0] ? own : dir;
        struct statx st;
        char path[FD_PATH_SIZE];

        if (fd < 0)
                return -errno;
        errint_t error = reach(c, fd, &st, path);
        if (error < 0)
                return error;
        bool attrib = bits & HERALD_ATTRIB;
        if (bits & HERALD_MODIFY)
                attrib |= !S_ISREG(st.stx_mode) || modify(c, path, (bits & HERALD_KEEP_OPEN) && st.stx_ino == ino ? ino : 0) < 0;
        return attrib && removexattr(path, NO_XATTR) < 0 ? -errno : 0;
}

/* The kernel takes the access mode 3 for a writer's when it breaks leases. But it gives no right to write, so it keeps nobody from
 * executing the file. EWOULDBLOCK: a break has begun. ECANCELED: there was no lease, and the daemon has refused. */
static errint_t break_leases(const struct caller *c, int dir, const char *name, uint64_t ino) {
        cleanup_fd int fd = openat(dir, name, O_PATH | O_NOFOLLOW | O_CLOEXEC);
        struct statx st;
        char path[FD_PATH_SIZE];

        if (fd < 0)
                return -errno;
        errint_t error = reach(c, fd, &st, path);
        if (error < 0)
                return error;
        if (st.stx_ino != ino)
                return -EXDEV;
        cleanup_fd int opened = open(path, O_ACCMODE | O_NONBLOCK | O_CLOEXEC);
        if (opened < 0 && errno != EWOULDBLOCK && errno != ECANCELED)
                return -errno;
        return 0;
}

/* Another process's lookup may have taken a directory to a later name, and rename(2) cannot fetch it from another parent. mkdir(2) can: it
 * looks the name up afresh, with only its parent locked. */
static errint_t fetch_directory(int dir, const char *name) {
        return mkdirat(dir, name, 0777) < 0 && errno != EEXIST ? -errno : 0;
}

static errint_t call_in(struct caller *c, const struct herald_command *m, int dir) {
        cleanup_fd int to = -1;
        int r;

        switch (m->call) {
        case CALL_CREATE:
                r = mknodat(dir, m->name, S_IFREG | 0666, 0);
                break;
        case CALL_MKDIR:
                r = mkdirat(dir, m->name, 0777);
                break;
        case CALL_UNLINK:
                r = unlinkat(dir, m->name, 0);
                break;
        case CALL_RMDIR:
                r = unlinkat(dir, m->name, AT_REMOVEDIR);
                break;
        case CALL_RENAME:
        case CALL_EXCHANGE: {
                errint_t error = open_dir(c, m->to_path, m->to_dir, &to);
                if (error == 0 && (m->bits & CALL_FROM_DIRECTORY))
                        error = fetch_directory(dir, m->name);
                if (error == 0 && (m->bits & CALL_TO_DIRECTORY))
                        error = fetch_directory(to, m->to_name);
                if (error < 0)
                        return error;
                r = renameat2(dir, m->name, to, m->to_name, m->call == CALL_EXCHANGE ? RENAME_EXCHANGE : 0);
                break;
        }
        case CALL_FETCH:
                return fetch_directory(dir, m->name);
        case CALL_BREAK_LEASES:
                return break_leases(c, dir, m->name, m->ino);
        case CALL_TOUCH:
                return touch(c, dir, m->name, m->bits, m->ino);
        default:
                return -EINVAL;
        }
        return r < 0 ? -errno : 0;
}

static errint_t call(struct caller *c, const struct herald_command *m) {
        cleanup_fd int dir = -1;

        if (m->call == CALL_CLOSE)
                return close_kept(c, m->ino);
        c->device = m->device;
        errint_t error = enter(c, m->device);
        if (error < 0)
                close_all_if_unmounted(c);
        if (error == 0)
                error = open_dir(c, m->path, m->dir, &dir);
        return error < 0 ? error : call_in(c, m, dir);
}

/* It ends with the daemon, by the socket; a service manager may end a guest before. */
static void become_caller(bool guest) {
        sigset_t all;

        (void)prctl(PR_SET_NAME, REPLAY_CALLER_NAME, 0, 0, 0);
        (void)sigfillset(&all);
        if (guest)
                (void)sigdelset(&all, SIGTERM);
        (void)sigprocmask(SIG_SETMASK, &all, NULL);
        (void)close_range(HERALD_SOCKET + 1, ~0u, 0);
        (void)umask(0);
        (void)!chdir("/"); /* else it holds a directory */
}

/* true: a daemon there has taken us, and said where it is mounted. */
static bool visit(const char *run_dir, char mountpoint[LIMIT_PATH]) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        int n = snprintf(address.sun_path, sizeof(address.sun_path), "%s/" HERALD_SOCKET_NAME, run_dir);
        cleanup_fd int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

        if (n < 0 || (size_t)n >= sizeof(address.sun_path) || fd < 0 || connect(fd, (struct sockaddr *)&address, sizeof(address)) < 0)
                return false;
        ssize_t got = recv(fd, mountpoint, LIMIT_PATH - 1, 0);
        if (got <= 0)
                return false;
        mountpoint[got] = '\0';
        /* Not close-on-exec, which does not matter here; where it lies already it stays. */
        if (fd != HERALD_SOCKET)
                return dup2(fd, HERALD_SOCKET) >= 0;
        (void)steal_fd(&fd);
        return true;
}

static void serve(const char *mountpoint) {
        static struct herald_command m;
        static struct herald_answer a;
        struct caller c = {.mountpoint = mountpoint, .root = -1};

        for (;;) {
                struct pollfd in = {.fd = HERALD_SOCKET, .events = POLLIN};
                if (poll(&in, 1, c.root >= 0 ? STAY_MS : c.n_kept > 0 ? CHECK_MS : -1) == 0) {
                        leave(&c);
                        close_all_if_unmounted(&c);
                        continue;
                }
                if (recv(HERALD_SOCKET, &m, sizeof(m), 0) != (ssize_t)sizeof(m))
                        return;
                if (m.call == CALL_SCAN) {
                        scan(m.device);
                } else {
                        a = (struct herald_answer){.error = call(&c, &m)};
                        tell(&a);
                }
        }
}

static int guest(const char *run_dir) {
        static char mountpoint[LIMIT_PATH];

        if (!visit(run_dir, mountpoint)) {
                (void)printf("no daemon with the run directory %s needs a herald: it is not running, or has notify = no\n",
                             run_dir);
                return 0;
        }
        become_caller(true);
        serve(mountpoint);
        return HERALD_GONE;
}

int herald_process(int argc, char **argv) {
        struct stat st;

        if (argc == 3 && strcmp(argv[1], HERALD_GUEST_ARGUMENT) == 0)
                return guest(argv[2]);
        if (argc != 3 || fstat(HERALD_SOCKET, &st) < 0 || !S_ISSOCK(st.st_mode)) {
                (void)fprintf(stderr, "coteried: " HERALD_ARGUMENT " is for internal use by coteried\n");
                return 2;
        }
        become_caller(false);
        serve(argv[2]);
        return 0;
}
