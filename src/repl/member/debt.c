/* debt.c: see debt.h. */
#include "debt.h"

#define CHECK_MS     200u
#define PAUSE_MS     300u    /* a longer gap between two events means that this node did not run */
#define SILENCE_MS   200u    /* without a delivery while we have sent: the ring stands still */
#define SLOW_WAITS   3u      /* a slow member was late this often, ... */
#define SLOW_SUM_MS  5000u   /* for this long in all, ... */
#define SLOW_GAP_MS  120000u /* with no longer break, ... */
#define SLOW_LAST_MS 60000u  /* and this recently */
#define FLAP_GAP_MS  300000u /* above the longest back-off of an expelled member */

struct debt {
        bool open;
        bool ours;        /* this node waits for it, and not only another one */
        uint64_t age_ms;  /* while ours; includes a part of our pauses, so that every wait ends */
        uint64_t seen_ms; /* includes none of them, so that a starved node blames nobody */
        uint64_t age_at_piece_ms, seen_at_piece_ms;
};

/* By node id, since it outlasts rounds and views. */
struct record {
        uint32_t node;
        unsigned waits, expulsions, dropouts;
        uint64_t sum_ms[DEBT_KINDS];
        uint64_t late_at_ms, out_at_ms;
        enum debt_kind expelled_for;
        bool stays_out; /* it has not joined since it was expelled; each new view expels it anew */
        bool stepped_out; /* it has left the group because its disk hangs, and is not back yet */
};

struct debts {
        struct debt of[REPL_MEMBERS_MAX][DEBT_KINDS];
        struct record records[REPL_MEMBERS_MAX];
        uint64_t silent_ms;
};

struct debts *debts_new(void) {
        return NEW(struct debts);
}

/* --- records */

static uint64_t last_used_ms(const struct record *c) {
        return MAX_OF(c->late_at_ms, c->out_at_ms);
}

static void expire(struct record *c, uint64_t now_ms) {
        if (now_ms - c->late_at_ms > SLOW_GAP_MS)
                c->sum_ms[DEBT_ANSWER] = c->sum_ms[DEBT_FLUSH] = c->waits = 0;
        if (now_ms - c->out_at_ms > FLAP_GAP_MS)
                c->expulsions = c->dropouts = 0;
}

static struct record *record_of(struct repl *r, size_t member) {
        struct record *records = r->debts->records, *c = records;
        uint32_t node = r->members[member].id.node;

        for (size_t i = 0; i < REPL_MEMBERS_MAX && c->node != node; i++)
                if (records[i].node == node || last_used_ms(&records[i]) < last_used_ms(c))
                        c = &records[i];
        if (c->node != node)
                *c = (struct record){.node = node};
        expire(c, r->now);
        return c;
}

void debt_expelled(struct repl *r, size_t member) {
        const struct debt *d = r->debts->of[member];
        struct record *c = record_of(r, member);

        if (c->stays_out)
                return;
        c->stays_out = true;
        c->expulsions++;
        c->out_at_ms = r->now;
        c->expelled_for = d[DEBT_FLUSH].seen_ms > d[DEBT_ANSWER].seen_ms ? DEBT_FLUSH : DEBT_ANSWER;
}

void debt_stepped_out(struct repl *r, size_t member) {
        debt_expelled(r, member); /* a newcomer leaves without that */
        struct record *c = record_of(r, member);
        c->stepped_out = true;
        c->expelled_for = DEBT_FLUSH;
}

/* A node that has left the ring is missing, whatever its disk does. */
void debts_ring(struct repl *r, const struct repl_event *quorum) {
        for (struct record *c = r->debts->records; c < r->debts->records + REPL_MEMBERS_MAX; c++) {
                bool in_ring = false;
                for (size_t i = 0; c->stepped_out && i < quorum->quorum.n_nodes; i++)
                        in_ring = in_ring || quorum->quorum.nodes[i] == c->node;
                c->stepped_out = in_ring;
        }
}

