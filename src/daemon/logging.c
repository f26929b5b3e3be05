/* logging.c: where the lines go: a file, the journal, standard error, syslog, or a file in the run directory where there is no syslog. */
#include "logging.h"

#include "base/disk_wait.h"
#include "base/resolve.h"
#include "base/utc.h"
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
/* syslog's LOG_DEBUG is a level, ours is LOG_LEVEL_DEBUG: no clash. */
#include <syslog.h>
#include <time.h>
#include <unistd.h>

#define RUN_DIR_LOG_BYTES_MAX (8 << 20)

static int log_fd = -1;     /* set once, before there are threads */
static char *log_path;      /* of it; likewise */
static char made_path[256]; /* a file that was not there before */
static char old_path[260];  /* where a full log goes; empty for a log_file */

/* The run directory is in memory, and nobody else rotates a log there. */
static void rotate_if_full(void) {
        struct stat st;

        if (log_path && old_path[0] && stat(log_path, &st) == 0 && st.st_size >= RUN_DIR_LOG_BYTES_MAX)
                (void)rename(log_path, old_path); /* the next line tries again */
}

/* Whoever renames the file, or removes it, gets a new one with the next line. The number stays, for the guardian has it too; that has
 * descriptors of its own, and comes here by itself. */
static void follow_path(void) {
        struct stat ours, there;

        if (!log_path || fstat(log_fd, &ours) < 0 || !S_ISREG(ours.st_mode) ||
            (stat(log_path, &there) == 0 && there.st_ino == ours.st_ino && there.st_dev == ours.st_dev))
                return;
        cleanup_fd int fd = -1;
        if (resolve_open(log_path, O_WRONLY | O_CREAT | O_APPEND, 0600, &fd, (char[RESOLVE_WHY]){0}) == 0)
                (void)dup3(fd, log_fd, O_CLOEXEC); /* else the old one is written on */
}

static void file_sink(enum log_level level, const char *line, void *ctx) {
        DISK_WAIT();
        static const char *const names[] = {"", "", "", "error: ", "warning: ", "notice: ", "info: ", "debug: "};
        struct timespec ts;
        char when[UTC_TEXT];

        (void)ctx;
        (void)clock_gettime(CLOCK_REALTIME, &ts);
        rotate_if_full();
        follow_path();
        /* A log that cannot be written has nowhere to say so. */
        (void)dprintf(log_fd, "%s %s%s\n", utc_text_ms(ts.tv_sec, (uint32_t)ts.tv_nsec, when), names[level], line);
}

static void syslog_sink(enum log_level level, const char *line, void *ctx) {
        (void)ctx;
        syslog((int)level, "%s", line);
}

/* --- the journal, in its own protocol, so that lines can be looked for by their tree: journalctl COTERIE_MOUNTPOINT=/etc/cluster.d */

#define JOURNAL_SOCKET "/run/systemd/journal/socket"

static char journal_fields[2 * OPTION_TEXT_MAX + 128]; /* the same in every entry; set once, before there are threads */

/* NAME=VALUE and a new line; a value with a new line in it would be another field, and is left out. */
static void journal_field(const char *name, const char *value) {
        size_t len = strlen(journal_fields);

        if (value && value[0] && !strchr(value, '\n'))
                (void)snprintf(journal_fields + len, sizeof(journal_fields) - len, "%s=%s\n", name, value);
}

/* A socket for each line: the guardian, which is forked, logs by this as well and closes what is not its own. */
static void journal_sink(enum log_level level, const char *line, void *ctx) {
        static const struct sockaddr_un address = {.sun_family = AF_UNIX, .sun_path = JOURNAL_SOCKET};
        char head[32];
        struct iovec iov[] = {{.iov_base = head},
                              {.iov_base = (char *)(uintptr_t)line, .iov_len = strlen(line)},
                              {.iov_base = (char *)(uintptr_t) "\n", .iov_len = 1},
                              {.iov_base = journal_fields, .iov_len = strlen(journal_fields)}};
        struct msghdr m = {
                .msg_name = (void *)(uintptr_t)&address, .msg_namelen = sizeof(address), .msg_iov = iov, .msg_iovlen = ARRAY_LEN(iov)};
        cleanup_fd int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_CLOEXEC, 0);

        (void)ctx;
        iov[0].iov_len = (size_t)snprintf(head, sizeof(head), "PRIORITY=%d\nMESSAGE=", (int)level);
        if (fd < 0 || sendmsg(fd, &m, MSG_NOSIGNAL | MSG_DONTWAIT) < 0)
                (void)dprintf(STDERR_FILENO, "<%d>%s\n", (int)level, line); /* the journal reads that as well */
}

static void log_to_journal(const struct options *o) {
        journal_field("SYSLOG_IDENTIFIER", "coteried");
        journal_field("COTERIE_MOUNTPOINT", o->mountpoint);
        journal_field("COTERIE_DB", o->db.text);
        log_set_sink(journal_sink, NULL);
}

static errint_t log_to_file(const char *path, struct fault *f) {
        char why[RESOLVE_WHY];
        errint_t error = resolve_open(path, O_WRONLY | O_CREAT | O_APPEND, 0600, &log_fd, why);

        if (error < 0)
                return fault_set(f, 1, error, "cannot open the log file %s: %s; choose another with --log-file", path, why);
        log_path = xstrdup(path);
        log_set_sink(file_sink, NULL);
        return 0;
}

errint_t logging_start(const struct options *o, const char *run_dir, struct fault *f) {
        char path[256];

        log_set_level((enum log_level)(LOG_LEVEL_ERROR + o->log_level.number));
        if (o->log_file.text[0])
                return log_to_file(o->log_file.text, f);
        if (o->foreground && log_stderr_is_journal())
                log_to_journal(o);
        if (o->foreground)
                return 0;
        if (access("/dev/log", W_OK) == 0) {
                openlog("coteried", LOG_PID | LOG_NDELAY, LOG_DAEMON);
                log_set_sink(syslog_sink, NULL);
                return 0;
        }
        (void)snprintf(path, sizeof(path), "%s/coteried.log", run_dir);
        (void)snprintf(old_path, sizeof(old_path), "%s.1", path);
        if (access(path, F_OK) < 0)
                memcpy(made_path, path, sizeof(made_path));
        return log_to_file(path, f);
}

int logging_file(void) {
        return log_fd;
}

void logging_discard(void) {
        free(steal_pointer(&log_path)); /* not made again */
        if (made_path[0])
                (void)unlink(made_path);
}
