/* lease_desk.c: leases are asked for by operations alone; what a program that keeps one does: waits, loses patience, keeps it, gives it up
 * until that is done, and makes sure of what it does not know. */
#include "client_private.h"

#include <stdio.h>
#include <string.h>

struct asked { /* one operation under way */
        struct client *client;
        uint64_t life, number;
        void (*next)(struct client *c, const struct asked *a, const struct op_result *result);
};

static void answered(void *ctx, const struct op_result *result) {
        struct asked *a = ctx;
        struct client *c = a->client;

        if (c->asked == a)
                c->asked = NULL;
        if (!c->x->dying && c->life == a->life && c->x->life == a->life)
                a->next(c, a, result);
        free(a);
}

static void submit(struct client *c, struct op *op, void (*next)(struct client *, const struct asked *, const struct op_result *)) {
        struct asked *a = NEW(struct asked);

        *a = (struct asked){.client = c, .life = c->life, .next = next};
        op->caller.pid = 1000 + (int32_t)c->id;
        c->asked = a;
        driver_submit(c->x, op, answered, a, &a->number);
}

static size_t lease_name(const struct client *c, char name[16]) {
        return (size_t)snprintf(name, 16, "lease%u", c->want.name);
}

static void take(struct client *c, bool wait, void (*next)(struct client *, const struct asked *, const struct op_result *)) {
        char name[16];
        struct op op = {.kind = OP_LEASE_TAKE, .lease_take = {.owner = c->id + 1, .ttl_ms = c->want.ttl_ms, .flags = wait ? LOCK_WAIT : 0}};

        op.lease_take.name = (struct op_name){name, lease_name(c, name)};
        submit(c, &op, next);
}

static bool did_not_happen(const struct op_result *result) { /* or nobody knows whether it did */
        return result->error == -EROFS || result->error == -EIO || result->error == -ENOSPC;
}

/* --- giving up: whatever is ours goes, also what we do not know the token of */

static void again(struct sim *s, void *object, uint64_t life) {
        struct client *c = object;

        (void)s;
        if (c->x->life == life && c->x->up)
                lease_give_up(c, c->gave_up);
}

static void given_up(struct client *c, const struct asked *a, const struct op_result *result) {
        (void)a;
        if (did_not_happen(result))
                sim_after(c->x->sim, 100 * SIM_MS, again, c, c->life);
        else
                c->gave_up(c, 0);
}

static void drop(struct client *c, const struct asked *a, const struct op_result *result) {
        char name[16];
        struct op op = {.kind = OP_LEASE_DROP, .lease_drop = {.token = result->ino}};

        if (result->error < 0) { /* -EAGAIN: it is another's */
                given_up(c, a, result);
                return;
        }
        op.lease_drop.name = (struct op_name){name, lease_name(c, name)};
        submit(c, &op, given_up);
}

void lease_give_up(struct client *c, void (*next)(struct client *c, int error)) {
        c->gave_up = next;
        take(c, false, drop);
}

/* --- keeping */

static void kept(struct client *c, const struct asked *a, const struct op_result *result) {
        (void)a;
        if (c->hold && result->error == 0)
                holds_kept(c->hold, c->kept_at);
        else if (c->hold && result->error == -ESTALE)
                holds_given_up(c->hold); /* it is lost */
        c->keeping = false;
}

void lease_keep(struct client *c) {
        char name[16];
        struct op op = {.kind = OP_LEASE_KEEP, .lease_keep = {.token = c->hold->token}};

        if (c->keeping || c->asked)
                return;
        c->keeping = true;
        c->kept_at = node_now_ms(c->x);
        op.lease_keep.name = (struct op_name){name, lease_name(c, name)};
        sim_probe(c->x->sim, PROBE_LEASE_KEPT);
        submit(c, &op, kept);
}

/* --- waits */

struct lease_wanted {
        const char *name;
        struct lock_owner owner;
        uint64_t token; /* out; 0: not his */
};
static bool is_lease(void *ctx, const struct lock_info *info) {
        struct lease_wanted *w = ctx;

        if (strcmp(info->name, w->name) != 0)
                return true;
        if (info->owner.node == w->owner.node && info->owner.incarnation == w->owner.incarnation && info->owner.owner == w->owner.owner)
                w->token = info->seq;
        return false;
}
static uint64_t lease_token(const struct client *c) {
        char name[16];
        struct lease_wanted w = {.name = name, .owner = {c->x->i + 1, c->x->repl_config.incarnation, c->id + 1}};

        (void)lease_name(c, name);
        locks_each_lease(c->x->state->locks, is_lease, &w);
        return w.token;
}

/* An answer can come late: from a history in which the lease has gone to another since. */
static void done(struct client *c, int error) {
        c->number = 0;
        c->event = 0;
        locker_answered(c, error == 0 && (!c->want.token || lease_token(c) != c->want.token) ? -EIO : error);
}