static void note_returns(struct repl *r, const struct repl_event *view) {
        for (struct record *c = r->debts->records; c < r->debts->records + REPL_MEMBERS_MAX; c++) {
                bool is_in = false;
                for (size_t i = 0; c->stepped_out && i < view->view.n; i++)
                        is_in = is_in || view->view.members[i].node == c->node;
                if (repl_phase(r) == PHASE_OFFLINE || (is_in && !view_has_node(r, c->node)))
                        c->stepped_out = false;
        }
}

void debt_joined(struct repl *r, size_t member) {
        for (struct record *c = r->debts->records; c < r->debts->records + REPL_MEMBERS_MAX; c++)
                c->stays_out = c->stays_out && c->node != r->members[member].id.node;
        debt_progress(r, member, DEBT_ANSWER);
}

/* A daemon that is stopped leaves within its ring. And a minority cannot tell who was cut off. */
void debts_view_ends(struct repl *r, const struct repl_event *view) {
        note_returns(r, view);
        if (repl_phase(r) == PHASE_OFFLINE || view->view.ring.seq == r->ring.seq ||
            2 * view->view.n <= r->n_members)
                return;
        for (size_t i = 0; i < r->n_members; i++) {
                bool stays = false;
                for (size_t j = 0; j < view->view.n; j++)
                        stays = stays || view->view.members[j].node == r->members[i].id.node;
                if (stays)
                        continue;
                struct record *c = record_of(r, i);
                c->dropouts++;
                c->out_at_ms = r->now;
        }
}

static bool is_out(const struct repl *r, const struct record *c) {
        for (size_t i = 0; i < r->n_members; i++)
                if (r->members[i].id.node == c->node)
                        return !r->members[i].in_round;
        return c->stepped_out;
}

size_t debts_report(const struct repl *r, struct repl_slow ret[REPL_MEMBERS_MAX]) {
        size_t n = 0;

        for (size_t i = 0; i < REPL_MEMBERS_MAX && repl_phase(r) != PHASE_OFFLINE; i++) {
                struct record c = r->debts->records[i];
                expire(&c, r->now);
                uint64_t sum_ms = c.sum_ms[DEBT_ANSWER] + c.sum_ms[DEBT_FLUSH];
                struct repl_slow s = {.node = c.node,
                                      .disk = c.expelled_for == DEBT_FLUSH,
                                      .stepped_out = c.stepped_out && !view_has_node(r, c.node)};
                if (c.expulsions >= 2) {
                        s.symptom = SLOW_FLAPPING;
                } else if (is_out(r, &c)) {
                        s.symptom = SLOW_EXPELLED;
                } else if (c.waits >= SLOW_WAITS && sum_ms >= SLOW_SUM_MS &&
                           r->now - c.late_at_ms <= SLOW_LAST_MS) {
                        s.symptom = SLOW_LATE;
                        s.disk = c.sum_ms[DEBT_FLUSH] > c.sum_ms[DEBT_ANSWER];
                        s.delay_ms = sum_ms / c.waits;
                } else if (c.dropouts >= 3) {
                        s = (struct repl_slow){.node = c.node, .symptom = SLOW_DROPOUTS};
                } else {
                        continue;
                }
                ret[n++] = s;
        }
        return n;
}

/* --- who owes what */

static bool owes_answer(const struct repl *r, size_t i) {
        const struct member *m = &r->members[i];

        switch (repl_phase(r)) {
        case PHASE_COLLECT:
                return !m->has_state;
        case PHASE_CATCHUP:
        case PHASE_PROMISE:
        case PHASE_JOINING: /* JOINED; asking for pieces counts as progress */
                return (!m->synced && !r->epoch_active) || catchup_owes(r, i);
        case PHASE_ADOPTING:
        case PHASE_ACTIVE: /* a late newcomer delays nobody */
                return m->synced && m->acked < r->members[r->self].acked;
        default:
                return false;
        }
}

