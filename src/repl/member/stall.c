/* stall.c: see stall.h. */
#include "stall.h"

#include "order/echo.h"

#define PROBES_PER_TIMEOUT 8u
#define GAPS_PER_TIMEOUT   4u /* a longer gap between two events means that this node did not run */

static const char ring_stalled[] =
        "stalled: corosync does not deliver this node's messages; run `coterie doctor`";
static const char view_unsettled[] =
        "stalled: the cluster's membership does not settle; run `coterie doctor`";

/* Times are on `clock_ms`. */
struct stall {
        unsigned hangs; /* of the disk; the driver may report the next before the last has ended */
        const char *reason;
        uint64_t clock_ms;

        bool sending;      /* messages of ours are under way */
        uint64_t sent_ms;  /* since when none of them has come back */
        uint64_t quiet_ms; /* when the last one came back, or the last probe was sent */
        bool echoed;       /* one has come back since the stall began */

        bool waiting;         /* a view change or a request is under way */
        uint64_t progress_ms; /* when it last got nearer to its end */
        uint64_t oldest_ms;   /* identifies the oldest request, see oldest_request() */
        unsigned activations; /* epochs that began while that request waited */
        bool active;
};

struct stall *stall_new(void) {
        return NEW(struct stall);
}

const char *stall_reason(const struct repl *r) {
        return stall_is_disk(r) ? REPL_DISK_HUNG_REASON : r->stall->reason;
}

bool stall_is_disk(const struct repl *r) {
        return r->stall->hangs > 0;
}

bool stall_is_ring(const struct repl *r) {
        return !stall_is_disk(r) && r->stall->reason;
}

void stall_set_disk(struct repl *r, bool hangs) {
        PRE(hangs || stall_is_disk(r));
        r->stall->hangs = hangs ? r->stall->hangs + 1 : r->stall->hangs - 1;
        if (hangs)
                request_refuse(r, REFUSE_STALLED, REPL_DISK_HUNG_REASON);
}

static uint64_t probe_interval_ms(const struct repl *r) {
        return MAX_OF(r->config.stall_timeout_ms / PROBES_PER_TIMEOUT, (uint64_t)1);
}

/* read_only_grace promises requests that they may wait so long for a view change. */
static uint64_t view_timeout_ms(const struct repl *r) {
        return MAX_OF(r->config.stall_timeout_ms, r->config.read_only_grace_ms);
}

static bool is_watching(const struct repl *r) {
        return r->config.stall_timeout_ms > 0 && repl_phase(r) != PHASE_OFFLINE &&
               repl_phase(r) != PHASE_LEFT && !stall_is_disk(r);
}

/* The view change has ended, and has left this node read-only for a reason of its own. */
static bool is_read_only(const struct repl *r) {
        enum phase p = repl_phase(r);

        return p == PHASE_MINORITY || p == PHASE_HOLD || p == PHASE_CATCHUP || p == PHASE_EXPELLED;
}

void stall_advance(struct repl *r, uint64_t elapsed_ms) {
        r->stall->clock_ms += MIN_OF(elapsed_ms, r->config.stall_timeout_ms / GAPS_PER_TIMEOUT);
}

void stall_delivered(struct repl *r, uint32_t sender) {
        struct stall *s = r->stall;

        if (sender == r->config.node) {
                s->sent_ms = s->quiet_ms = s->clock_ms;
                s->echoed = true;
        }
        /* A request may lose one view and go on. After that, only its answer is progress. */
        if (s->active && s->activations <= 1)
                s->progress_ms = s->clock_ms;
}

/* When the oldest request, barrier or echo was submitted; UINT64_MAX if there is none. */
static uint64_t oldest_request(const struct repl *r) {
        const uint64_t ms = MIN_OF(r->first ? r->first->since_ms : UINT64_MAX,
                                   r->n_barriers > 0 ? r->barriers[0].since_ms : UINT64_MAX);

        return MIN_OF(ms, echoes_oldest_ms(r));
}

