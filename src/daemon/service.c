/* service.c: see service.h. */
#include "service.h"

#include "daemon/daemon.h"
#include "store/files.h"
#include <fcntl.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>
#include <sys/param.h>
#include <sys/stat.h>
#include <systemd/sd-daemon.h>
#include <unistd.h>

#define NETWORK_NAME "network"
#define BARRIER_US   UINT64_C(2000000)

#define SLOW_DISK_BYTES_PER_S (2 * MIB)
#define LOADING_MAX_S         90u /* systemd's default time-out */

void service_notify(const char *fmt, ...) {
        char text[1024];
        va_list ap;

        va_start(ap, fmt);
        int n = vsnprintf(text, sizeof(text), fmt, ap);
        va_end(ap);
        if (n >= 0)
                (void)sd_notify(0, text); /* a manager that does not listen is no reason to fail */
}

void service_allow_loading(const char *db) {
        char path[OPTION_TEXT_MAX + 16];
        uint64_t bytes = 0;
        struct stat st;

        for (size_t i = 0; i < STORE_FILES; i++) {
                (void)snprintf(path, sizeof(path), "%s%s", db, store_files[i].suffix);
                if (stat(path, &st) == 0)
                        bytes += (uint64_t)st.st_size;
        }
        uint64_t seconds = MIN(bytes / SLOW_DISK_BYTES_PER_S, LOADING_MAX_S);
        if (seconds > 0)
                service_notify("EXTEND_TIMEOUT_USEC=%llu", seconds * 1000000ull);
}

void service_pass_main(pid_t pid) {
        service_notify("MAINPID=%ld", (long)pid);
        (void)sd_notify_barrier(0, BARRIER_US); /* a busy manager still reads it before anything later */
}

int daemon_keep_network(void) {
        static const char text[] = "FDSTORE=1\nFDNAME=" NETWORK_NAME;
        cleanup_fd int fd = open("/proc/1/ns/net", O_RDONLY | O_CLOEXEC);
        errint_t error = fd < 0 ? -errno : sd_pid_notify_with_fds(0, 0, text, &fd, 1);

        if (error == 0) /* NOTIFY_SOCKET is not set */
                error = -ENOENT;
        if (error < 0)
                (void)fprintf(stderr, "coteried: cannot pass the network namespace to the service manager: %s; this option is for the "
                                      "unit files\n",
                              strerror(-error));
        return error < 0 ? 1 : 0;
}

/* sd_listen_fds(3). Whoever took what was handed over leaves nothing of it to processes of his own. */
int service_take_network(void) {
        cleanup_free char **names = NULL;
        int found = -1, n = sd_listen_fds_with_names(1, &names);

        for (int i = 0; i < n; i++) {
                if (strcmp(names[i], NETWORK_NAME) == 0)
                        found = SD_LISTEN_FDS_START + i;
                free(names[i]);
        }
        if (found >= 0)
                service_notify("FDSTOREREMOVE=1\nFDNAME=" NETWORK_NAME); /* the next start brings its own */
        return found;
}

pid_t service_manager(void) {
        return getenv("NOTIFY_SOCKET") ? getppid() : 0;
}

void service_disable_watchdog(void) {
        if (getenv("WATCHDOG_USEC"))
                service_notify("WATCHDOG_USEC=0");
}
