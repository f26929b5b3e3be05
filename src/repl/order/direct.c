/* direct.c: see direct.h. */
#include "direct.h"

#include "early.h"

#define STAMPS_PER_MS  1024u
#define ASK_MS         100u  /* between receipts, while there are writes */
#define TRUST_MS       300u  /* for which a receipt counts, from the stamp that it returns */
#define LOSSY_MS       1000u /* for which a missing datagram is reported */
#define PROBE_MS       5000u
#define RETRY_MS       500u
#define BLOCKED_ASKS   3u
#define IDLE_MS_MEMBER 6u /* all get every ACK, so larger clusters send them less often */

struct direct_peer {
        /* what we send */
        uint64_t awaited, sent_acked, sent_medium;
        uint32_t sent;
        uint64_t asked_ms;
        unsigned unanswered;
        /* what it sends */
        struct datagram newest;
        bool uncounted;
        uint64_t counted_receipt, lossy_until_ms;
};

struct direct {
        struct direct_peer peers[REPL_MEMBERS_MAX];
        uint64_t stamp, awaited_by_any;
        uint32_t after;
};

/* --- bytes */

void datagram_encode(const struct datagram *g, uint8_t ret[REPL_DATAGRAM_SIZE]) {
        CLEANUP(enc_done) struct enc e;

        enc_init(&e, REPL_DATAGRAM_SIZE);
        enc_u64(&e, g->epoch);
        enc_u64(&e, g->round);
        enc_u32(&e, g->number);
        enc_u32(&e, g->after);
        enc_u64(&e, g->stamp);
        enc_u64(&e, g->heard);
        enc_u64(&e, g->acked);
        enc_u64(&e, g->medium);
        enc_hash128(&e, g->digest);
        enc_u32(&e, g->flags);
        POST(!e.err && e.len == REPL_DATAGRAM_SIZE);
        memcpy(ret, e.data, e.len);
}

errint_t datagram_decode(const void *p, size_t n, struct datagram *ret) {
        struct dec d;

        dec_init(&d, p, n);
        ret->epoch = dec_u64(&d);
        ret->round = dec_u64(&d);
        ret->number = dec_u32(&d);
        ret->after = dec_u32(&d);
        ret->stamp = dec_u64(&d);
        ret->heard = dec_u64(&d);
        ret->acked = dec_u64(&d);
        ret->medium = dec_u64(&d);
        ret->digest = dec_hash128(&d);
        ret->flags = dec_u32(&d);
        return ret->medium > ret->acked ? -EBADMSG : dec_finish(&d);
}

static uint64_t round_hash(const struct repl *r, size_t from, size_t to) {
        const struct member *a = &r->members[from], *b = &r->members[to];
        uint64_t words[] = {r->ring.node,   r->ring.seq, r->members_hash, r->round,
                            a->incarnation, a->instance, b->incarnation,  b->instance};

        for (size_t i = 0; i < ARRAY_LEN(words); i++)
                words[i] = htole64(words[i]);
        return hash128_of(words, sizeof(words)).lo;
}

/* --- paths */

struct direct *direct_new(void) {
        return NEW(struct direct);
}

void direct_round_ended(struct repl *r) {
        *r->direct = (struct direct){0};
}

static bool is_on(const struct repl *r) {
        return r->config.direct_port != 0 && repl_phase(r) == PHASE_ACTIVE;
}

static bool is_other(const struct repl *r, size_t i) {
        return i != r->self && r->members[i].in_round && r->members[i].aside == ASIDE_NO;
}

static uint16_t port_of(const struct repl *r, size_t i) {
        const struct member *m = &r->members[i];

        return is_on(r) && is_other(r, i) && m->synced && m->election_info
                       ? m->election_info->direct_port
                       : 0;
}

enum repl_path direct_path(const struct repl *r, size_t member) {
        const struct direct_peer *p = &r->direct->peers[member];

        if (port_of(r, member) == 0)
                return PATH_RING;
        return p->unanswered > BLOCKED_ASKS ? PATH_BLOCKED
               : p->newest.heard != 0       ? PATH_DIRECT
                                            : PATH_RING;
}

static bool is_trusted(const struct repl *r, size_t i) {
        const struct datagram *g = &r->direct->peers[i].newest;

        return direct_path(r, i) == PATH_DIRECT && !(g->flags & DATAGRAM_LOSSY) &&
               r->now < g->heard / STAMPS_PER_MS + TRUST_MS;
}

