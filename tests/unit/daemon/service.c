/* service.c: notifications, the watchdog and inherited descriptors, with a mock manager. */
#include "service.h"

#include "base/base.h"
#include "unit.h"
#include <fcntl.h>
#include <stdio.h>
#include <sys/socket.h>
#include <sys/un.h>
#include <sys/wait.h>
#include <unistd.h>

/* Binds an abstract address that the kernel picks, and points NOTIFY_SOCKET at it. */
static int manager_open(void) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        socklen_t len = sizeof(address);
        int fd = socket(AF_UNIX, SOCK_DGRAM | SOCK_NONBLOCK, 0);

        ck_assert_int_ge(fd, 0);
        ck_assert_int_eq(bind(fd, (struct sockaddr *)&address, sizeof(sa_family_t)), 0);
        ck_assert_int_eq(getsockname(fd, (struct sockaddr *)&address, &len), 0);
        address.sun_path[0] = '@';
        ck_assert_int_eq(setenv("NOTIFY_SOCKET", address.sun_path, 1), 0);
        return fd;
}

static void expect_message(int manager, const char *expected) {
        char text[128] = "";

        ck_assert_int_gt(recv(manager, text, sizeof(text) - 1, 0), 0);
        ck_assert_str_eq(text, expected);
}

static void set_number(const char *name, int value) {
        char text[16];

        (void)snprintf(text, sizeof(text), "%d", value);
        POST(setenv(name, text, 1) == 0);
}

START_TEST(notifies_repeatedly) {
        cleanup_fd int manager = manager_open();

        service_notify("READY=1\nMAINPID=%d", 7);
        service_notify("STOPPING=1");
        expect_message(manager, "READY=1\nMAINPID=7");
        expect_message(manager, "STOPPING=1");
}
END_TEST

START_TEST(disables_a_watchdog) {
        cleanup_fd int manager = manager_open();

        ck_assert_int_eq(unsetenv("WATCHDOG_USEC"), 0);
        service_disable_watchdog();
        service_notify("READY=1");
        expect_message(manager, "READY=1");
        set_number("WATCHDOG_USEC", 800000);
        service_disable_watchdog();
        expect_message(manager, "WATCHDOG_USEC=0");
}
END_TEST

START_TEST(takes_network_once) {
        cleanup_fd int manager = manager_open();
        int status;
        pid_t pid = fork(); /* descriptors 3 and 4 may belong to libcheck */

        ck_assert_int_ge(pid, 0);
        if (pid == 0) {
                POST(dup2(manager, 3) == 3 && dup2(manager, 4) == 4);
                POST(setenv("LISTEN_FDNAMES", "other:network", 1) == 0);
                set_number("LISTEN_FDS", 2);
                set_number("LISTEN_PID", getpid());
                POST(service_take_network() == 4);
                POST(fcntl(4, F_GETFD) == FD_CLOEXEC);
                POST(service_take_network() == -1);
                _exit(0);
        }
        ck_assert_int_eq(waitpid(pid, &status, 0), pid);
        ck_assert_int_eq(status, 0);
        expect_message(manager, "FDSTOREREMOVE=1\nFDNAME=network");
}
END_TEST

static Suite *suite(void) {
        const TTest *const tests[] = {notifies_repeatedly, disables_a_watchdog, takes_network_once};
        return suite_of("service", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
