/* shutdown_watch.c: when the watch lets corosync stop, with a fake libcfg.
 *
 * The test's thread stands for the transport's, and is paused: it does not react to the question
 * until it has seen what the watch does. The watch's time runs out only when the test says so. */
#include "shutdown_watch.h"
#include "base/io.h"
#include "base/waker.h"
#include "unit.h"

#include <corosync/cfg.h>
#include <poll.h>
#include <stdatomic.h>

#define COROSYNC_WAITS_MS 5000

/* Wakers, each for one event. */
static int question = -1, transport_woken, watch_waits, time_is_up, agreement;
static _Atomic int time_limit_ms;
static struct shutdown_watch *watch;

static bool has_happened(int event) {
        return poll(&(struct pollfd){.fd = event, .events = POLLIN}, 1, 0) == 1;
}

static bool await_either(int first, int second) {
        struct pollfd fds[] = {{.fd = first, .events = POLLIN}, {.fd = second, .events = POLLIN}};

        return poll(fds, ARRAY_LEN(fds), HANGS_MS) > 0;
}

static bool await(int event) {
        return await_either(event, -1);
}

// NOLINTBEGIN(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp): the linker's names
cs_error_t __wrap_corosync_cfg_initialize(corosync_cfg_handle_t *handle,
                                          const corosync_cfg_callbacks_t *callbacks);
cs_error_t __wrap_corosync_cfg_initialize(corosync_cfg_handle_t *handle,
                                          const corosync_cfg_callbacks_t *callbacks) {
        (void)callbacks;
        *handle = 1;
        return CS_OK;
}

cs_error_t __wrap_corosync_cfg_fd_get(corosync_cfg_handle_t handle, int32_t *fd);
cs_error_t __wrap_corosync_cfg_fd_get(corosync_cfg_handle_t handle, int32_t *fd) {
        (void)handle;
        *fd = question;
        return CS_OK;
}

cs_error_t __wrap_corosync_cfg_trackstart(corosync_cfg_handle_t handle, uint8_t flags);
cs_error_t __wrap_corosync_cfg_trackstart(corosync_cfg_handle_t handle, uint8_t flags) {
        (void)handle, (void)flags;
        return CS_OK;
}

/* Corosync counts a closed connection as a yes. */
cs_error_t __wrap_corosync_cfg_finalize(corosync_cfg_handle_t handle);
cs_error_t __wrap_corosync_cfg_finalize(corosync_cfg_handle_t handle) {
        (void)handle;
        waker_wake(agreement);
        return CS_OK;
}

bool __real_io_is_readable(int fd, int wait_ms);
bool __wrap_io_is_readable(int fd, int wait_ms);
bool __wrap_io_is_readable(int fd, int wait_ms) {
        if (wait_ms == 0 || !has_happened(question))
                return __real_io_is_readable(fd, wait_ms);
        atomic_store(&time_limit_ms, wait_ms);
        waker_wake(watch_waits);
        return await_either(fd, time_is_up) && has_happened(fd);
}
// NOLINTEND(bugprone-reserved-identifier,cert-dcl37-c,cert-dcl51-cpp)

static int *const events[] = {&question, &transport_woken, &watch_waits, &time_is_up, &agreement};

/* Corosync asks. Returns once the watch has either agreed or begun to wait. */
static void ask(void) {
        for (size_t i = 0; i < ARRAY_LEN(events); i++)
                ck_assert_int_eq(waker_open(events[i]), 0);
        ck_assert_int_eq(shutdown_watch_start(transport_woken, &watch), 0);
        ck_assert(!shutdown_watch_was_asked(watch));
        waker_wake(question);
        ck_assert(await(transport_woken));
        ck_assert(shutdown_watch_was_asked(watch));
        ck_assert(await_either(watch_waits, agreement));
}

static void close_events(void) {
        for (size_t i = 0; i < ARRAY_LEN(events); i++)
                cleanup_fdp_(events[i]);
}

START_TEST(corosync_is_held_up_until_the_transport_has_left) {
        ask();
        ck_assert_msg(!has_happened(agreement), "the watch agreed before the transport had left");
        shutdown_watch_stop(watch);
        ck_assert(has_happened(agreement));
        close_events();
}
END_TEST

START_TEST(a_stuck_transport_does_not_make_corosync_give_up) {
        ask();
        ck_assert_int_gt(atomic_load(&time_limit_ms), 0);
        ck_assert_int_lt(atomic_load(&time_limit_ms), COROSYNC_WAITS_MS);
        waker_wake(time_is_up);
        ck_assert(await(agreement));
        shutdown_watch_stop(watch);
        close_events();
}
END_TEST

static Suite *suite(void) {
        const TTest *tests[] = {corosync_is_held_up_until_the_transport_has_left,
                                a_stuck_transport_does_not_make_corosync_give_up};

        return suite_of("net.shutdown_watch", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(suite)
