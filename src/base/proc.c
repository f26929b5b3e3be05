/* proc.c: see base/proc.h, proc_pid_status(5) and proc_pid_stat(5). */
#include "base/proc.h"

#include "base/io.h"

#include <dirent.h>
#include <glib.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <unistd.h>

#define STATUS_MAX      (1u << 20)  /* enough for NGROUPS_MAX groups */
#define SOCKETS_MAX     (64u << 20) /* bytes of net/unix */
#define STAT_STATE      3u
#define STAT_START_TIME 22u

static int open_file(pid_t pid, const char *file) {
        char path[48];

        (void)snprintf(path, sizeof(path), "/proc/%d/%s", (int)pid, file);
        const int fd = open(path, O_RDONLY | O_CLOEXEC), error = errno;
        if (fd >= 0)
                return fd;
        return pid > 0 && kill(pid, 0) < 0 && errno == ESRCH ? -ESRCH : -error;
}

/* The kernel escapes line breaks in the name, so a name cannot imitate a key. */
static const char *field(const char *status, const char *key) {
        const char *at = strstr(status, key);

        return at ? at + strlen(key) : "";
}

static uint64_t number(const char *status, const char *key, int base) {
        return strtoull(field(status, key), NULL, base);
}

static uint32_t *parse_ids(const char *line, size_t *ret_n) {
        uint32_t *ids = xcalloc(strcspn(line, "\n") + 1, sizeof(*ids));

        *ret_n = 0;
        for (char *end = NULL; *line >= '0' && *line <= '9'; line = end + strspn(end, " \t"))
                ids[(*ret_n)++] = (uint32_t)strtoul(line, &end, 10);
        return ids;
}

errint_t proc_status_groups(pid_t pid, struct proc_status *ret, uint32_t **ret_groups,
                            size_t *ret_n) {
        cleanup_fd int fd = open_file(pid, "status");
        cleanup_free char *text = NULL;
        errint_t r = fd < 0 ? fd : io_read_fd(fd, STATUS_MAX, &text, NULL);

        if (r < 0)
                return r;
        /* The kernel turns a fatal signal into a SIGKILL for each thread. */
        const uint64_t pending = number(text, "\nSigPnd:", 16) | number(text, "\nShdPnd:", 16);
        *ret = (struct proc_status){.thread_group = (pid_t)number(text, "\nTgid:", 10),
                                    .parent = (pid_t)number(text, "\nPPid:", 10),
                                    .threads = (unsigned)number(text, "\nThreads:", 10),
                                    .state = *field(text, "\nState:\t"),
                                    .killed = (pending >> (SIGKILL - 1) & 1) != 0,
                                    .dumping = number(text, "\nCoreDumping:", 10) != 0,
                                    .capabilities = number(text, "\nCapEff:", 16)};
        ret->memory_bytes =
                1024 * (number(text, "\nRssAnon:", 10) + number(text, "\nRssShmem:", 10) +
                        number(text, "\nVmSwap:", 10));
        ret->group = (pid_t)number(text, "\nNSpgid:", 10);
        ret->session = (pid_t)number(text, "\nNSsid:", 10);
        ret->ignored_signals = number(text, "\nSigIgn:", 16);
        size_t n_uids = 0;
        cleanup_free uint32_t *uids = parse_ids(field(text, "\nUid:\t"), &n_uids);
        ret->fs_uid = uids[n_uids > 0 ? n_uids - 1 : 0];
        if (ret_groups)
                *ret_groups = parse_ids(field(text, "\nGroups:\t"), ret_n);
        return 0;
}

errint_t proc_status(pid_t pid, struct proc_status *ret) {
        return proc_status_groups(pid, ret, NULL, NULL);
}

char *proc_arguments(pid_t pid, size_t *ret_len) {
        cleanup_fd int fd = open_file(pid, "cmdline");
        char *text = NULL;

        return fd < 0 || io_read_fd(fd, STATUS_MAX, &text, ret_len) < 0 ? NULL : text;
}

void proc_set_title(const char *name, const char *title) {
        cleanup_fd int fd = open("/proc/self/cmdline", O_RDONLY | O_CLOEXEC);
        cleanup_free char *old = NULL;
        size_t size = 0;

        (void)prctl(PR_SET_NAME, name);
        if (fd >= 0 && io_read_fd(fd, INT32_MAX, &old, &size) == 0 && size > 0)
                (void)strncpy(program_invocation_name, title, size - 1); /* zeroes the rest */
}

