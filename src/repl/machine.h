/* machine.h (private to repl): the state of the machine, and what its parts call of each other.
 *
 *   repl.c      events in, effects out          choose.c   which state, which epoch: a pure function of the STATEs
 *   view.c      views, rounds, messages in      join.c     promise, JOINED, activation, adopting
 *   send.c      messages out                    order.c    operations in their order: parts, apply, the newcomer's buffer
 *   stable.c    acknowledgements, barriers      request.c  requests that wait
 *   holders.c   locks of the gone, leases       debt.c     who owes what, and who is slow
 *   expel.c     expulsion, back-off             conflict.c lost requests and reused inode numbers
 *   election.c  what a node adds to STATE       takeover.c switching to another history; fork.c, losses.c what that discards
 *   catchup.c   the newcomer's side of a transfer; difference.c what differs; staged.c content that has come
 *   nodestatus.c what members say of themselves  stall.c    a ring that makes no progress
 *   closes.c     notices that a writer has closed a file    share.c  writers yield to a newcomer
 *   batch.c     when concurrent writers wait for each other, to share a message
 *   early.c     answers that do not wait for the other members    founding.c  one founder among many
 *   echo.c      finding out that this node is up to date      direct.c  acknowledgements as datagrams
 *   synced.c    how far all synced members have come    quorum_wait.c  checks of what may wait for a quorum
 *   needed.c    whether the others can go on without a member    round.c  whether the members of a round have a quorum
 *   donor.c     the donor's side                capture.c  a frozen position; freeze.c taking one; transfer.c messages */
#pragma once

#include "order/batch.h"
#include "base/table.h"
#include "member/election_info.h"
#include "member/founding.h"
#include "order/quorum_wait.h"
#include "variant.h"
#include "wire.h"

#include <string.h>

#define REPL_PIPELINE_SMALL 4u  /* messages under way; more requests travel together in the next */
#define REPL_PIPELINE_ACKS  2u  /* acknowledgements under way; what changes meanwhile is in the next */
#define REPL_PIPELINE_PARTS 16u /* pieces of a large operation under way */
#define REPL_RINGS_KEPT     8u        /* quorum notices of rings other than ours */
#define REPL_REQUESTS_MAX   65536u
#define REPL_CONFLICT_BYTES (OP_PAYLOAD_MAX + MIB) /* kept of operations that are not yet stable: the largest one fits */
#define REPL_TIMER_CHECK    1u         /* what is owed; grace; forgetful wait; back-off */
#define REPL_ACK_IDLE_MS    10u        /* an acknowledgement that nobody waits for: others learn from it what is stable, and then tell their watchers */
#define REPL_ACK_BATCH_MS   100u       /* the same for operations that were answered early, in a small cluster */
#define REPL_FOLLOWED_MS    50u        /* the longest wait of SUBMIT_FOLLOWED, should the next operation fail to come */
#define REPL_WITHDRAWN_MS   300u       /* for an operation under way whose caller was interrupted */

/* --- the machine's states */
enum phase {
        PHASE_OFFLINE,  /* no view */
        PHASE_WAITING,  /* a view, but no quorum notice of its ring: read-only, silent */
        PHASE_COLLECT,  /* STATE sent, others' awaited */
        PHASE_MINORITY, /* no primary view can come of this round */
        PHASE_HOLD,     /* all are here, but too few that surely remember */
        PHASE_CATCHUP,  /* the best state is elsewhere */
        PHASE_PROMISE,  /* we hold it; the promise is on its way to the medium */
        PHASE_JOINING,  /* JOINED sent */
        PHASE_ADOPTING, /* in S of an active epoch; the adopted record is on its way to the medium */
        PHASE_ACTIVE,   /* primary */
        PHASE_EXPELLED, /* in the view, not in the round */
        PHASE_LEFT,     /* stopped, or the store failed: never again */
        PHASE_COUNT
};
extern const struct state_table repl_phases;

/* An operation as it travels: one piece of memory, shared by whoever needs it. */
struct opbuf {
        unsigned refs;
        size_t len; /* of bytes */
        size_t head_at, head_len, payload_at, payload_len;
        uint8_t bytes[];
};
struct opbuf *opbuf_new(const void *head, size_t head_len, const void *payload, size_t payload_len);
struct opbuf *opbuf_ref(struct opbuf *b);
void opbuf_unref(struct opbuf *b);
DEFINE_FREEP(opbuf_unref, struct opbuf)

