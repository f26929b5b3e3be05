/* other_users.c: the run directory and the sockets in it are not for other users. */
#include "rundir.h"
#include "unit.h"
#include "workdir.h"

#include "access.h"
#include "herald_caller.h"
#include "keeper_socket.h"

#include <fcntl.h>
#include <grp.h>
#include <poll.h>
#include <pthread.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <sys/un.h>
#include <unistd.h>

#define OK(result) ck_assert_int_eq(result, 0)

enum { USER = 1000, GROUP = 2000, OTHER_GROUP };

static bool begin(void) {
        workdir_enter();
        OK(chmod(".", 0711));
        return unit_needs(geteuid() == 0, "root");
}

/* The mode is the first defense. Without it, only the check of the peer is left. */
static void open_to_all(const char *path) {
        struct stat st;

        OK(stat(path, &st));
        ck_assert_uint_eq(st.st_mode & 07777, 0600);
        OK(chmod(path, 0666));
}

static int connect_as(uid_t uid, const char *path) {
        struct sockaddr_un address = {.sun_family = AF_UNIX};
        const int fd = socket(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0);

        ck_assert_int_ge(fd, 0);
        memcpy(address.sun_path, path, strlen(path) + 1);
        OK(seteuid(uid));
        OK(connect(fd, (struct sockaddr *)&address, sizeof(address)));
        OK(seteuid(0));
        return fd;
}

static bool got_an_answer(int fd) {
        return recv(fd, &(char){0}, 1, MSG_DONTWAIT) > 0;
}

START_TEST(the_guardian_offers_the_mount_only_to_its_user) {
        struct keeper_offer offer = KEEPER_OFFER_NONE;

        if (!begin())
                return;
        OK(keeper_listen(".", &offer.socket));
        open_to_all(KEEPER_SOCKET);
        for (uid_t uid = 0; uid <= USER; uid += USER) {
                cleanup_fd int client = connect_as(uid, KEEPER_SOCKET);
                cleanup_fd int accepted = keeper_accept(&offer);
                ck_assert_int_eq(accepted >= 0, uid == 0);
                ck_assert_int_eq(got_an_answer(client), uid == 0);
        }
        keeper_offer_done(&offer);
}
END_TEST

static void *offer_once(void *ctx) {
        const struct keeper_offer *offer = ctx;

        if (poll(&(struct pollfd){.fd = offer->socket, .events = POLLIN}, 1, HANGS_MS) == 1)
                (void)close(keeper_accept(offer)); /* the client may have left */
        return NULL;
}

START_TEST(a_daemon_takes_the_mount_only_from_its_user) {
        cleanup_fd int listener = -1;

        if (!begin())
                return;
        cleanup_fd int any = open(".", O_RDONLY | O_CLOEXEC);
        OK(keeper_listen(".", &listener));
        for (uid_t uid = 0; uid <= USER; uid += USER) {
                struct keeper_offer offer = {
                        .socket = listener, .connection = any, .table = any, .queue = any};
                struct keeper_offer taken = KEEPER_OFFER_NONE;
                pthread_t guardian;
                OK(seteuid(uid));
                OK(listen(listener, 1)); /* clients see who called this last */
                OK(seteuid(0));
                OK(pthread_create(&guardian, NULL, offer_once, &offer));
                ck_assert_int_eq(keeper_ask(".", &taken), uid == 0 ? 0 : -ENOENT);
                OK(pthread_join(guardian, NULL));
                keeper_offer_done(&taken);
        }
}
END_TEST

START_TEST(only_the_daemons_user_can_be_its_herald) {
        cleanup_fd int listener = -1;
        struct herald_caller herald;

        if (!begin())
                return;
        OK(herald_door_open(".", &listener));
        open_to_all(HERALD_SOCKET_NAME);
        for (uid_t uid = 0; uid <= USER; uid += USER) {
                cleanup_fd int client = connect_as(uid, HERALD_SOCKET_NAME);
                ck_assert_int_eq(herald_door_take(listener, "mount", &herald),
                                 uid == 0 ? 0 : -EPERM);
                ck_assert_int_eq(got_an_answer(client), uid == 0);
        }
}
END_TEST

static const char *role(uid_t uid, gid_t gid, gid_t further, uint32_t control_group) {
        struct ctl_peer peer;
        int ends[2];

        OK(setgroups(1, &further));
        OK(setegid(gid));
        OK(seteuid(uid));
        OK(socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends));
        OK(seteuid(0));
        OK(setegid(0));
        const bool admitted = access_peer(ends[0], control_group, &peer);
        OK(close(ends[0]));
        OK(close(ends[1]));
        if (!admitted)
                return "none";
        return peer.reader ? "reader" : "administrator";
}

START_TEST(roles_on_the_control_socket) {
        if (!begin())
                return;
        ck_assert_str_eq(role(0, GROUP, GROUP, GROUP), "administrator");
        ck_assert_str_eq(role(USER, GROUP, OTHER_GROUP, GROUP), "reader");
        ck_assert_str_eq(role(USER, OTHER_GROUP, GROUP, GROUP), "reader");
        ck_assert_str_eq(role(USER, OTHER_GROUP, OTHER_GROUP, GROUP), "none");
        ck_assert_str_eq(role(USER, 0, GROUP, CTL_NO_GROUP), "none");
}
END_TEST

static errint_t enter(const char *path) {
        static struct fault fault;
        struct rundir *dir = NULL;
        const errint_t r = rundir_open(path, &dir, &fault);

        if (r == 0)
                rundir_close(dir);
        return r;
}

START_TEST(a_run_directory_that_a_user_controls_is_refused) {
        if (!begin())
                return;
        OK(mkdir("run", 0755));
        OK(symlink("run", "link"));
        OK(enter("link"));
        OK(lchown("link", USER, 0));
        ck_assert_int_eq(enter("link"), -EPERM);
        OK(chmod("run", 01777));
        ck_assert_int_eq(enter("run"), -EPERM);
        OK(chmod("run", 0755));
        OK(chown("run", USER, 0));
        ck_assert_int_eq(enter("run"), -EPERM);
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {the_guardian_offers_the_mount_only_to_its_user,
                                a_daemon_takes_the_mount_only_from_its_user,
                                only_the_daemons_user_can_be_its_herald,
                                roles_on_the_control_socket,
                                a_run_directory_that_a_user_controls_is_refused};

        return suite_of("daemon.other_users", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
