/* mount.c: mounting by mount(2) on a descriptor of /dev/fuse or through fusermount3, dead mounts, unmounting. */
#include "edge.h"

#include "base/child.h"
#include "base/fusermount.h"
#include "base/log.h"
#include "base/mounts.h"
#include "base/resolve.h"
#include "own_mount.h"

#include <fcntl.h>
#include <glib.h>
#include <limits.h>
#include <poll.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>
#include <sys/vfs.h>
#include <unistd.h>

#define STACKED_MOUNTS_MAX 64   /* dead mounts on one place that are detached before it is called hopeless */
#define ANSWER_MS          3000 /* for whoever serves what is mounted there */

struct found_mount {
        struct mount_id id;
        char fstype[64];
        bool found, is_tree;
};

/* A path in double quotes; the buffer lives as long as the block it is used in. */
#define QUOTED(path) log_quote(path, strlen(path), (char[PATH_MAX]){0}, PATH_MAX)

__attribute__((format(printf, 4, 5))) static errint_t fail(char *reason, size_t size, errint_t error, const char *fmt, ...) {
        va_list args;
        va_start(args, fmt);
        (void)vsnprintf(reason, size, fmt, args); /* cut to what the caller has room for */
        va_end(args);
        return error;
}

/* The topmost mount at a path: the last line that names it. Asks no filesystem, so that it cannot hang. */
static struct found_mount find_mount(const char *path) {
        struct found_mount found = {.found = false};
        struct mount_entry m;
        if (mounts_find_path(path, &m) < 0)
                return found;
        found = (struct found_mount){.id = {.dev_major = major(m.device), .dev_minor = minor(m.device)}, .found = true,
                                     .is_tree = mounts_is_tree(&m)};
        (void)snprintf(found.fstype, sizeof(found.fstype), "%s", m.type); /* fits */
        return found;
}

static bool is_fuse(const struct found_mount *m) {
        return m->found && (strcmp(m->fstype, "fuse") == 0 || strncmp(m->fstype, "fuse.", 5) == 0);
}

/* Of a mount's root, opened as a path only, nothing is asked, so that neither a dead nor a stopped daemon is in the way. */
static errint_t resolve(const char *mountpoint, char **ret, bool *ret_is_dir) {
        cleanup_free char *plain = NULL; /* "." and ".." on the mount would ask its daemon */
        char why[RESOLVE_WHY];
        cleanup_fd int fd = open(resolve_path(mountpoint, (struct resolve_options){0}, &plain, why) < 0 ? mountpoint : plain, O_PATH | O_CLOEXEC);
        char name[64], path[PATH_MAX];
        struct statx st;

        if (fd < 0 || statx(fd, "", AT_EMPTY_PATH | AT_STATX_DONT_SYNC, STATX_TYPE, &st) < 0)
                return -errno;
        (void)snprintf(name, sizeof(name), "/proc/self/fd/%d", fd);
        ssize_t n = readlink(name, path, sizeof(path) - 1);
        if (n < 0)
                return -errno;
        path[n] = '\0';
        *ret = xstrdup(path);
        *ret_is_dir = S_ISDIR(st.stx_mode);
        return 0;
}

enum answer { ANSWER_LIVING, ANSWER_DEAD, ANSWER_NONE };

static int ask_in_child(void *path) {
        struct statfs st;
        (void)close_range(0, UINT_MAX, 0); /* locks of ours would live as long as it is left behind */
        return statfs(*(const char **)path, &st) < 0 && (errno == ENOTCONN || errno == ECONNABORTED) ? ANSWER_DEAD : ANSWER_LIVING;
}

/* The root's attributes may be cached for ever, so stat(2) proves nothing; statfs(2) always asks the daemon, and waits for it. So another
 * process does; one that is left behind ends when the daemon goes on or dies. */
static enum answer ask(const char *path) {
        const struct child c = {.run = ask_in_child, .ctx = &path, .timeout_ms = ANSWER_MS};
        int status = -1;
        return child_run(&c, &status) == 0 && WIFEXITED(status) ? (enum answer)WEXITSTATUS(status) : ANSWER_NONE;
}