/* --- requests of this node, in order of number */
enum fate {
        FATE_QUEUED,  /* surely in nobody's history: never sent, or it came back in a later round */
        FATE_SENT,    /* under way in this round */
        FATE_UNKNOWN, /* was under way when a round ended */
        FATE_APPLIED  /* in our history at `seq` */
};
struct request {
        struct request *next, *prev;
        uint64_t token, number;
        enum fate fate;
        uint64_t withdrawn_at; /* now, when its caller was interrupted; 0: was not */
        bool abandoned;        /* FATE_SENT, and its caller has gone with an answer: given up when it comes back or the round ends */
        bool unsure;           /* absent when an epoch began, but until that epoch has lasted a history that has it may still win */
        unsigned flags;        /* enum submit_flag */
        bool early;            /* sent in this round, and to be answered before it is stable */
        struct opbuf *op;
        struct blob *source;                   /* of its payload; see op.h */
        struct fence *fence;
        size_t sent;                           /* bytes of it handed to the transport in this round */
        uint32_t instance, round, first, last; /* messages that carried it: for FATE_SENT and FATE_UNKNOWN */
        uint64_t seq;
        struct position pos;
        struct op_result result;
        uint64_t since_ms;
};

struct barrier {
        uint64_t token, seq, since_ms;
        bool patient, late; /* late: it came while others were refused */
        bool unplaced;   /* seq will be the position at which its message comes back (rule 23) */
        uint32_t number; /* of that message; 0: not sent */
};

/* When the other members need our acknowledgement of an operation. */
enum urgency { URGENCY_BATCH, URGENCY_IDLE, URGENCY_NOW };

/* --- operations applied here and not yet stable; the first one kept is number recent_first */
struct recent {
        struct hash128 digest; /* of the state after it */
        struct opbuf *op;      /* for conflict records; NULL when the bound was reached */
        struct position pos;
        uint64_t next_ino; /* of the tree after it */
        struct change_id change; /* the newest one up to it */
        bool changed; /* the kernel's caches are concerned */
        bool locks;   /* a wait of ours has ended */
        enum urgency urgency;
};

/* --- members of the view, sorted by (node, pid) */
enum aside { ASIDE_NO, ASIDE_FOREIGN, ASIDE_VERSION };
struct member {
        struct repl_member id;
        bool in_round, heard, has_state, gapped, synced, restart_told;
        enum aside aside;
        uint64_t incarnation; /* of its messages in this round */
        uint32_t instance;
        uint32_t next_number; /* of the message expected next */
        struct wire_state state;
        const struct election_info *election_info; /* NULL: its STATE had none */
        uint64_t acked, medium;           /* confirmed: the digest was ours */
        uint64_t claimed, claimed_medium; /* what its last ACK said */
        struct hash128 claimed_digest;
        bool claim_open;               /* not yet compared: we have not applied so far */
        struct opbuf *part;            /* an operation arriving in pieces */
        uint32_t part_total, part_cap; /* what it will have; what there is room for */
};

struct quorum_notice {
        struct quorum_verdict verdict; /* without its nodes */
        bool known;
        uint64_t stamp;
};

/* What choose() finds: the same on every member, because the STATEs are. */
enum choice_kind { CHOICE_READY, CHOICE_MINORITY, CHOICE_HOLD };
struct choice {
        enum choice_kind kind;
        const char *why; /* not READY */
        enum repl_obstacle obstacle; /* the same, for programs */
        enum aside aside[REPL_MEMBERS_MAX];
        uint8_t cluster_id[16];
        uint8_t version;
        size_t best;
        uint64_t epoch;
        uint32_t needed, extra; /* votes; extra: of a quorum device */
        bool weak, forgiven;    /* forgiven: who may have forgotten was counted */
        bool complete;          /* every vote is present, by figures that nobody has forced */
        bool beginning;         /* of the cluster: the founder has promised nothing yet, so nobody has anything to forget */
        bool stale;             /* an absent node may have written after all of these */
        bool risks_flushed;     /* HOLD: only the votes of members that may lack flushed writes, or have no tree, would let it go on */
        struct election_peers awaited;   /* which, where that is known */
};
/* Whether member i belongs to a cluster that is still empty while another one here has data. */
bool choose_yields(const struct member *members, size_t n, size_t i);
void choose(const struct member *members, size_t n, bool forgive, struct choice *ret);
uint32_t choice_votes(const struct choice *c, const struct member *members, size_t n, bool (*counts)(const struct member *m));