static void unknown_done(struct client *c, int error) {
        (void)error;
        done(c, -EIO);
}
static void unknown(struct sim *s, void *object, uint64_t life);
static void unknown_withdrawn(struct client *c, const struct asked *a, const struct op_result *result) {
        (void)a;
        if (did_not_happen(result))
                sim_after(c->x->sim, 100 * SIM_MS, unknown, c, c->life);
        else
                lease_give_up(c, unknown_done);
}

static void withdraw(struct client *c, void (*next)(struct client *, const struct asked *, const struct op_result *)) {
        struct op op = {.kind = OP_WITHDRAW, .withdraw = {c->number}};

        submit(c, &op, next);
}
/* Nobody knows whether it was applied: neither a wait nor a lease of it may stay. */
static void unknown(struct sim *s, void *object, uint64_t life) {
        struct client *c = object;

        (void)s;
        if (c->x->life == life && c->x->up)
                withdraw(c, unknown_withdrawn);
}

static void withdrawn(struct client *c, const struct asked *a, const struct op_result *result) {
        (void)a;
        if (!c->number)
                return;
        if (result->error == 0) {
                done(c, -EINTR);
        } else if (result->error != -ENOENT) { /* it may have been withdrawn or not */
                c->waiting = false;
                sim_after(c->x->sim, 100 * SIM_MS, unknown, c, c->life);
        }
}
void lease_impatient(struct client *c) {
        if (c->waiting && c->number && !c->event && !c->asked)
                withdraw(c, withdrawn);
}

/* For what was not told: in a history that was taken over, or before the answer came. */
static void look_again(struct client *c) {
        const struct node *x = c->x;

        if (c->event || locks_waits(x->state->locks, x->i + 1, x->repl_config.incarnation, c->number))
                return;
        c->event = LOCK_GRANTED; /* or lost: that shows when it is looked up */
        c->want.token = lease_token(c);
        c->event_seq = x->state->pos.seq;
}

static void taken(struct client *c, const struct asked *a, const struct op_result *result) {
        struct sim *s = c->x->sim;

        c->number = a->number;
        if (result->error == -EIO) {
                c->waiting = false;
                sim_after(s, 100 * SIM_MS, unknown, c, c->life);
                return;
        }
        if (result->error < 0 || result->offset == 0) {
                c->want.token = result->ino;
                done(c, result->error);
                return;
        }
        look_again(c);
}

void lease_ask(struct client *c) {
        c->number = 0;
        c->event = 0;
        c->kept_at = node_now_ms(c->x);
        take(c, c->wait, taken);
}

/* --- what applied operations say of those who did not ask right now */

static void tell(struct client *c, const struct lock_event *e, uint64_t seq) {
        uint64_t number = c->number ? c->number : c->asked ? c->asked->number : 0;

        if (e->number != 0 && e->number == number) {
                c->event = e->kind;
                c->event_seq = seq;
                c->want.token = e->token;
        } else if (e->number == 0 && c->hold && c->hold->kind == HOLD_LEASE && e->token == c->hold->token) {
                holds_given_up(c->hold); /* lost, and told so */
        }
}
void lease_desk_events(struct node *x, const struct change_set *changes, uint64_t seq) {
        struct clients *all = x->sim->clients;

        for (size_t i = 0; i < changes->n_locks && all; i++) {
                const struct lock_event *e = &changes->locks[i];

                if (e->ino == 0 && e->node == x->i + 1 && e->incarnation == x->repl_config.incarnation)
                        for (unsigned k = 0; k < all->n; k++)
                                if (all->all[k].x == x && all->all[k].want.kind == HOLD_LEASE)
                                        tell(&all->all[k], e, seq);
        }
}

/* Its time began where it was granted, and nobody here knows how long ago that was: it is taken once more, and counted from before that. */
static void make_sure(struct client *c) {
        c->number = 0; /* the wait is over: a takeover must not end it again */
        c->event = 0;
        c->kept_at = node_now_ms(c->x);
        take(c, false, taken);
}

void lease_desk_stable(struct node *x, uint64_t seq) {
        struct clients *all = x->sim->clients;

        for (unsigned k = 0; all && k < all->n; k++) {
                struct client *c = &all->all[k];

                if (c->x != x || !c->waiting || !c->number || c->want.kind != HOLD_LEASE || !c->event || c->event_seq > seq)
                        continue;
                if (c->event == LOCK_GRANTED && c->want.ttl_ms)
                        make_sure(c);
                else
                        done(c, c->event == LOCK_GRANTED ? 0 : -EIO);
        }
}

/* Another history was taken over, which tells no events. */
void lease_desk_replaced(struct node *x) {
        struct clients *all = x->sim->clients;

        for (unsigned k = 0; all && k < all->n; k++)
                if (all->all[k].x == x && all->all[k].waiting && all->all[k].number && all->all[k].want.kind == HOLD_LEASE)
                        look_again(&all->all[k]);
}
