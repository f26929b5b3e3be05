/* nodestatus.c: what each member says of itself (core/nodestatus.h): no operation, no position, nothing that is kept anywhere but in
 * memory. A member multicasts its whole set when it changes, and once per round, so that whoever is new or has missed something has it; at
 * most one is under way. What a member said stays while it is in the view. */
#include "machine.h"

#include "core/nodestatus.h"

static const struct said *find(const struct repl *r, struct repl_member id) {
        for (size_t i = 0; i < r->n_said; i++)
                if (r->said[i].id.node == id.node && r->said[i].id.pid == id.pid)
                        return &r->said[i];
        return NULL;
}

static void drop(struct repl *r, size_t i) {
        free(r->said[i].data);
        r->said[i] = r->said[--r->n_said];
}

void nodestatus_view(struct repl *r) {
        for (size_t i = r->n_said; i-- > 0;) {
                bool stays = false;
                for (size_t j = 0; j < r->n_members; j++)
                        stays = stays || (r->members[j].id.node == r->said[i].id.node && r->members[j].id.pid == r->said[i].id.pid);
                if (!stays)
                        drop(r, i);
        }
}

void nodestatus_forget(struct repl *r) {
        while (r->n_said > 0)
                drop(r, r->n_said - 1);
}

void nodestatus_round(struct repl *r) {
        r->status_number = 0;
        r->status_due = r->status_len > 0;
}

void nodestatus_pump(struct repl *r) {
        enum phase p = repl_phase(r);
        bool speaks = p == PHASE_ACTIVE || p == PHASE_MINORITY || p == PHASE_HOLD || p == PHASE_CATCHUP || p == PHASE_PROMISE ||
                      p == PHASE_JOINING || p == PHASE_ADOPTING;
        if (!r->status_due || r->busy || !speaks || (r->status_number && r->own_seen < r->status_number))
                return;
        r->status_due = false;
        r->status_number = r->own_number + 1;
        send_message(r, WIRE_STATUS, r->status, r->status_len, NULL, 0);
}

void nodestatus_set_own(struct repl *r, const void *data, size_t len) {
        PRE(len <= NODESTATUS_MAX);
        free(r->status);
        r->status = memcpy(xmalloc(len + 1), data, len);
        r->status_len = len;
        r->status_due = true;
}

void nodestatus_delivered(struct repl *r, size_t from, const struct wire_header *h, const void *body, size_t len) {
        const struct member *m = &r->members[from];
        uint64_t generation = 0;
        (void)repl_effect(r, EFFECT_NODE_STATUS);
        if (from == r->self || m->aside != ASIDE_NO)
                return;
        if (nodestatus_check(body, len, &generation) < 0) {
                repl_log(r, 4, "node %u sent an invalid node status", m->id.node);
                return;
        }
        struct said *s = (struct said *)(uintptr_t)find(r, m->id);
        if (s && s->incarnation == h->incarnation && s->generation >= generation)
                return;
        if (!s) {
                PRE(r->n_said < REPL_MEMBERS_MAX); /* one per member */
                s = &r->said[r->n_said++];
                *s = (struct said){.id = m->id};
        }
        s->incarnation = h->incarnation;
        s->generation = generation;
        free(s->data);
        s->data = memcpy(xmalloc(len + 1), body, len);
        s->len = len;
}

bool repl_node_status(const struct repl *r, uint32_t node, const uint8_t **ret, size_t *ret_len) {
        for (size_t i = 0; i < r->n_members; i++) {
                const struct member *m = &r->members[i];
                if (m->id.node != node || i == r->self || !m->in_round || m->aside != ASIDE_NO)
                        continue;
                const struct said *s = find(r, m->id);
                bool known = s && (!m->heard || s->incarnation == m->incarnation);
                *ret = known ? s->data : NULL;
                *ret_len = known ? s->len : 0;
                return true;
        }
        return false;
}
