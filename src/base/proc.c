/* proc.c: see base/proc.h, proc_pid_status(5) and proc_pid_stat(5). */
#include "base/proc.h"

#include "base/io.h"

#include <dirent.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define STATUS_MAX      (1u << 20) /* enough for NGROUPS_MAX groups */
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

static uint32_t *parse_groups(const char *line, size_t *ret_n) {
        uint32_t *groups = xcalloc(strcspn(line, "\n") + 1, sizeof(*groups));

        *ret_n = 0;
        for (char *end = NULL; *line >= '0' && *line <= '9'; line = end + strspn(end, " "))
                groups[(*ret_n)++] = (uint32_t)strtoul(line, &end, 10);
        return groups;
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
                                    .state = *field(text, "\nState:\t"),
                                    .killed = (pending >> (SIGKILL - 1) & 1) != 0,
                                    .dumping = number(text, "\nCoreDumping:", 10) != 0,
                                    .capabilities = number(text, "\nCapEff:", 16)};
        if (ret_groups)
                *ret_groups = parse_groups(field(text, "\nGroups:\t"), ret_n);
        return 0;
}

errint_t proc_status(pid_t pid, struct proc_status *ret) {
        return proc_status_groups(pid, ret, NULL, NULL);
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

bool proc_any(pid_t pid, bool (*test)(pid_t id)) {
        char tasks[48];
        bool found = false;

        (void)snprintf(tasks, sizeof(tasks), "/proc/%d/task", (int)pid);
        DIR *dir = opendir(pid == 0 ? "/proc" : tasks);
        if (!dir)
                return false;
        for (const struct dirent *e; !found && (e = readdir(dir));) {
                const pid_t id = (pid_t)strtol(e->d_name, NULL, 10);
                found = id > 0 && test(id);
        }
        (void)closedir(dir); /* only read */
        return found;
}