/* --- memory of one step */
struct scrap {
        struct scrap *next;
        size_t used, cap;
        uint8_t bytes[];
};

struct late_op {
        uint64_t seq, epoch;
        uint64_t applied_seq; /* of a request that was given up: how far this node was then, in `epoch` */
        struct opbuf *op;
};
struct op_queue { /* ascending sequences */
        struct late_op *items;
        size_t at, n, cap; /* items[at .. n) */
        uint64_t bytes;
};

struct catchup;
struct debts;
struct donor;
struct early;
struct heard;
struct share;
struct stall;
struct election;
struct healing;

struct repl {
        struct repl_config config;
        struct state *state; /* the driver's */
        struct election *election;
        struct stall *stall;
        struct debts *debts;
        struct early *early;
        struct echoes *echoes;
        struct direct *direct;
        struct healing *healing; /* NULL: the state is sound */
        struct founding founding;
        struct state_cell phase;
        const char *reason; /* why not primary */
        enum repl_obstacle obstacle;
        char reason_text[256];
        uint64_t now, quiet; /* quiet: ms that passed while the transport took messages and this node ran */
        bool busy, stopping, forgetful;
        uint64_t random;

        /* the view and its round */
        struct repl_ring ring;
        uint64_t members_hash;
        struct member members[REPL_MEMBERS_MAX];
        size_t n_members, self;
        uint32_t instance, round;
        uint32_t own_number, own_seen; /* our messages in this round: sent, delivered to us */
        bool round_unsure;             /* we jumped here and do not know who is in it */
        bool round_told;               /* our ROUND is under way */
        bool state_retold;             /* an overdue STATE was answered with a ROUND once */
        struct quorum_notice notices[REPL_RINGS_KEPT];
        uint64_t notice_stamp;
        unsigned damaged; /* messages in this view that were none */

        /* the epoch of this round */
        struct choice choice;
        bool chosen, epoch_active, forgiven, forgive_told;
        uint64_t hold_since;    /* now, when HOLD began */
        struct wire_state best; /* the best state, as its holder told it */
        uint64_t delivered_seq; /* position of the last operation that was delivered in the active epoch */

        /* persisted, and on the way */
        uint64_t promised, adopted; /* promised counts what is on the way, too */
        uint64_t want_promised, want_adopted;
        bool want_id, persisting, replacing;
        uint64_t replaced_adopted;
        uint64_t persist_promised; /* on the medium */
        uint64_t asked_promised, asked_adopted, persist_seq, persist_began;
        uint64_t join_seq; /* what has to be written before JOINED, and clear of the caches before we count as a member */
        bool probing;      /* the persist is the test write of an expelled member */

        /* history */
        struct recent *recent;
        size_t recent_at, recent_n, recent_cap;
        uint64_t recent_first; /* sequence of recent[0]; base_digest and base_next_ino are those of the position before */
        struct hash128 base_digest;
        uint64_t base_next_ino;
        uint64_t recent_bytes;
        uint64_t written, medium, invalidated, stable;
        uint64_t flush_wanted;

        /* our acknowledgements */
        uint64_t told_seq, told_medium;
        uint32_t ack_numbers[REPL_PIPELINE_ACKS]; /* the last messages that carried one, newest first; 0: none */
        bool ack_due;
        uint64_t ack_wanted, medium_wanted; /* up to there another member may wait for ours; ack_wanted: of what we can acknowledge */
        uint64_t ack_idle_end;              /* now, when one is sent that nobody waits for; 0: none is untold */
        uint64_t barrier_due, barrier_told;

