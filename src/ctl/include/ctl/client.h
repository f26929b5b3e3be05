/* client.h: the other end: connect, ask, wait. Blocking; for programs. */
#pragma once

#include "ctl/protocol.h"

/* -ENOENT, -ECONNREFUSED: no daemon; -EACCES; -ENAMETOOLONG. timeout_ms: how long a sign of life may take, here and in what follows. */
errint_t ctl_connect(const char *run_dir, uint64_t timeout_ms, int *ret_fd);
/* Asked when a signal comes while something here waits: true ends that with -EINTR. NULL: it waits on. For the program to set, before it asks. */
extern bool (*ctl_gives_up)(void);
struct ctl_result {
        enum ctl_status status;
        char *message;
        char *body; /* zero-terminated */
        size_t len;
};
void ctl_result_done(struct ctl_result *r);
/* -ECONNRESET: the daemon went away before it answered. -ETIMEDOUT: it is there and gives no sign of life. */
errint_t ctl_ask(int fd, size_t n, const char *const *words, struct ctl_result *ret);
/* The request alone; ctl_next has its answer. */
errint_t ctl_send(int fd, size_t n, const char *const *words);
/* The same with a descriptor, for what is too large for a request. */
errint_t ctl_send_attached(int fd, size_t n, const char *const *words, int attached);
/* The same with a frame of data, for a command that takes one. */
errint_t ctl_send_data(int fd, size_t n, const char *const *words, const void *data, size_t len);
/* The next reply, where a request has more than one. */
errint_t ctl_next(int fd, struct ctl_result *ret);
/* The same, but after that time the call becomes impatient (ctl/server.h). It still gets its reply, and no further request can follow. */
errint_t ctl_next_within(int fd, uint64_t patience_ms, struct ctl_result *ret);