bool proc_ignores(pid_t pid, int signal_number) {
        return (proc_peek(pid).ignored_signals >> (signal_number - 1) & 1) != 0;
}

static char *read_map(pid_t pid, const char *file) {
        cleanup_fd int fd = open_file(pid, file);
        char *text = NULL;

        return fd < 0 || io_read_fd(fd, STATUS_MAX, &text, NULL) < 0 ? NULL : text;
}

/* The second column has the reader's ids, unless the namespace is the reader's own. */
static bool maps_id(pid_t pid, const char *file, uint32_t id) {
        cleanup_free char *map = read_map(pid, file);

        for (const char *line = map; line && *line; line = field(line, "\n")) {
                size_t n = 0;
                cleanup_free uint32_t *range = parse_ids(line + strspn(line, " "), &n);
                if (n == 3 && id >= range[1] && id - range[1] < range[2])
                        return true;
        }
        cleanup_free char *own = read_map(getpid(), file);
        return !map || !own || strcmp(map, own) == 0;
}

bool proc_maps_uid(pid_t pid, uid_t uid) {
        return maps_id(pid, "uid_map", uid);
}

bool proc_maps_gid(pid_t pid, gid_t gid) {
        return maps_id(pid, "gid_map", gid);
}

struct proc_status proc_peek(pid_t pid) {
        struct proc_status status = {0};

        (void)proc_status(pid, &status); /* else it is unknown */
        return status;
}

/* Copies field n of a stat file. Field 2 is the name in parentheses, which may hold anything. */
static errint_t stat_field(int fd, unsigned n, char ret[24]) {
        char text[1024] = "";

        if (pread(fd, text, sizeof(text) - 1, 0) < 0)
                return -errno;
        const char *at = strrchr(text, ')');
        for (unsigned i = 2; at && i < n; i++)
                at = strchr(at + 1, ' ');
        return at && sscanf(at, "%23s", ret) == 1 ? 0 : -EBADMSG;
}

errint_t proc_start_time(pid_t pid, uint64_t *ret_ticks) {
        cleanup_fd int fd = open_file(pid, "stat");
        char text[24] = "";
        errint_t r = fd < 0 ? fd : stat_field(fd, STAT_START_TIME, text);

        if (r == 0)
                *ret_ticks = strtoull(text, NULL, 10);
        return r;
}

errint_t proc_login_uid(pid_t pid, uid_t *ret) {
        cleanup_fd int fd = open_file(pid, "loginuid");
        char text[16] = "";

        if (fd < 0 || read(fd, text, sizeof(text) - 1) < 0)
                return fd < 0 ? fd : -errno;
        const uid_t uid = (uid_t)strtoul(text, NULL, 10);
        if (!text[0] || uid == (uid_t)-1)
                return -ENODATA;
        *ret = uid;
        return 0;
}

int proc_state_open(void) {
        const int fd = open("/proc/thread-self/stat", O_RDONLY | O_CLOEXEC);

        return fd < 0 ? -errno : fd;
}

char proc_state_read(int fd) {
        char text[24] = "";

        (void)stat_field(fd, STAT_STATE, text); /* else it is unknown */
        return text[0];
}

int proc_name_open(pid_t pid) {
        return open_file(pid, "comm");
}

errint_t proc_name_read(int fd, char ret[PROC_NAME_SIZE]) {
        const ssize_t n = pread(fd, ret, PROC_NAME_SIZE, 0);

        if (n <= 0)
                return n < 0 ? -errno : -EBADMSG;
        ret[n - 1] = '\0'; /* the line break */
        return 0;
}

errint_t proc_name(pid_t pid, char ret[PROC_NAME_SIZE]) {
        cleanup_fd int fd = proc_name_open(pid);

        return fd < 0 ? fd : proc_name_read(fd, ret);
}