        /* requests */
        struct order_batch batch;
        struct request *first, *last;
        struct request *next_send, *next_apply; /* while active: the first one not wholly sent, and the first one not applied */
        size_t n_requests;
        uint64_t next_number, window_used;
        struct barrier *barriers;
        size_t n_barriers, cap_barriers;
        uint64_t withdrawn_at; /* of the first withdrawn request that waits; 0: none */
        uint64_t lost_at;      /* now, when the primary view ended; requests are refused after the grace */
        struct op_queue given_up; /* by number: answered EIO, their fate is not known before the next epoch is adopted */
        enum refusal refusing, refusal_told;
        bool patient; /* SUBMIT_PATIENT counts: this daemon has had a quorum, and has not given up on it */
        enum { LINK_KEPT, LINK_LOST, LINK_RESTORED } link; /* to corosync, since the last primary view */

        /* catching up */
        struct op_queue late;   /* delivered since the epoch began */
        struct op_queue replay; /* from the donor's log, to be applied now */
        uint64_t next_tag;
        struct catchup *catchup;
        struct donor *donor;
        struct share *share;

        /* what members say of themselves; our own: encoded, and the message that carries the newest (0: none under way) */
        uint8_t *status;
        size_t status_len;
        bool status_due;
        uint32_t status_number;
        struct said {
                struct repl_member id;
                uint64_t incarnation, generation;
                uint8_t *data;
                size_t len;
        } said[REPL_MEMBERS_MAX];
        size_t n_said;

        /* locks */
        uint64_t stable_due;  /* the position at which the epoch began for us; 0: was told */
        struct heard *heard;  /* leases that can expire */
        size_t n_heard, cap_heard;
        uint64_t lease_at; /* now, when the next one has to be looked at; 0: none */
        uint64_t absent_until; /* now, until which the nodes outside the view keep their locks; 0: they do not */

        /* expulsion */
        struct readmit *readmit;

        /* the event under way */
        struct dec work; /* operations of a TRAFFIC message that are still to be applied */
        size_t work_member;
        bool work_traffic, work_replay, work_late;
        bool work_synced; /* the message of work_traffic ends in a barrier */
        bool work_unhurried;
        struct change_set changes;
        struct state old; /* what EFFECT_REPLACE replaced, until the next step */
        bool has_old;

        /* effects */
        struct repl_effect *effects;
        size_t n_effects, cap_effects;
        struct scrap *scrap;
        struct opbuf **held;
        size_t n_held, cap_held;
        void **freed; /* decoded operations' scratch */
        size_t n_freed, cap_freed;
        bool primary_told;
        uint64_t role_epoch_told;
        const char *role_reason_told;
        uint64_t timer_at;
};

static inline enum phase repl_phase(const struct repl *r) {
        return (enum phase)r->phase.state;
}
/* A member in one of these holds the best state and applies what the active epoch delivers. */
static inline bool repl_applies(const struct repl *r) {
        enum phase p = repl_phase(r);
        return p == PHASE_PROMISE || p == PHASE_JOINING || p == PHASE_ADOPTING || p == PHASE_ACTIVE;
}
static inline bool repl_in_s(const struct repl *r) {
        return repl_phase(r) == PHASE_ADOPTING || repl_phase(r) == PHASE_ACTIVE;
}
static inline bool repl_works(const struct repl *r) {
        return r->work_traffic || r->work_replay || r->work_late;
}
static inline struct member *repl_me(struct repl *r) {
        return &r->members[r->self];
}

