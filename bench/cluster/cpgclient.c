/* cpgclient: what corosync's process groups take without a filesystem above them.
 *
 *   cpgclient SECONDS ping SIZE MEMBERS    send SIZE bytes, wait until they are delivered here
 *   cpgclient SECONDS round SIZE MEMBERS   also wait for an answer from every other member
 *   cpgclient SECONDS paced SIZE MEMBERS   a round, after 100 us of work at the sender
 *   cpgclient member                       answer until standard input is closed
 *
 * A round is the least that an operation costs if all members acknowledge it. A sender that
 * takes as long between rounds as a few FUSE requests do may miss the token: `paced` shows that.
 * The run begins when the group has MEMBERS members. timed.h describes the output. */
#include "group.h"
#include "timed.h"

#include <errno.h>
#include <poll.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#define MESSAGE_MAX  (512u * 1024u)
#define PACE_SECONDS 100e-6
#define ANSWER_SIZE  96u /* about that of Coterie's acknowledgement */

enum { PING = 'p', QUESTION = 'q', ANSWER = 'a' }; /* a message's first byte */

static int cpg_fd;
static char message[MESSAGE_MAX];
static size_t size, delivered, questions;

static void on_deliver(cpg_handle_t handle, const struct cpg_name *group, uint32_t node,
                       uint32_t pid, void *data, size_t len) {
        (void)handle, (void)group, (void)node, (void)pid;
        delivered++;
        questions += len > 0 && *(const char *)data == QUESTION;
}

/* False: corosync is gone, or standard input is closed. */
static bool dispatch(void) {
        struct pollfd fds[] = {{.fd = cpg_fd, .events = POLLIN}, {.fd = STDIN_FILENO}};

        errno = ENOTCONN;
        return poll(fds, 2, -1) > 0 && !fds[1].revents &&
               cpg_dispatch(cpg, CS_DISPATCH_ALL) == CS_OK;
}

static bool multicast(void) {
        const bool sent = group_send(message, size);

        errno = ENOTCONN;
        return sent;
}

static bool step(void) {
        delivered = 0;
        if (!multicast())
                return false;
        while (delivered < (message[0] == QUESTION ? members : 1))
                if (!dispatch())
                        return false;
        return true;
}

static bool step_paced(void) {
        double until = timed_now() + PACE_SECONDS;

        while (timed_now() < until)
                ;
        return step();
}

static int answer(void) {
        message[0] = ANSWER;
        size = ANSWER_SIZE;
        while (dispatch())
                for (; questions > 0; questions--)
                        if (!multicast())
                                return 1;
        return 0;
}

int main(int argc, char **argv) {
        bool member = argc == 2 && strcmp(argv[1], "member") == 0;
        bool ping = argc == 5 && strcmp(argv[2], "ping") == 0;
        bool round = argc == 5 && strcmp(argv[2], "round") == 0;
        bool paced = argc == 5 && strcmp(argv[2], "paced") == 0;
        double bytes = ping || round || paced ? timed_number(argv[3]) : 0;

        if (!member && (bytes < 1 || bytes > MESSAGE_MAX)) {
                (void)fputs("usage: cpgclient SECONDS ping|round|paced SIZE MEMBERS\n"
                            "       cpgclient member\n"
                            "SIZE is 1 to 524288.\n",
                            stderr);
                return 2;
        }
        if (!group_join("cpgclient", on_deliver) || cpg_fd_get(cpg, &cpg_fd) != CS_OK) {
                (void)fputs("cpgclient: cannot join a process group; is corosync running?\n",
                            stderr);
                return 1;
        }
        if (member)
                return answer();
        size = (size_t)bytes;
        timed_fill(message, size);
        message[0] = ping ? PING : QUESTION;
        while (members != (size_t)timed_number(argv[4]))
                if (!dispatch())
                        return 1;
        struct timed_load load = {.step = paced ? step_paced : step};
        int status = timed_run(&load, timed_number(argv[1]));
        (void)cpg_finalize(cpg); /* exiting leaves the group as well */
        return status;
}
