/* standby.c: see standby.h. */
#include "standby.h"

#include "base/env.h"
#include "base/io.h"
#include "guardian/keeper.h"
#include "handover.h"
#include "net/placeholder.h"
#include "origin.h"
#include "rundir.h"
#include "service.h"

#include <poll.h>
#include <signal.h>
#include <sys/pidfd.h>
#include <sys/prctl.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

#define READY_MS     10000
#define HEARTBEAT_MS 250
#define TURN_MAX_MS  1000u

/* Messages are one byte. */
enum standby_message {
        STANDBY_NONE = 0,
        STANDBY_READY = 'R',
        STANDBY_IN_GROUP = 'P', /* ready, and a member of the process group */
        STANDBY_ARM = 'A',
        STANDBY_COMMIT = 'C', /* answered with the same */
};

static void send_message(int socket, enum standby_message message) {
        uint8_t byte = (uint8_t)message;

        (void)send(socket, &byte, 1, MSG_NOSIGNAL); /* a peer that has died is noticed elsewhere */
}

static enum standby_message receive_message(int socket, int wait_ms) {
        struct pollfd in = {.fd = socket, .events = POLLIN};
        uint8_t byte = STANDBY_NONE;

        if (poll(&in, 1, wait_ms) <= 0 || recv(socket, &byte, 1, MSG_DONTWAIT) != 1)
                return STANDBY_NONE;
        return (enum standby_message)byte;
}

/* --- the daemon's side */

errint_t standby_start(struct successor_call *call, bool *ret_in_group) {
        struct successor_call theirs = *call;
        int ends[2];
        pid_t pid = 0;

        if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, ends) < 0)
                return -errno;
        theirs.link.socket = ends[1];
        theirs.link.peer = getpid();
        errint_t r = successor_spawn_standby(&theirs, &pid);
        cleanup_fdp_(&ends[1]);
        call->link.socket = ends[0];
        call->link.peer = r < 0 ? 0 : pid;
        enum standby_message answer = r < 0 ? STANDBY_NONE : receive_message(ends[0], READY_MS);
        if (answer == STANDBY_NONE) {
                standby_stop(&call->link);
                return r < 0 ? r : -ECHILD;
        }
        *ret_in_group = answer == STANDBY_IN_GROUP;
        return 0;
}

void standby_arm(const struct successor_link *link) {
        if (link->socket >= 0)
                send_message(link->socket, STANDBY_ARM);
}

void standby_commit(const struct successor_link *link) {
        if (link->socket < 0)
                return;
        send_message(link->socket, STANDBY_COMMIT);
        if (receive_message(link->socket, READY_MS) != STANDBY_COMMIT)
                (void)kill(link->peer, SIGKILL); /* a child that has not been reaped */
}

void standby_stop(struct successor_link *link) {
        if (link->peer > 0 && kill(link->peer, SIGKILL) == 0)
                (void)waitpid(link->peer, NULL, 0); /* its status says nothing */
        cleanup_fdp_(&link->socket);
        link->peer = 0;
}

/* --- the standby's side */

struct standby {
        struct successor_link link;
        int daemon; /* a pidfd */
        struct handover state;
        struct process_record process;
        struct placeholder *placeholder;
        char *run_dir;
};

enum outcome { TAKEN_OVER, DAEMON_DIED, DAEMON_HUNG, NOT_NEEDED };

static bool guardian_keeps_mount(const struct standby *s) {
        struct keeper_offer offer = KEEPER_OFFER_NONE;
        const bool keeps = keeper_ask(s->run_dir, &offer) == 0;

        keeper_offer_done(&offer);
        return keeps;
}

static enum outcome watch(const struct standby *s) {
        uint64_t deadline_ms = UINT64_MAX, last_ms = env_now_ms();
        uint64_t awake_ms = 0; /* leaves out pauses of the whole machine */
        bool killed = false;