/* ret_dead: a daemon died here. Otherwise nothing of ours is in the way, or the error says what is. */
static errint_t look_at(const char *path, bool *ret_dead, char *reason, size_t size) {
        struct found_mount m = find_mount(path);

        *ret_dead = false;
        if (!is_fuse(&m))
                return 0;
        bool ours = m.is_tree;
        enum answer answer = ask(path);
        if (answer == ANSWER_NONE)
                return fail(
                        reason, size, -EBUSY,
                        "%s is mounted by %s that is stopped or hung: resume it with kill -CONT, or terminate it with kill -9",
                        QUOTED(path), ours ? "a coteried" : "another filesystem's process");
        if (answer == ANSWER_LIVING && ours)
                return fail(reason, size, -EBUSY,
                            "%s is already mounted and served by a running coteried: stop it, or choose another mount point", QUOTED(path));
        *ret_dead = answer == ANSWER_DEAD;
        return 0;
}

/* Whoever still sits in a dead mount keeps it. */
static errint_t detach_dead(const char *path, char *reason, size_t size) {
        for (int i = 0; i < STACKED_MOUNTS_MAX; i++) {
                bool dead;
                errint_t r = look_at(path, &dead, reason, size);
                if (r < 0 || !dead)
                        return r;
                r = fusermount_unmount(path, MNT_DETACH);
                if (r < 0)
                        return fail(reason, size, r, "cannot detach the dead mount at %s: %s; run as root", QUOTED(path), strerror(-r));
                log_notice("detached the dead mount of an earlier daemon at %s", QUOTED(path));
        }
        return fail(reason, size, -EBUSY, "too many dead mounts at %s: detach them with umount -l", QUOTED(path));
}

static errint_t find_directory(const char *mountpoint, char **ret_path, char *reason, size_t reason_size) {
        bool is_dir;
        errint_t r = resolve(mountpoint, ret_path, &is_dir);

        if (r == -ENOENT)
                return fail(reason, reason_size, r, "mount point %s does not exist: create it with mkdir -p", QUOTED(mountpoint));
        if (r < 0)
                return fail(reason, reason_size, r, "cannot use mount point %s: %s", QUOTED(mountpoint), strerror(-r));
        if (!is_dir)
                return fail(reason, reason_size, -ENOTDIR, "mount point %s is not a directory: name a directory", QUOTED(mountpoint));
        return 0;
}

errint_t fuse_mount_check(const char *mountpoint, char *reason, size_t reason_size) {
        cleanup_free char *path = NULL;
        bool dead;
        errint_t r = find_directory(mountpoint, &path, reason, reason_size);

        return r < 0 ? r : look_at(path, &dead, reason, reason_size);
}

errint_t edge_mount_prepare(const char *mountpoint, char **ret_path, char *reason, size_t reason_size) {
        cleanup_free char *path = NULL;
        errint_t r = find_directory(mountpoint, &path, reason, reason_size);

        if (r == 0)
                r = detach_dead(path, reason, reason_size);
        if (r < 0)
                return r;
        *ret_path = steal_pointer(&path);
        return 0;
}

void fuse_mount_cut(const char *mountpoint) {
        cleanup_free char *path = NULL;
        bool is_dir;
        if (resolve(mountpoint, &path, &is_dir) < 0)
                return;
        struct found_mount m = find_mount(path);
        /* In use: not unmounted, but cut off, which is what is wanted. */
        if (m.is_tree && umount2(path, MNT_FORCE) < 0 && errno == EPERM)
                (void)edge_abort(-1, m.id); /* a user's last resort */
}

static errint_t open_device(int *ret_fd, char *reason, size_t size) {
        int fd = open("/dev/fuse", O_RDWR | O_CLOEXEC);
        if (fd >= 0) {
                *ret_fd = fd;
                return 0;
        }
        errint_t r = -errno;
        if (r == -ENOENT || r == -ENODEV || r == -ENXIO)
                return fail(reason, size, r, "/dev/fuse does not exist: load the module with modprobe fuse");
        if (r == -EACCES || r == -EPERM)
                return fail(reason, size, r, "permission denied: /dev/fuse (run as root)");
        return fail(reason, size, r, "cannot open /dev/fuse: %s", strerror(-r));
}