/* Until it has acknowledged `seq`, it owes that instead. Until our own disk has flushed, the member
 * delays nobody: if shared storage stalls, nobody is expelled. */
static bool owes_flush(const struct repl *r, const struct member *m, uint64_t seq) {
        return repl_phase(r) == PHASE_ACTIVE && m->synced && m->medium < seq &&
               seq <= MIN_OF(m->acked, r->medium);
}

static void set_open(struct debt *d, bool open, bool ours) {
        if (!open)
                *d = (struct debt){0};
        d->open = open;
        d->ours = ours;
}

uint64_t debts_update(struct repl *r) {
        bool any = false;

        for (size_t i = 0; i < r->n_members; i++) {
                const struct member *m = &r->members[i];
                bool counts = i != r->self && m->in_round && m->aside == ASIDE_NO;
                bool answer = counts && owes_answer(r, i), ours = false;
                for (size_t k = 0; counts && !ours && k < r->n_barriers; k++)
                        ours = owes_flush(r, m, r->barriers[k].seq);
                bool flush = ours || (counts && owes_flush(r, m, r->medium_wanted)) ||
                             r->debts->of[i][DEBT_FLUSH].open; /* until it is paid */
                set_open(&r->debts->of[i][DEBT_ANSWER], answer, answer);
                set_open(&r->debts->of[i][DEBT_FLUSH], flush && m->medium < r->medium, ours);
                any = any || answer || r->debts->of[i][DEBT_FLUSH].open;
        }
        return any ? r->now + CHECK_MS : 0;
}

void debts_round_ended(struct repl *r) {
        memset(r->debts->of, 0, sizeof(r->debts->of));
}

/* --- clocks */

uint64_t debts_advance(struct repl *r, uint64_t elapsed_ms) {
        struct debts *all = r->debts;

        all->silent_ms = r->busy || send_under_way(r) > 0 ? all->silent_ms + elapsed_ms : 0;
        uint64_t still_ms = MIN_OF(elapsed_ms, all->silent_ms - MIN_OF(all->silent_ms, SILENCE_MS));
        /* Our STATE may have been lost at a merge, which only the deadline reveals. */
        uint64_t ms = repl_phase(r) == PHASE_COLLECT ? elapsed_ms : elapsed_ms - still_ms;
        uint64_t most_ms = MAX_OF(repl_ack_timeout(r) / 4, (uint64_t)1);
        for (size_t i = 0; i < r->n_members && !r->busy; i++)
                for (struct debt *d = all->of[i]; d < all->of[i] + DEBT_KINDS; d++) {
                        d->age_ms += d->ours ? MIN_OF(ms, most_ms) : 0;
                        d->seen_ms += d->open && elapsed_ms <= PAUSE_MS ? ms : 0;
                }
        return still_ms;
}

void debts_delivered(struct repl *r) {
        r->debts->silent_ms = 0;
}

void debt_progress(struct repl *r, size_t member, enum debt_kind kind) {
        struct debt *d = &r->debts->of[member][kind];

        if (d->seen_ms >= REPL_LATE_MS && repl_phase(r) == PHASE_ACTIVE) {
                struct record *c = record_of(r, member);
                c->waits++;
                c->sum_ms[kind] += d->seen_ms;
                c->late_at_ms = r->now;
        }
        *d = (struct debt){0};
}

/* Only the time between two pieces is excused. A node whose disk hangs can still send. */
void debt_piece(struct repl *r, size_t member, bool first) {
        for (struct debt *d = r->debts->of[member]; d < r->debts->of[member] + DEBT_KINDS; d++) {
                d->age_ms = d->age_at_piece_ms = first ? d->age_ms : d->age_at_piece_ms;
                d->seen_ms = d->seen_at_piece_ms = first ? d->seen_ms : d->seen_at_piece_ms;
        }
}

uint64_t debt_age_ms(const struct repl *r, size_t member, enum debt_kind kind) {
        const struct debt *d = &r->debts->of[member][kind];

        return d->ours ? d->age_ms : 0;
}
