/* standing.c: see repl/standing.h. */
#include "repl/standing.h"

#include "wire.h"

static_assert(STANDING_FAREWELL_SIZE == WIRE_HEADER + sizeof(uint64_t), "an EXPEL");

static void begin_round(struct standing *s, uint32_t round) {
        s->round = round;
        s->expelled = s->joined = s->behind = false;
}

static void observe_view(struct standing *s, uint32_t node, const struct repl_event *ev) {
        s->online = true;
        s->closed = false;
        s->node = node;
        s->ring = ev->view.ring;
        s->members_hash = wire_members_hash(ev->view.members, ev->view.n);
        s->self_bit = 0;
        for (size_t i = 0; i < ev->view.n; i++)
                if (ev->view.members[i].node == node)
                        s->self_bit = UINT64_C(1) << i;
        begin_round(s, 0);
}

/* Saves the checksum of nearly every message. */
static bool may_matter(const struct standing *s, const struct repl_event *ev) {
        const uint8_t *bytes = ev->deliver.data;
        const uint8_t type = ev->deliver.len >= WIRE_HEADER ? bytes[WIRE_TYPE_AT] : 0;

        if (type == WIRE_TRAFFIC || type == WIRE_PART)
                return !s->joined && !s->behind;
        return type == WIRE_STATE || (type == WIRE_JOINED && ev->deliver.sender.node == s->node);
}

static void observe_message(struct standing *s, const struct repl_event *ev) {
        struct wire_header h;
        struct wire_state state;
        const uint8_t *body = NULL;
        size_t len = 0;

        s->behind_bytes += s->behind ? ev->deliver.len : 0;
        if (!may_matter(s, ev) ||
            wire_decode(ev->deliver.data, ev->deliver.len, &h, &body, &len) < 0 ||
            h.ring.node != s->ring.node || h.ring.seq != s->ring.seq ||
            h.members != s->members_hash || h.round < s->round)
                return;
        if (h.round > s->round)
                begin_round(s, h.round);
        if (h.type != WIRE_STATE) {
                s->joined = h.type == WIRE_JOINED;
                s->behind = !s->joined;
        } else if (wire_state_decode(body, len, &state) == 0) {
                s->expelled = !(state.members & s->self_bit);
        }
}

void standing_observe(struct standing *s, uint32_t node, const struct repl_event *ev) {
        if (ev->kind == REPL_DELIVER)
                observe_message(s, ev);
        else if (ev->kind == REPL_VIEW)
                observe_view(s, node, ev);
        else if (ev->kind == REPL_QUORUM)
                s->inquorate = !ev->quorum.quorate;
        else if (ev->kind == REPL_CLOSED)
                *s = (struct standing){.closed = s->online || s->closed,
                                       .behind_bytes = s->behind_bytes};
}

enum standing_verdict standing_verdict(const struct standing *s) {
        if (s->closed || s->inquorate || s->expelled)
                return STANDING_OUT;
        return s->behind ? STANDING_BEHIND : STANDING_AWAITED;
}

/* An EXPEL of its own sender, from before its first view. */
void standing_farewell(const struct standing *s, uint64_t incarnation,
                       uint8_t ret[STANDING_FAREWELL_SIZE]) {
        const struct wire_header h = {.version = FEATURE_LEVEL_OLDEST,
                                      .lowest = FEATURE_LEVEL_OLDEST,
                                      .highest = WIRE_VERSION_MAX,
                                      .type = WIRE_EXPEL,
                                      .ring = s->ring,
                                      .members = s->members_hash,
                                      .incarnation = incarnation,
                                      .number = 1};

        PRE(s->online);
        le_put(ret + WIRE_HEADER, s->self_bit, sizeof(uint64_t));
        wire_header_encode(&h, ret + WIRE_HEADER, sizeof(uint64_t), NULL, 0, ret);
}
