/* keeper.c: see keeper.h. */
#include "keeper.h"

#include "base/env.h"
#include "base/proc.h"
#include "keeper_socket.h"

#include <stdio.h>
#include <string.h>

#define QUICK_CRASH_MS 2000u /* a daemon that dies so soon after it began to serve */
#define TICK_MS        5
#define WAIT_MAX_MS    250u
#define FAILURES_MAX   3u /* after that many, a successor's progress no longer counts */

/* After the caches were expired. */
static const uint64_t retry_at_ms[] = {50, 400, 2000};

struct keeper keeper_new(const struct guardian_config *config, pid_t daemon) {
        return (struct keeper){
                .config = config, .daemon = daemon, .offer = KEEPER_OFFER_NONE, .client = -1};
}

void keeper_arm(struct keeper *k) {
        if (k->offer.socket >= 0 && k->offer.connection >= 0 && k->offer.table >= 0)
                k->armed_ms = env_now_ms();
}

static bool connection_has_ended(const struct keeper *k) {
        struct pollfd end = {.fd = k->offer.connection};

        return poll(&end, 1, 0) > 0;
}

bool keeper_begin(struct keeper *k) {
        uint64_t now_ms = env_now_ms();

        if (k->armed_ms == 0 || connection_has_ended(k))
                return false;
        k->offer.crashes = now_ms - k->armed_ms < QUICK_CRASH_MS ? k->offer.crashes + 1 : 1;
        if (k->offer.crashes >= KEEPER_CRASHES_MAX)
                return false;
        k->died_ms = now_ms;
        return true;
}

void keeper_end(struct keeper *k) {
        keeper_offer_done(&k->offer);
        k->armed_ms = k->died_ms = 0;
}

/* --- the dying daemon */

static bool is_blocked(pid_t thread) {
        return proc_peek(thread).state == 'D';
}

static bool begin_serving(struct keeper *k) {
        k->interim =
                k->config->calls.begin(k->offer.connection, k->offer.table, k->config->manager);
        if (!k->interim)
                return false;
        k->offer.queue = k->config->calls.queue_fd(k->interim);
        k->expired_ms = env_now_ms();
        return true;
}

static void serve(struct keeper *k, enum keeper_daemon daemon) {
        k->due_ms = k->config->calls.serve(k->interim, daemon == DAEMON_EXITED);
        if (daemon == DAEMON_EXITED || k->retries == ARRAY_LEN(retry_at_ms) ||
            env_now_ms() - k->expired_ms < retry_at_ms[k->retries])
                return;
        k->retries++;
        if (proc_any(k->daemon, is_blocked))
                k->config->calls.retry(k->interim);
}

/* --- waiting */

static uint64_t time_left_ms(const struct keeper *k) {
        return k->config->keep_ms - MIN_OF(k->waited_ms, k->config->keep_ms);
}

/* No successor can start yet. Callers do not wait for that without a limit, but the mount does. */
static void await_exit(struct keeper *k, enum keeper_daemon daemon) {
        k->exited = daemon == DAEMON_EXITED;
        if (k->exited) {
                k->waited_ms = 0;
        } else if (time_left_ms(k) == 0 && k->interim) {
                if (k->client < 0)
                        k->config->calls.retry(k->interim);
                k->waited_ms = 0;
        }
}

int keeper_poll(const struct keeper *k, enum keeper_daemon daemon, struct pollfd fds[KEEPER_FDS]) {
        bool serves = k->interim && k->client < 0;
        int due_ms = !serves ? -1 : k->due_ms;

        fds[0] = (struct pollfd){.fd = serves ? k->offer.socket : k->client, .events = POLLIN};
        fds[1] = (struct pollfd){.fd = k->offer.connection, .events = serves ? POLLIN : 0};
        if (daemon != DAEMON_EXITED)
                return TICK_MS;
        return due_ms >= 0 ? due_ms : (int)MIN_OF(time_left_ms(k), WAIT_MAX_MS);
}

enum keeper_state keeper_step(struct keeper *k, enum keeper_daemon daemon) {
        if (!k->interim && (daemon != DAEMON_CRASHING || proc_peek(k->daemon).dumping) &&
            !begin_serving(k))
                return KEEPER_ABANDONED;
        /* The queue must not change while a client has it. */
        if (k->interim && k->client < 0)
                k->client = keeper_accept(&k->offer);
        if (k->interim && k->client < 0)
                serve(k, daemon);
        enum keeper_answer answer = k->client >= 0 ? keeper_hear(k->client) : KEEPER_UNDECIDED;
        if (answer == KEEPER_COMMITTED)
                return KEEPER_TAKEN_OVER;
        if (answer == KEEPER_REFUSED || connection_has_ended(k))
                return KEEPER_ABANDONED;
        if (!k->exited)
                await_exit(k, daemon);
        if (answer == KEEPER_PROGRESSING && k->failures < FAILURES_MAX) {
                k->progressed = true;
                k->waited_ms = 0;
        }
        if (answer == KEEPER_LEFT) {
                k->failures += k->progressed;
                k->progressed = false;
                cleanup_fdp_(&k->client);
        }
        return time_left_ms(k) == 0 ? KEEPER_TIMED_OUT : KEEPER_WAITING;
}