/* Each in one pair of quotes, since it may contain commas. Returns whether there are any. */
static bool add_contexts(const struct fuse_edge_config *config, GString *options) {
        static const char *const names[] = {"context", "fscontext", "defcontext", "rootcontext"};
        size_t before = options->len;

        for (size_t i = 0; i < ARRAY_LEN(names); i++) {
                g_autoptr(GString) value = g_string_new(config->contexts[i]);
                (void)g_string_replace(value, "\"", "", 0);
                if (value->len > 0)
                        g_string_append_printf(options, ",%s=\"%s\"", names[i], value->str);
        }
        return options->len > before;
}

/* Without allow_other, which fusermount3 grants only if /etc/fuse.conf says so: the mount is its user's alone. */
static errint_t mount_as_user(const struct fuse_edge_config *config, const char *path, int *ret_fd, char *reason, size_t reason_size) {
        g_autoptr(GString) options = g_string_new("subtype=coterie,default_permissions,fsname=");
        char message[FUSERMOUNT_MESSAGE_SIZE];

        for (const char *p = config->source ? config->source : "coterie"; *p; p++)
                g_string_append_printf(options, "%s%c", *p == ',' || *p == '\\' ? "\\" : "", *p);
        g_string_append_printf(options, ",max_read=%u%s%s", EDGE_MAX_WRITE, config->no_exec ? ",noexec" : "",
                               config->read_only ? ",ro" : "");
        (void)add_contexts(config, options); /* fusermount3 says so if it does not allow them */
        errint_t r = fusermount_mount(path, options->str, ret_fd, message);
        return r < 0 ? fail(reason, reason_size, r, "cannot mount at %s: %s; use a directory of your own, or run as root", QUOTED(path),
                            message)
                     : 0;
}

static errint_t mount_as_root(const struct fuse_edge_config *config, const char *path, int *ret_fd, char *reason, size_t reason_size) {
        cleanup_fd int fd = -1;
        errint_t r = open_device(&fd, reason, reason_size);
        if (r < 0)
                return r;
        g_autoptr(GString) options = g_string_new(NULL);
        g_string_printf(options, "fd=%d,rootmode=40000,user_id=%u,group_id=%u,default_permissions,allow_other,",
                        fd, geteuid(), getegid());
        const char *source = config->source ? config->source : "coterie", *type = MOUNT_TREE_TYPE;
        if (config->plain) {
                g_string_append(options, MOUNT_PLAIN_OPTION);
                source = strcmp(source, "coterie") == 0 ? MOUNT_PLAIN_SOURCE : source;
                type = MOUNT_PLAIN_TYPE;
        } else {
                g_string_append_printf(options, "max_read=%u", EDGE_MAX_WRITE);
        }
        bool labeled = add_contexts(config, options);
        unsigned long flags = (config->allow_dev ? 0 : MS_NODEV) | (config->allow_suid ? 0 : MS_NOSUID) |
                              (config->no_exec ? MS_NOEXEC : 0) | (config->read_only ? MS_RDONLY : 0);
        if (mount(source, path, type, flags, options->str) < 0) {
                r = -errno;
                if (labeled && (r == -EINVAL || r == -EACCES))
                        return fail(reason, reason_size, r, "cannot mount at %s with an SELinux context: %s; check that SELinux is enabled "
                                                            "and that its policy allows the context", QUOTED(path), strerror(-r));
                if (r == -EPERM || r == -EACCES)
                        return fail(reason, reason_size, r, "permission denied: cannot mount at %s; run as root (CAP_SYS_ADMIN)", QUOTED(path));
                if (r == -ENODEV)
                        return fail(reason, reason_size, r, "cannot mount at %s: this kernel has no FUSE support; load the module with "
                                                            "modprobe fuse",
                                    QUOTED(path));
                return fail(reason, reason_size, r, "cannot mount at %s: %s", QUOTED(path), strerror(-r));
        }
        *ret_fd = steal_fd(&fd);
        return 0;
}

errint_t edge_mount(const struct fuse_edge_config *config, const char *path, int *ret_fd, struct mount_id *ret_id, char *reason,
                    size_t reason_size) {
        cleanup_fd int fd = -1;
        errint_t r = fusermount_is_needed() ? mount_as_user(config, path, &fd, reason, reason_size)
                                            : mount_as_root(config, path, &fd, reason, reason_size);
        if (r < 0)
                return r;
        struct found_mount m = find_mount(path);
        if (!m.is_tree) {
                (void)fusermount_unmount(path, MNT_DETACH); /* what was mounted cannot be found again: nothing better to do */
                return fail(reason, reason_size, -EIO, "the new mount at %s is not in /proc/self/mountinfo: is /proc mounted?",
                            QUOTED(path));
        }
        *ret_id = m.id;
        *ret_fd = steal_fd(&fd);
        return 0;
}