        for (;;) {
                struct pollfd fds[2] = {{.fd = s->link.socket, .events = POLLIN},
                                        {.fd = s->daemon, .events = POLLIN}};
                (void)poll(fds, ARRAY_LEN(fds), HEARTBEAT_MS); /* either way, look at both */
                enum standby_message message = receive_message(s->link.socket, 0);
                const uint64_t now_ms = env_now_ms();
                awake_ms += MIN_OF(now_ms - last_ms, TURN_MAX_MS);
                last_ms = now_ms;
                if (message == STANDBY_COMMIT && !killed)
                        return TAKEN_OVER;
                if (message == STANDBY_ARM)
                        deadline_ms = awake_ms + s->process.timeout_ms;
                else if (fds[1].revents) /* it had died before the socket was read */
                        break;
                else if (fds[0].revents)
                        (void)io_is_readable(s->daemon, HEARTBEAT_MS); /* it is exiting */
                if (awake_ms >= deadline_ms && !killed)
                        killed = pidfd_send_signal(s->daemon, SIGKILL, NULL, 0) == 0;
        }
        if (deadline_ms == UINT64_MAX || guardian_keeps_mount(s))
                return NOT_NEEDED;
        return killed ? DAEMON_HUNG : DAEMON_DIED;
}

/* A service manager sends these to the main process. */
static void forward_signals(const struct standby *s) {
        static const int forwarded[] = {SIGTERM, SIGHUP};
        sigset_t pending;

        (void)sigpending(&pending);
        for (size_t i = 0; i < ARRAY_LEN(forwarded); i++)
                if (sigismember(&pending, forwarded[i]) == 1)
                        (void)pidfd_send_signal(s->daemon, forwarded[i], NULL, 0); /* or it died */
}

static void release_mount(const struct standby *s) {
        for (size_t i = 0; i < s->state.fds.n; i++)
                (void)close(s->state.fds.fds[i]); /* the daemon has them too */
        service_pass_main(s->link.peer);
        forward_signals(s);
        send_message(s->link.socket, STANDBY_COMMIT);
        (void)io_is_readable(s->daemon, -1); /* or it kills us */
}

/* A process cannot be in the group twice, so another standby takes over the place first. */
static void take_over(struct standby *s, char **argv, const char *failure) {
        struct successor_call call = {.argv = argv,
                                      .link = {.file = s->link.file, .socket = -1},
                                      .fds = &s->state.fds,
                                      .failure = failure};
        bool in_group = false;

        if (s->placeholder)
                (void)standby_start(&call, &in_group); /* else the node's locks may be lost */
        placeholder_stop(steal_pointer(&s->placeholder));
        (void)successor_exec_old(s->process.old_program, &call); /* nothing else can be tried */
}

static errint_t prepare(struct standby *s) {
        CLEANUP(origin_done) struct origin origin = {0};
        CLEANUP(options_done) struct options options = {0};
        struct fault f;
        errint_t r = handover_open(s->link.file, &s->state, &f);

        if (r < 0)
                return r;
        origin_decode(&origin, &s->state.sections[SECTION_ORIGIN]);
        s->process = process_record_decode(&s->state.sections[SECTION_PROCESS], &s->state.fds);
        r = origin_old_options(&origin, &options, &f);
        s->run_dir = xstrdup(options.run_dir.text);
        rundir_mark_standby(s->process.pid_file);
        if (r == 0 && s->process.connected) /* without it, the restart is like a stop and start */
                (void)placeholder_start(options.group.text, s->process.network, &s->placeholder);
        return r;
}

int standby_main(const struct successor_link *link, char **argv) {
        struct standby s = {.link = *link, .daemon = pidfd_open(link->peer, 0)};
        bool last_attempt = getenv(ENV_FAILURE) != NULL;

        (void)prctl(PR_SET_NAME, "mount-standby", 0, 0, 0);
        if (s.daemon < 0 || getppid() != link->peer || prepare(&s) < 0)
                return 1;
        send_message(link->socket, s.placeholder ? STANDBY_IN_GROUP : STANDBY_READY);
        enum outcome outcome = watch(&s);
        if (outcome == TAKEN_OVER)
                release_mount(&s);
        else if (outcome == DAEMON_HUNG && !last_attempt)
                take_over(&s, argv, "the new daemon did not take over in time and was killed");
        else if (outcome == DAEMON_DIED && !last_attempt)
                take_over(&s, argv, "the new daemon died before it took over");
        placeholder_stop(s.placeholder);
        handover_done(&s.state);
        free(s.run_dir);
        return 1; /* the daemon has died, and a service manager may take this status for its own */
}