static void track_messages(struct repl *r) {
        struct stall *s = r->stall;

        if (!s->sending)
                s->sent_ms = s->clock_ms;
        s->sending = r->busy || send_under_way(r) > 0;
}

static void track_requests(struct repl *r) {
        struct stall *s = r->stall;
        bool active = repl_phase(r) == PHASE_ACTIVE;
        uint64_t oldest_ms = oldest_request(r);

        if (!s->waiting || (active && s->active && oldest_ms != s->oldest_ms)) {
                s->progress_ms = s->clock_ms;
                s->activations = 0;
        }
        if (active && !s->active && ++s->activations == 1)
                s->progress_ms = s->clock_ms;
        s->active = active;
        s->oldest_ms = oldest_ms;
        /* Waiting for a quorum is no stall, unless one has come and gone without an answer. */
        bool awaits_quorum = r->refusing == REFUSE_IMPATIENT && s->activations == 0;
        s->waiting = (oldest_ms != UINT64_MAX && !awaits_quorum) || (!active && !is_read_only(r));
}

/* Every member has acknowledged in this round, so a new request has a chance. */
static bool members_answer(const struct repl *r) {
        for (size_t i = 0; i < r->n_members; i++)
                if (r->members[i].synced && r->members[i].acked < r->stable)
                        return false;
        return true;
}

static bool has_recovered(const struct repl *r) {
        return r->stall->echoed && (is_read_only(r) || (r->stall->active && members_answer(r)));
}

static void begin_stall(struct repl *r, const char *reason) {
        r->stall->reason = reason;
        r->stall->echoed = false;
        request_refuse(r, REFUSE_STALLED, reason);
}

static void end_stall(struct repl *r) {
        struct stall *s = r->stall;

        s->reason = NULL;
        s->progress_ms = s->clock_ms;
        s->activations = 0;
}

/* TRAFFIC without content, which every version accepts. Behind messages that are under way it would
 * only burden a slow ring. Once they are overdue it is sent anyway: if they were lost, its number
 * reveals the gap. */
static void probe_if_due(struct repl *r) {
        struct stall *s = r->stall;
        uint64_t after_ms =
                send_under_way(r) > 0 ? r->config.stall_timeout_ms : probe_interval_ms(r);

        if (!s->active || r->busy || s->clock_ms - s->quiet_ms < after_ms)
                return;
        send_empty(r);
        s->quiet_ms = s->clock_ms;
}

void stall_check(struct repl *r) {
        struct stall *s = r->stall;

        if (!is_watching(r)) {
                *s = (struct stall){.hangs = s->hangs};
                return;
        }
        track_requests(r);
        probe_if_due(r);
        track_messages(r);
        if (s->reason) {
                if (has_recovered(r))
                        end_stall(r);
        } else if (s->sending && s->clock_ms - s->sent_ms >= r->config.stall_timeout_ms) {
                begin_stall(r, ring_stalled);
        } else if (s->waiting && s->clock_ms - s->progress_ms >= view_timeout_ms(r)) {
                begin_stall(r, s->active && s->activations <= 1 ? ring_stalled : view_unsettled);
        }
}

static uint64_t time_left_ms(const struct stall *s, uint64_t since_ms, uint64_t timeout_ms) {
        return timeout_ms - MIN_OF(s->clock_ms - since_ms, timeout_ms);
}

uint64_t stall_next_check(const struct repl *r) {
        const struct stall *s = r->stall;
        uint64_t wait_ms = probe_interval_ms(r);

        if (!is_watching(r) || !(s->active || s->sending || s->waiting))
                return 0;
        if (s->active && !s->sending)
                wait_ms = time_left_ms(s, s->quiet_ms, wait_ms);
        if (s->sending && !s->reason)
                wait_ms = MIN_OF(wait_ms, time_left_ms(s, s->sent_ms, r->config.stall_timeout_ms));
        if (s->waiting && !s->reason)
                wait_ms = MIN_OF(wait_ms, time_left_ms(s, s->progress_ms, view_timeout_ms(r)));
        return r->now + wait_ms;
}