/* repl.c */
void repl_move(struct repl *r, enum phase to, const char *reason);
void repl_move_for(struct repl *r, enum phase to, enum repl_obstacle obstacle, const char *reason);
void repl_move_text(struct repl *r, enum phase to, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
void repl_set_reason(struct repl *r, const char *fmt, ...) __attribute__((format(printf, 2, 3))); /* within the phase */
static inline bool member_has_history(const struct member *m) { return m->has_state && (m->state.adopted > 0 || m->state.seq > 0); }
bool member_has_flushed(const struct member *m); /* it has a tree, with all that it has ever flushed */
bool repl_is_founded(const struct repl *r);
uint8_t repl_version_min(const struct repl *r);
struct repl_effect *repl_effect(struct repl *r, enum repl_effect_kind kind);
void *repl_scrap(struct repl *r, size_t n);      /* memory until the next step */
void repl_hold(struct repl *r, struct opbuf *b); /* takes the reference; dropped in the next step */
void repl_free_later(struct repl *r, void *p);
void repl_log(struct repl *r, int level, const char *fmt, ...) __attribute__((cold, format(printf, 3, 4)));
void repl_fail(struct repl *r, const char *why); /* leaves the group for ever */
uint64_t repl_ack_timeout(const struct repl *r);

/* view.c */
void view_begin(struct repl *r, const struct repl_event *ev);
void view_quorum(struct repl *r, const struct repl_event *ev);
void view_deliver(struct repl *r, const struct repl_event *ev);
void view_closed(struct repl *r);
void view_round(struct repl *r, uint64_t members, const char *why); /* the next round, with these */
void view_ask_round(struct repl *r, unsigned why);                  /* multicasts ROUND, once a round */
uint64_t view_round_bits(const struct repl *r);
bool view_has_node(const struct repl *r, uint32_t node);
const struct quorum_verdict *view_notice(const struct repl *r);
uint32_t view_expected_without_partner(const struct quorum_verdict *q); /* what a STATE announces then */

/* join.c */
void join_chosen(struct repl *r); /* all STATEs are in */
void join_ready(struct repl *r);  /* we hold the best state: promise */
void join_step(struct repl *r);   /* goes on where a wait may be over */
void join_joined(struct repl *r, size_t from, const void *body, size_t len);
void join_forgive(struct repl *r);
uint64_t join_hold_end(const struct repl *r); /* when this node stops waiting for absent ones by itself; 0: never */
void join_persisted(struct repl *r, const struct repl_event *ev);
void join_persist(struct repl *r); /* starts the next persist if one is wanted and none is under way */
bool join_holds_best(const struct repl *r, const struct wire_state *s); /* after the choice */
bool join_quorum(const struct repl *r, bool (*counts)(const struct member *m));

/* send.c */
void send_message(struct repl *r, enum wire_type type, const void *body, size_t len, const void *body2, size_t len2);
void send_empty(struct repl *r); /* TRAFFIC without content, which every version accepts */
void send_pump(struct repl *r); /* acknowledgements and operations that are due */
uint32_t send_under_way(const struct repl *r);
uint64_t send_hold_end(const struct repl *r); /* until when the unsent operations wait for another one; 0: they do not */

/* order.c */
void order_traffic(struct repl *r, size_t from, const struct wire_header *h, const void *body, size_t len);
void order_part(struct repl *r, size_t from, const struct wire_header *h, const void *body, size_t len);
void order_more(struct repl *r);
void order_apply(struct repl *r, const struct wire_op *op, struct opbuf *kept, uint64_t epoch,
                 bool own); /* the next operation; kept: a borrowed opbuf that holds it, or NULL */
void order_reset_part(struct member *m);
void order_queue(struct op_queue *q, uint64_t seq, uint64_t epoch, struct opbuf *op); /* takes the reference */
void order_queue_drop(struct op_queue *q);

/* closes.c. Sending drops the notice unless this node is primary, and answers a question to a node that has left. */
void closes_send(struct repl *r, const struct close_notice *notice);
void closes_delivered(struct repl *r, size_t from, const void *body, size_t len);

/* nodestatus.c */
void nodestatus_set_own(struct repl *r, const void *data, size_t len);
void nodestatus_view(struct repl *r);   /* the members are others now */
void nodestatus_round(struct repl *r);  /* a round begins: ours is said again */
void nodestatus_forget(struct repl *r); /* of all others */
void nodestatus_pump(struct repl *r);
void nodestatus_delivered(struct repl *r, size_t from, const struct wire_header *h, const void *body, size_t len);

/* stable.c */
void stable_rebase(struct repl *r, bool same); /* the state was loaded or replaced: nothing recent is kept; same: in a new view */
/* locks: it ended a wait of ours. */
void stable_push(struct repl *r, struct opbuf *op, bool changed, bool locks, enum urgency urgency, struct hash128 digest);
bool stable_digest_at(const struct repl *r, uint64_t seq, struct hash128 *ret);
void stable_ack(struct repl *r, size_t from, const struct wire_traffic *t);
void stable_barrier(struct repl *r, uint64_t seq);
void stable_foreign_barrier(struct repl *r, uint64_t seq);
bool stable_ack_untold(const struct repl *r);       /* something to acknowledge was not sent */
uint64_t stable_ack_idle_end(const struct repl *r); /* when it is sent though nobody waits for it; 0: nothing is to be sent */
void stable_check(struct repl *r);                  /* the timer */
void stable_update(struct repl *r);
void stable_written(struct repl *r, uint64_t seq);
void stable_flushed(struct repl *r, uint64_t seq);
void stable_invalidated(struct repl *r, uint64_t seq);
void stable_begin(struct repl *r); /* the epoch was adopted: acknowledge */
void stable_request_barrier(struct repl *r, const struct repl_event *ev);
void stable_own_barrier(struct repl *r); /* our TRAFFIC_BARRIER_HERE has come back */
void stable_move_barriers(struct repl *r); /* another history was taken over */
void stable_refuse_barriers(struct repl *r, enum refusal which, int late_error);

/* request.c */
void request_submit(struct repl *r, const struct repl_event *ev);
void request_withdraw(struct repl *r, uint64_t token);
void request_withdrawn(struct repl *r); /* the timer: answers those that were withdrawn REPL_WITHDRAWN_MS ago */
void request_round_ended(struct repl *r);
void request_returned(struct repl *r, const struct wire_header *h); /* our own message of an earlier round came */
struct request *request_delivered(struct repl *r, const struct wire_op *op);
void request_applied(struct repl *r, struct request *q, const struct op_result *result);
void request_adopted(struct repl *r);
void request_lost(struct repl *r, const struct state *now, uint64_t lost_ino); /* before `now` is taken over */
bool request_is_fenced(const struct repl *r, const struct request *q); /* it must not be sent */
void request_refuse_fenced(struct repl *r, struct request *q);
void request_answer(struct repl *r); /* those that are stable, or early and acknowledged here */
void request_complete(struct repl *r, struct request *q); /* answers it with its result, and frees it */
void request_moved(struct repl *r, enum phase to); /* decides whether requests wait in that phase */
void request_reply(struct repl *r, uint64_t token, int error);
void request_reply_echo(struct repl *r, uint64_t token, bool by_datagrams); /* with success */
void request_free_all(struct repl *r);
uint64_t request_lowest(const struct repl *r);
bool request_waits(const struct repl *r, const struct op_origin *o); /* it is ours, and is sent again if it is lost */
void request_saved(struct repl *r, uint64_t number);                 /* its effect was saved: if it was given up, it needs no record */

/* holders.c */
void holders_active(struct repl *r, bool reconnected); /* the epoch is ours: whose locks have to go? */
void holders_changed(struct repl *r);
void holders_check(struct repl *r);

/* conflict.c */
/* Numbers of our tree from here on were given out by recent operations that `now` may lack, or have put in another order. */
uint64_t conflict_first_ino(struct repl *r, const struct state *now);
bool conflict_one(struct repl *r, const struct state *now, struct opbuf *b, struct position pos);

/* expel.c */
void expel_check(struct repl *r);
void expel_delivered(struct repl *r, size_t from, const void *body, size_t len);
void expel_readmit(struct repl *r, size_t from);

/* catchup.c and donor.c */
void catchup_begin(struct repl *r);
void catchup_stop(struct repl *r, bool keep_staged);
void catchup_give(struct repl *r, size_t from, const void *body, size_t len);
void catchup_check(struct repl *r);
void catchup_step(struct repl *r);     /* a persist has ended: the new state may be taken over */
void catchup_replaced(struct repl *r); /* and is, on the medium */
void catchup_replayed(struct repl *r); /* all of the queue that was at work is applied */
void catchup_saved(struct repl *r, const struct repl_event *ev);
void catchup_progress(const struct repl *r, struct repl_progress *ret); /* untouched where nothing is under way */
bool catchup_owes(const struct repl *r, size_t member);                 /* the donor owes us a piece */
uint64_t catchup_keeps(struct repl *r, size_t op_len);                  /* an operation was delivered: how many bytes of them to keep */
void donor_ask(struct repl *r, size_t from, const void *body, size_t len);
void donor_log_part(struct repl *r, const struct repl_event *ev);
void donor_applied(struct repl *r); /* an operation was, with r->changes */
void donor_pump(struct repl *r);
void donor_stop(struct repl *r);