bool edge_is_mounted(const char *path, struct mount_id id) {
        struct found_mount m = find_mount(path);
        return m.found && m.id.dev_major == id.dev_major && m.id.dev_minor == id.dev_minor;
}

bool edge_leads_to_mount(const char *mountpoint, struct mount_id id) {
        cleanup_free char *path = NULL;
        bool is_dir;
        return resolve(mountpoint, &path, &is_dir) == 0 && edge_is_mounted(path, id);
}

struct write_back {
        const char *path;
        errint_t error;
};

/* Stores through mmap that are still in the page cache become WRITEs now; after the session is closed they would be lost. */
static void write_back(void *arg) {
        struct write_back *w = arg;
        cleanup_own_fd int fd = own_mount_open(w->path, O_RDONLY | O_DIRECTORY);
        if (fd >= 0 && syncfs(fd) < 0)
                w->error = -errno;
}

bool edge_unmount(const char *path, struct mount_id id) {
        if (!edge_is_mounted(path, id))
                return false;
        struct write_back w = {.path = path};
        if (own_mount_run(write_back, &w) < 0)
                write_back(&w); /* without a thread, saving the data matters more */
        if (w.error < 0)
                log_warning("cannot write back mapped pages before unmounting: %s", strerror(-w.error));
        errint_t r = fusermount_unmount(path, UMOUNT_NOFOLLOW);
        if (r == 0)
                return true;
        if (r != -EBUSY || (r = fusermount_unmount(path, UMOUNT_NOFOLLOW | MNT_DETACH)) < 0)
                log_warning("cannot unmount %s: %s", QUOTED(path), strerror(-r));
        return false;
}

/* The control filesystem is mounted nowhere: not every system has it at its usual place. A user can only look there. */
static int open_fusectl(void) {
        cleanup_fd int context = fsopen("fusectl", FSOPEN_CLOEXEC);
        if (context < 0)
                return open("/sys/fs/fuse/connections", O_PATH | O_DIRECTORY | O_CLOEXEC);
        return fsconfig(context, FSCONFIG_CMD_CREATE, NULL, NULL, 0) < 0 ? -1 : fsmount(context, FSMOUNT_CLOEXEC, 0);
}

/* It has a file per connection that ends it, which belongs to whoever mounted. */
static errint_t abort_file(int session_fd, struct mount_id id, int *ret_fd) {
        cleanup_fd int root = open_fusectl();
        if (root < 0)
                return -errno;
        char name[64];
        (void)snprintf(name, sizeof(name), "%u/abort", id.dev_major << 20 | id.dev_minor);
        cleanup_fd int file = openat(root, name, O_WRONLY | O_CLOEXEC);
        if (file < 0)
                return -errno;
        /* Numbers are used again: while the session lives, the file that was opened is its own. */
        struct pollfd session = {.fd = session_fd, .events = POLLIN};
        if (session_fd >= 0 && (poll(&session, 1, 0) < 0 || session.revents & POLLERR))
                return -ENOTCONN;
        *ret_fd = steal_fd(&file);
        return 0;
}

errint_t edge_abort(int session_fd, struct mount_id id) {
        cleanup_fd int file = -1;
        errint_t r = abort_file(session_fd, id, &file);
        return r < 0 ? r : write(file, "1", 1) == 1 ? 0 : -errno;
}

errint_t fuse_edge_abort_file(const struct fuse_edge *e, int *ret_fd) {
        return abort_file(e->fd, e->mount, ret_fd);
}

void edge_readahead(struct mount_id id) {
        char path[96];
        (void)snprintf(path, sizeof(path), "/sys/class/bdi/%u:%u/read_ahead_kb", id.dev_major, id.dev_minor);
        cleanup_fd int fd = open(path, O_WRONLY | O_CLOEXEC);
        if (fd >= 0)
                (void)!dprintf(fd, "%u", EDGE_MAX_WRITE / 1024); /* no /sys to write to: the default does, in smaller pieces */
}