/* The entries of a directory that are numbers. Takes the descriptor, or an error in its place. */
static errint_t list_numbers(int fd, int **ret, size_t *ret_n) {
        if (fd < 0)
                return fd;
        DIR *dir = fdopendir(fd);
        if (!dir) {
                cleanup_fdp_(&fd);
                return -ESRCH;
        }
        GArray *all = g_array_new(FALSE, FALSE, sizeof(int));
        for (const struct dirent *e; (e = readdir(dir));) {
                const int number = (int)strtol(e->d_name, NULL, 10);
                if (g_ascii_isdigit(e->d_name[0]))
                        (void)g_array_append_vals(all, &number, 1);
        }
        (void)closedir(dir); /* only read */
        *ret = g_array_steal(all, ret_n);
        g_array_unref(all);
        return 0;
}

errint_t proc_list(pid_t pid, pid_t **ret, size_t *ret_n) {
        if (pid != 0)
                return list_numbers(open_file(pid, "task"), ret, ret_n);
        const int fd = open("/proc", O_RDONLY | O_CLOEXEC);
        return fd < 0 ? -errno : list_numbers(fd, ret, ret_n);
}

char *proc_cgroup(pid_t pid, const char *controller) {
        cleanup_fd int fd = open_file(pid, "cgroup");
        cleanup_free char *text = NULL;
        char key[32];

        if (fd < 0 || io_read_fd(fd, STATUS_MAX, &text, NULL) < 0)
                return NULL;
        (void)snprintf(key, sizeof(key), ":%s:", controller);
        const char *path = field(text, key);
        return *path == '/' ? strndup(path, strcspn(path, "\n")) : NULL;
}

bool proc_has_exited(pid_t pid) {
        cleanup_fd int fd = pidfd_open(pid, 0);

        return fd < 0 ? errno == ESRCH : io_is_readable(fd, 0);
}

bool proc_any(pid_t pid, bool (*test)(pid_t id)) {
        cleanup_free pid_t *ids = NULL;
        size_t n = 0;

        (void)proc_list(pid, &ids, &n); /* else none is known */
        for (size_t i = 0; i < n; i++)
                if (test(ids[i]))
                        return true;
        return false;
}

static errint_t read_descriptor(pid_t pid, int descriptor, struct proc_descriptor *ret) {
        char file[24], text[256] = "";

        (void)snprintf(file, sizeof(file), "fdinfo/%d", descriptor);
        cleanup_fd int fd = open_file(pid, file);
        if (fd < 0 || read(fd, text, sizeof(text) - 1) < 0)
                return fd < 0 ? fd : -errno;
        if (!*field(text, "\nino:")) /* before Linux 5.14 */
                return -EOPNOTSUPP;
        *ret = (struct proc_descriptor){number(text, "\nmnt_id:", 10), number(text, "\nino:", 10),
                                        descriptor};
        return 0;
}

errint_t proc_descriptors(pid_t pid, struct proc_descriptor **ret, size_t *ret_n) {
        const struct proc_status status = proc_peek(pid);
        cleanup_free int *numbers = NULL;
        size_t n = 0, kept = 0;

        if (status.state == 'Z' && status.threads > 1) /* its first thread no longer shows them */
                return -ENODATA;
        errint_t r = list_numbers(open_file(pid, "fdinfo"), &numbers, &n);
        if (r < 0)
                return r;
        cleanup_free struct proc_descriptor *all = xcalloc(n + 1, sizeof(*all));
        for (size_t i = 0; i < n; i++) {
                r = read_descriptor(pid, numbers[i], &all[kept]);
                if (r < 0 && r != -ENOENT) /* which was closed meanwhile */
                        return r;
                kept += r == 0;
        }
        *ret = steal_pointer(&all);
        *ret_n = kept;
        return 0;
}

errint_t proc_descriptor_stat(pid_t pid, int descriptor, struct statx *ret) {
        char path[48];

        (void)snprintf(path, sizeof(path), "/proc/%d/fd/%d", (int)pid, descriptor);
        return statx(AT_FDCWD, path, AT_STATX_DONT_SYNC, STATX_TYPE, ret) < 0 ? -errno : 0;
}

int proc_has_unix_socket(pid_t pid, const char *name) {
        g_autofree char *line_end = g_strconcat(" ", name, "\n", NULL);
        cleanup_fd int fd = open_file(pid, "net/unix");
        cleanup_free char *text = NULL;
        errint_t r = fd < 0 ? fd : io_read_fd(fd, SOCKETS_MAX, &text, NULL);

        return r < 0 ? r : strstr(text, line_end) != NULL;
}
