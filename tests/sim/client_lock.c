/* client_lock.c: clients that take locks: of whole files, inside which they read and write; of ranges; leases. They wait, lose patience,
 * hold them for a while and give them up. */
#include "client_private.h"

#include "history.h"

#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>

#define GUARDED 2u /* files */
#define LEASES  2u

/* --- giving up */

static void gave_up(struct client *c, int error) {
        client_finish(c, error);
}

static struct fs_caller process(const struct client *c) {
        return (struct fs_caller){.pid = 1000 + (int32_t)c->id, .umask = 022};
}

static void give_up(struct client *c) {
        struct fs_caller caller = process(c);
        bool close = sim_chance(c->x->sim, 25);

        sim_trace(c->x->sim, "node %u client %u gives its lock up%s", c->x->i + 1, c->id,
                  holds_valid(c->x->sim, c->hold) ? "" : ", which it has lost");
        holds_given_up(c->hold);
        c->hold = NULL;
        if (c->want.kind == HOLD_LEASE) {
                lease_give_up(c, gave_up);
        } else if (close) { /* a process that ends; a flock goes with the open file */
                sim_probe(c->x->sim, PROBE_LOCK_CLOSED);
                fs_flush(c->x->fs, &caller, c->ino, c->fh, c->id + 1, client_call(c, gave_up));
        } else if (c->want.kind == HOLD_FLOCK) {
                fs_flock(c->x->fs, &caller, c->ino, c->fh, c->owner, F_UNLCK, false, client_call(c, gave_up));
        } else {
                fs_setlk(c->x->fs, &caller, c->ino, c->fh, c->owner,
                         &(struct fs_lock_range){.start = c->want.start, .end = c->want.end, .type = F_UNLCK}, false,
                         client_call(c, gave_up));
        }
}

struct spell { /* of holding a lock */
        struct client *c;
        const struct hold *hold;
        uint64_t end; /* us */
};
static void on_and_on(struct sim *s, void *object, uint64_t value) {
        const struct spell *p = object;
        struct client *c = p->c;
        struct spell *next;

        (void)value;
        if (c->hold != p->hold) /* its daemon has died */
                return;
        if (s->now >= p->end && !c->x->paused && !c->keeping) {
                give_up(c);
                return;
        }
        if (c->hold->ttl_ms && !c->x->paused && s->now < p->end)
                lease_keep(c);
        next = NEW(struct spell);
        *next = *p;
        sim_after_owned(s, s->now < p->end ? MIN_OF(p->end - s->now, 200 * SIM_MS) : 20 * SIM_MS, on_and_on, next, 0, free);
}

static void keep_a_while(struct client *c) {
        struct sim *s = c->x->sim;
        struct spell *p = NEW(struct spell);

        *p = (struct spell){c, c->hold,
                            s->now + (sim_chance(s, 15) ? sim_between(s, 200 * SIM_MS, 3 * SIM_S) : sim_between(s, 100, 120 * SIM_MS))};
        sim_after_owned(s, MIN_OF(p->end - s->now, 200 * SIM_MS), on_and_on, p, 0, free);
}

/* --- inside a lock of a whole file: what the last holder wrote is there; who may writes something else */

static void inside_begin_write(struct client *c);

static void inside_written(struct client *c, int error) {
        holds_wrote(c->x->sim, c->hold, error);
        if (error == 0)
                history_wrote(c->x->sim, c->ino, c->value);
        if (c->serves && !c->x->sim->quiet_phase && sim_chance(c->x->sim, error == 0 ? 97 : 85))
                client_pause(c, inside_begin_write);
        else
                give_up(c);
}
static void inside_close(struct client *c) {
        fs_flush(c->x->fs, &client_caller, c->ino, c->fh, 0, client_call(c, inside_written));
}
static void inside_write(struct client *c, int error) {
        if (error < 0)
                inside_written(c, error);
        else
                client_pause(c, inside_close);
}
static void inside_begin_write(struct client *c) {
        uint8_t text[64];

        client_value(c, text);
        holds_writing(c->x->sim, c->hold, c->value);
        fs_write(c->x->fs, &client_caller, c->ino, c->fh, 0, text, sizeof text, 0, false, false, client_call(c, inside_write));
}
static void inside_has_read(struct client *c) {
        if (c->hold->write)
                client_pause(c, inside_begin_write);
        else
                keep_a_while(c);
}
static void inside_read(struct client *c, int error) {
        uint64_t value = client_value_read(c);

        if (error < 0) {
                give_up(c);
                return;
        }
        cache_put(c->x, c->ino, value, c->data_len);
        sim_trace(c->x->sim, "node %u client %u reads %" G_GUINT64_FORMAT " = %" G_GUINT64_FORMAT " inside its lock", c->x->i + 1, c->id,
                  c->ino, value);
        holds_read(c->x->sim, c->hold, value);
        inside_has_read(c);
}

/* --- it is ours */

static void granted(struct client *c) {
        struct cached cached;

        if (c->x->sim->now - c->asked_at > 50 * SIM_MS)
                sim_probe(c->x->sim, PROBE_LOCK_WAITED);
        c->want.asked_ms = c->kept_at;
        c->want.owner = c->owner;
        c->hold = holds_granted(c->x->sim, &c->want);
        sim_trace(c->x->sim, "node %u client %u has its lock: %s %" G_GUINT64_FORMAT " %s", c->x->i + 1, c->id,
                  c->want.kind == HOLD_FLOCK   ? "flock"
                  : c->want.kind == HOLD_RANGE ? "range"
                                               : "lease",
                  c->want.kind == HOLD_LEASE ? (uint64_t)c->want.name : c->want.ino, c->want.write ? "exclusive" : "shared");
        if (c->want.kind != HOLD_FLOCK) {
                keep_a_while(c);
        } else if (cache_get(c->x, c->ino, &cached)) {
                holds_read(c->x->sim, c->hold, cached.value);
                inside_has_read(c);
        } else {
                fs_read(c->x->fs, c->ino, c->fh, 0, sizeof c->data, client_call(c, inside_read));
        }
}