uint64_t direct_idle_ms(const struct repl *r) {
        for (size_t i = 0; i < r->n_members; i++)
                if (is_other(r, i) && direct_path(r, i) != PATH_DIRECT)
                        return REPL_ACK_IDLE_MS;
        return MAX_OF(MIN_OF(IDLE_MS_MEMBER * r->n_members, early_batch_ms(r)),
                      (uint64_t)REPL_ACK_IDLE_MS);
}

/* --- sending */

static void send_datagram(struct repl *r, size_t to, bool ask) {
        struct direct *d = r->direct;
        struct direct_peer *p = &d->peers[to];

        if (ask && (r->now >= p->asked_ms + ASK_MS || p->asked_ms == 0)) {
                p->asked_ms = r->now;
                p->unanswered++;
        }
        d->stamp = MAX_OF(d->stamp + 1, r->now * STAMPS_PER_MS);
        p->sent_acked = repl_me(r)->acked;
        p->sent_medium = repl_me(r)->medium;
        struct datagram g = {.epoch = r->choice.epoch,
                             .round = round_hash(r, r->self, to),
                             .number = ++p->sent,
                             .after = d->after,
                             .stamp = d->stamp,
                             .heard = p->newest.stamp,
                             .acked = p->sent_acked,
                             .medium = p->sent_medium,
                             .flags = (ask ? DATAGRAM_ASK : 0u) |
                                      (r->now < p->lossy_until_ms ? DATAGRAM_LOSSY : 0u)};
        (void)stable_digest_at(r, g.acked, &g.digest); /* nothing is stable beyond it */
        uint8_t *data = repl_scrap(r, REPL_DATAGRAM_SIZE);
        datagram_encode(&g, data);
        struct repl_effect *e = repl_effect(r, EFFECT_DATAGRAM);
        e->datagram.node = r->members[to].id.node;
        e->datagram.port = port_of(r, to);
        e->datagram.data = data;
}

void direct_awaited_by(struct repl *r, size_t member, uint64_t seq) {
        r->direct->peers[member].awaited = MAX_OF(r->direct->peers[member].awaited, seq);
}

void direct_awaited_by_any(struct repl *r) {
        r->direct->awaited_by_any = r->state->pos.seq;
}

void direct_follow(struct repl *r, uint32_t number) {
        r->direct->after = number;
}

bool direct_acknowledge(struct repl *r) {
        bool suffices = r->direct->awaited_by_any <= r->told_seq;

        if (!is_on(r) || r->next_send) /* an ACK on the ring takes waiting operations along */
                return false;
        for (size_t i = 0; i < r->n_members; i++) {
                const struct direct_peer *p = &r->direct->peers[i];
                const uint64_t acked = MIN_OF(r->ack_wanted, p->awaited);
                const uint64_t medium =
                        MIN_OF(MIN_OF(r->medium_wanted, repl_me(r)->medium), p->awaited);
                if (i == r->self || (acked <= r->told_seq && medium <= r->told_medium))
                        continue;
                if ((acked > p->sent_acked || medium > p->sent_medium) &&
                    direct_path(r, i) == PATH_DIRECT)
                        send_datagram(r, i, r->now >= p->asked_ms + ASK_MS);
                suffices = suffices && is_trusted(r, i);
        }
        return suffices;
}

uint64_t direct_ask_all(struct repl *r) {
        const uint64_t stamp = r->direct->stamp + 1;
        bool trusted = is_on(r);

        for (size_t i = 0; i < r->n_members; i++)
                if (is_other(r, i) && direct_path(r, i) != PATH_DIRECT)
                        return 0;
        for (size_t i = 0; i < r->n_members; i++)
                if (is_other(r, i)) {
                        send_datagram(r, i, true);
                        trusted = trusted && is_trusted(r, i) &&
                                  r->now >= r->direct->peers[i].lossy_until_ms;
                }
        return trusted ? stamp : 0;
}

static bool has_answered_all(const struct repl *r, size_t i) {
        const struct direct_peer *p = &r->direct->peers[i];

        return direct_path(r, i) == PATH_DIRECT && p->unanswered == 0 &&
               !(p->newest.flags & DATAGRAM_LOSSY) && r->now >= p->lossy_until_ms;
}

static bool any_member(const struct member *m) {
        (void)m;
        return true;
}

