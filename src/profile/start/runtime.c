/* runtime.c: see runtime.h. */
#include "runtime.h"

#include "base/io.h"
#include "base/user_dirs.h"

#include <glib.h>
#include <inttypes.h>
#include <netdb.h>
#include <netinet/in.h>
#include <sys/file.h>
#include <sys/prctl.h>
#include <unistd.h>

#define START_TIME_FILE SITE_RUN_DIR "/starttime"
#define PATIENCE_MS     10000u
#define POLL_MS         20u

void runtime_node_name(char ret[NAME_SIZE]) {
        if (gethostname(ret, NAME_SIZE) < 0)
                ret[0] = '\0';
        /* NOLINTNEXTLINE(clang-analyzer-security.ArrayBound): strcspn stays within the string. */
        ret[strcspn(ret, ".")] = '\0';
}

static bool is_loopback(const struct sockaddr *address) {
        const struct sockaddr_in *v4 = (const void *)address;
        const struct sockaddr_in6 *v6 = (const void *)address;

        if (address->sa_family == AF_INET)
                return ntohl(v4->sin_addr.s_addr) >> 24 == IN_LOOPBACKNET;
        return IN6_IS_ADDR_LOOPBACK(&v6->sin6_addr);
}

bool runtime_node_address(const char *node, char ret[NAME_SIZE]) {
        struct addrinfo *list = NULL;
        bool found = false;

        if (getaddrinfo(node, NULL, &(struct addrinfo){.ai_socktype = SOCK_STREAM}, &list) != 0)
                return false;
        for (const struct addrinfo *a = list; a && !found; a = a->ai_next)
                found = !is_loopback(a->ai_addr) &&
                        getnameinfo(a->ai_addr, a->ai_addrlen, ret, NAME_SIZE, NULL, 0,
                                    NI_NUMERICHOST) == 0;
        freeaddrinfo(list);
        return found;
}

static errint_t write_number(const char *path, uint64_t n) {
        g_autofree char *text = g_strdup_printf("%" PRIu64 "\n", n);

        return io_replace(AT_FDCWD, path, text, strlen(text),
                          (struct io_options){.mode = 0644, .no_flush = true});
}

errint_t runtime_prepare(uint64_t *ret_start_time) {
        g_autofree char *last = NULL;
        uint64_t now = (uint64_t)time(NULL);

        if ((mkdir(SITE_RUN_DIR, 0750) < 0 && errno != EEXIST) ||
            chown(SITE_RUN_DIR, 0, SITE_GROUP) < 0 || chmod(SITE_RUN_DIR, 0750) < 0)
                return -errno;
        if (g_file_get_contents(START_TIME_FILE, &last, NULL, NULL))
                now = MAX_OF(now, g_ascii_strtoull(last, NULL, 10) + 1);
        *ret_start_time = now;
        return write_number(START_TIME_FILE, now);
}

void runtime_await_predecessor(void) {
        cleanup_fd int fd = open(RUN_DIR_SYSTEM "/coteried.pid", O_RDONLY | O_CLOEXEC);

        for (unsigned ms = 0; fd >= 0 && ms < PATIENCE_MS && flock(fd, LOCK_SH | LOCK_NB) < 0;
             ms += POLL_MS)
                (void)usleep(POLL_MS * 1000); /* an early end only shortens the wait */
}

errint_t runtime_announce_start(void) {
        (void)prctl(PR_SET_NAME, SITE_PROCESS);
        if (unlink(SITE_RESTART_FLAG) < 0 && errno != ENOENT)
                return -errno;
        return write_number(SITE_PID_FILE, (uint64_t)getpid());
}

void runtime_announce_stop(bool restarting) {
        (void)mknod(SITE_RESTART_FLAG, S_IFREG | 0444, 0); /* without it, clients fail sooner */
        if (!restarting)
                (void)unlink(SITE_PID_FILE);
}