void locker_answered(struct client *c, int error) {
        c->waiting = false;
        if (error == 0) {
                granted(c);
                return;
        }
        sim_trace(c->x->sim, "node %u client %u does not get its lock: %d", c->x->i + 1, c->id, error);
        client_finish(c, error == -EAGAIN || error == -EDEADLK || error == -EINTR ? 0 : error);
}

/* --- asking */

static void impatient(struct sim *s, void *object, uint64_t unique) {
        struct client *c = object;

        if (!c->waiting || c->unique != unique || c->life != c->x->life || c->x->paused)
                return;
        sim_probe(s, PROBE_LOCK_WITHDRAWN);
        if (c->want.kind == HOLD_LEASE)
                lease_impatient(c);
        else
                fs_interrupt(c->x->fs, unique);
}

static void lock_ask(struct client *c) {
        struct sim *s = c->x->sim;
        struct hold *w = &c->want;
        struct fs_caller caller = process(c);
        uint32_t type = w->write ? F_WRLCK : F_RDLCK;
        struct fs_reply *r;

        c->waiting = true;
        c->asked_at = s->now;
        if (w->kind == HOLD_LEASE) {
                c->unique = ++c->owner;
                lease_ask(c);
        } else {
                c->owner = w->kind == HOLD_FLOCK ? 100 + ++s->clients->next_owner : c->id + 1; /* an open file; a process */
                r = client_call(c, locker_answered);
                c->unique = r->unique;
                if (w->kind == HOLD_FLOCK)
                        fs_flock(c->x->fs, &caller, c->ino, c->fh, c->owner, type, c->wait, r);
                else
                        fs_setlk(c->x->fs, &caller, c->ino, c->fh, c->owner,
                                 &(struct fs_lock_range){.start = w->start, .end = w->end, .type = type}, c->wait, r);
        }
        if (c->waiting && c->wait && sim_chance(s, 30))
                sim_after(s, sim_between(s, 1 * SIM_MS, 900 * SIM_MS), impatient, c, c->unique);
}

static void ask(struct client *c, int error) {
        struct sim *s = c->x->sim;
        struct hold *w = &c->want;

        if (error < 0) {
                client_finish(c, error);
                return;
        }
        w->ino = c->ino;
        if (w->kind == HOLD_RANGE) {
                w->start = sim_below(s, 16);
                w->end = sim_chance(s, 15) ? UINT64_MAX : w->start + sim_below(s, 16 - w->start);
        }
        lock_ask(c);
}
static void found(struct client *c, int error) {
        struct fs_caller caller = process(c);
        char name[8];

        if (error == -ENOENT) {
                (void)snprintf(name, sizeof name, "g%u", c->name);
                fs_create(c->x->fs, &caller, INO_ROOT, name, S_IFREG | 0644, O_RDWR | O_CREAT, client_call(c, ask));
                return;
        }
        if (error < 0)
                client_finish(c, error);
        else
                fs_open(c->x->fs, &caller, c->ino, O_RDWR, false, client_call(c, ask));
}

void locker_begin(struct client *c) {
        struct sim *s = c->x->sim;
        unsigned dice = (unsigned)sim_below(s, 100);
        char name[8];

        c->busy = true;
        c->begun = s->now;
        c->life = c->x->life;
        c->fh = c->ino = c->number = 0;
        s->operations++;
        c->want = (struct hold){.x = c->x, .client = c->id, .kind = dice < 50 ? HOLD_FLOCK : dice < 80 ? HOLD_RANGE : HOLD_LEASE};
        c->want.write = sim_chance(s, 60) || c->want.kind == HOLD_LEASE;
        c->wait = sim_chance(s, 70);
        if (c->want.kind == HOLD_LEASE) {
                c->want.name = (unsigned)sim_below(s, LEASES);
                c->want.ttl_ms = sim_chance(s, 50) ? 0 : sim_between(s, 500, 4000);
                lock_ask(c);
                return;
        }
        c->name = (unsigned)sim_below(s, GUARDED);
        c->serves = s->config.slow_writers && c->want.kind == HOLD_FLOCK && c->want.write && sim_chance(s, 30);
        if (c->serves) /* a file that other nodes seldom want, so that the lock can come back */
                c->name = GUARDED + c->x->i;
        else if (s->config.slow_writers && sim_chance(s, 10))
                c->name = GUARDED + (unsigned)sim_below(s, s->n);
        c->wait = c->wait && c->name < GUARDED;
        (void)snprintf(name, sizeof name, "g%u", c->name);
        fs_lookup(c->x->fs, &client_caller, INO_ROOT, name, client_call(c, found));
}

void locker_died(struct client *c) {
        if (c->hold && c->hold->kind == HOLD_FLOCK && c->hold->write)
                holds_wrote(c->x->sim, c->hold, -EIO);
        c->hold = NULL; /* judged by holds_node_died */
        c->asked = NULL;
        c->waiting = c->keeping = false;
        c->number = 0;
}