/* A quorum device or a witness may have gone over to other nodes, and no member would know. */
static bool needs_other_votes(const struct repl *r) {
        const struct choice *c = &r->choice;

        return choice_votes(c, r->members, r->n_members, any_member) - c->extra < c->needed;
}

uint64_t direct_ask_all_after_pause(struct repl *r) {
        const uint64_t stamp = r->direct->stamp + 1;
        bool alone = true;

        if (needs_other_votes(r))
                return 0;
        for (size_t i = 0; i < r->n_members; i++) {
                if (is_other(r, i) && !has_answered_all(r, i))
                        return 0;
                alone = alone && !is_other(r, i);
        }
        for (size_t i = 0; i < r->n_members; i++)
                if (is_other(r, i))
                        send_datagram(r, i, true);
        return alone ? 0 : stamp;
}

static uint64_t probe_due_ms(const struct direct_peer *p) {
        const bool in_doubt = p->unanswered > 0 && p->unanswered <= BLOCKED_ASKS;

        return p->asked_ms == 0 ? 0 : p->asked_ms + (in_doubt ? RETRY_MS : PROBE_MS);
}

uint64_t direct_probe(struct repl *r) {
        uint64_t next_ms = 0;

        for (size_t i = 0; is_on(r) && i < r->n_members; i++) {
                const struct direct_peer *p = &r->direct->peers[i];
                if (port_of(r, i) == 0)
                        continue;
                if (r->now >= probe_due_ms(p))
                        send_datagram(r, i, true);
                if (next_ms == 0 || probe_due_ms(p) < next_ms)
                        next_ms = probe_due_ms(p);
        }
        return next_ms;
}

/* --- receiving */

void direct_receive(struct repl *r, const struct repl_event *ev) {
        struct datagram g;
        size_t from = 0;

        while (from < r->n_members &&
               (r->members[from].id.node != ev->deliver.sender.node || port_of(r, from) == 0))
                from++;
        if (from == r->n_members || datagram_decode(ev->deliver.data, ev->deliver.len, &g) < 0)
                return;
        struct direct_peer *p = &r->direct->peers[from];
        const bool here = g.epoch == r->choice.epoch && g.round == round_hash(r, from, r->self);
        if ((!here && !repl_variant(VARIANT_DIRECT_ANY_ROUND)) || g.stamp <= p->newest.stamp)
                return;
        if (p->newest.stamp != 0 && g.number != p->newest.number + 1)
                p->lossy_until_ms = r->now + LOSSY_MS;
        if (g.heard > p->newest.heard)
                p->unanswered = 0;
        p->newest = g;
        p->uncounted = true;
        if (g.flags & DATAGRAM_ASK)
                send_datagram(r, from, g.heard == 0);
}

/* A datagram can overtake the ring. It waits until this node has what an ACK would have followed:
 * the operation, and its sender's earlier messages. If the digests differ, the ACK shows that. */
void direct_settle(struct repl *r) {
        for (size_t i = 0; is_on(r) && i < r->n_members; i++) {
                struct direct_peer *p = &r->direct->peers[i];
                struct member *m = &r->members[i];
                const struct datagram *g = &p->newest;
                struct hash128 mine;
                if (!p->uncounted || m->gapped || g->acked > r->state->pos.seq ||
                    (int32_t)(g->after - m->next_number) >= 0)
                        continue;
                p->uncounted = false;
                if (g->acked > m->acked && !repl_variant(VARIANT_DIRECT_NO_DIGEST) &&
                    !(stable_digest_at(r, g->acked, &mine) && hash128_equal(mine, g->digest)))
                        continue;
                m->acked = MAX_OF(m->acked, g->acked);
                m->medium = MAX_OF(m->medium, g->medium);
                p->counted_receipt = g->heard;
        }
}

bool direct_all_answered(const struct repl *r, uint64_t stamp) {
        for (size_t i = 0; i < r->n_members; i++) {
                const struct direct_peer *p = &r->direct->peers[i];
                const bool hasty = repl_variant(VARIANT_DIRECT_HASTY_ECHO);
                if (repl_variant(VARIANT_DIRECT_OLD_ANSWERS) && p->counted_receipt > 0)
                        continue;
                if (is_other(r, i) && (hasty ? p->newest.heard : p->counted_receipt) < stamp)
                        return false;
        }
        return true;
}
