/* attachment.c: see base/attachment.h. */
#include "base/attachment.h"

#include <string.h>
#include <sys/socket.h>

union control {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(int))];
};

ssize_t attachment_send(int socket, const void *p, size_t n, int attached) {
        struct iovec iov = {(void *)(uintptr_t)p, n};
        union control control = {.bytes = {0}};
        struct msghdr m = {.msg_iov = &iov,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = sizeof(control)};

        if (attached < 0)
                return send(socket, p, n, MSG_NOSIGNAL);
        control.header.cmsg_len = CMSG_LEN(sizeof(int));
        control.header.cmsg_level = SOL_SOCKET;
        control.header.cmsg_type = SCM_RIGHTS;
        memcpy(CMSG_DATA(&control.header), &attached, sizeof(int));
        return sendmsg(socket, &m, MSG_NOSIGNAL);
}

ssize_t attachment_receive(int socket, void *p, size_t n, int *attached) {
        struct iovec iov = {p, n};
        union control control = {.bytes = {0}};
        /* Without the padding, the kernel has room for one descriptor only. */
        struct msghdr m = {.msg_iov = &iov,
                           .msg_iovlen = 1,
                           .msg_control = &control,
                           .msg_controllen = CMSG_LEN(sizeof(int))};

        if (!attached || *attached >= 0)
                return recv(socket, p, n, 0);
        ssize_t got = recvmsg(socket, &m, MSG_CMSG_CLOEXEC);
        if (got > 0 && control.header.cmsg_len == CMSG_LEN(sizeof(int)) &&
            control.header.cmsg_level == SOL_SOCKET && control.header.cmsg_type == SCM_RIGHTS)
                memcpy(attached, CMSG_DATA(&control.header), sizeof(int));
        return got;
}
