/* schedules.c: decision.h under seeded schedules of changes, failures and deaths.
 *
 * Two services run on three nodes. Each has a file of its own, and they share a third. A version is
 * a number, and a service fails with some versions. The model stands in for the tree, the lease and
 * the reports, and can kill a runner in the middle of its turn. Faults come first; without further
 * ones, the rollouts must come to rest. */
#include "unit.h"

#include "rollout/decision.h"

#include <string.h>

enum { NODES = 3, SERVICES = 2, SHARED = SERVICES, POSITIONS = 256, SEEDS = 2000 };

/* The broken variants, each of which lacks one rule. */
enum variant {
        RIGHT,
        UNDOES_REVERTS,
        NEVER_PROBES,
        ALWAYS_CONDEMNS,
        RETRIES_FOR_EVER,
        FORGETS_GOOD
};

struct node {
        struct runner_standing standing;
        enum action last;
        int change, loaded, copy, taken_back;
        bool dead, reloading, trial;
        int runs;  /* the truth, as opposed to `loaded` */
        bool down; /* for a reason of its own */
};

struct service {
        struct node nodes[NODES];
        const struct node *turn;
        int id, condemned, reverted; /* the last two are changes */
        int good[POSITIONS], n_good;
        enum health flaw[POSITIONS]; /* by version */
        bool targets;
};

struct world {
        enum variant variant;
        uint64_t random;
        struct service services[SERVICES];
        int tree[POSITIONS][SHARED + 1], written[SHARED + 1], now;
        int needs[POSITIONS];       /* by version: the oldest shared file that it works with */
        bool by_revert[SHARED + 1]; /* since the last change by a user */
        unsigned work;
        const char *violation;
};

static int pick(struct world *w, unsigned n) {
        return (int)(next_random(&w->random) % n);
}

static void require(struct world *w, bool condition, const char *violation) {
        if (!condition && !w->violation)
                w->violation = violation;
}

static int state_at(const struct world *w, const struct service *s, int position) {
        return (w->tree[position][s->id] * POSITIONS) + w->tree[position][SHARED];
}

static int change_of(const struct world *w, const struct service *s) {
        return 1 + MAX_OF(w->written[s->id], w->written[SHARED]);
}

static enum health flaw_of(const struct world *w, const struct service *s, int state) {
        const int own = state / POSITIONS, shared = state % POSITIONS;

        return shared < w->needs[own] ? HEALTH_FAILS_CHECK : MAX_OF(s->flaw[own], s->flaw[shared]);
}

static bool is_healthy(const struct world *w, const struct service *s, const struct node *n) {
        return !n->down && flaw_of(w, s, n->runs) == HEALTH_SOUND;
}

static void commit(struct world *w, const struct service *s, int own, int shared, bool revert) {
        w->now++;
        PRE(w->now < POSITIONS - 1);
        for (int file = 0; file <= SHARED; file++) {
                const int old = w->tree[w->now - 1][file];
                w->tree[w->now][file] = file == SHARED ? shared : file == s->id ? own : old;
                const bool differs = w->tree[w->now][file] != old;
                require(w, !(revert && differs && w->by_revert[file]), "a revert was reverted");
                w->by_revert[file] = revert && (differs || w->by_revert[file]);
                w->written[file] = differs ? w->now : w->written[file];
        }
}

static enum attempt revert_to(struct world *w, struct service *s, int position) {
        const struct service *other = &w->services[!s->id];
        const int *then = w->tree[position];

        if (state_at(w, s, position) == state_at(w, s, w->now))
                return ATTEMPT_FAILED;
        if (w->variant != UNDOES_REVERTS && other->reverted == change_of(w, other) &&
            then[SHARED] != w->tree[w->now][SHARED])
                return ATTEMPT_WOULD_UNDO;
        commit(w, s, then[s->id], then[SHARED], true);
        s->reverted = change_of(w, s);
        return ATTEMPT_DONE;
}

static void revert(struct world *w, struct service *s) {
        require(w, s->n_good > 0, "the last good state was lost");
        for (int i = 0; s->n_good > 0 && i <= s->n_good; i++)
                if (!decision_tries_next((unsigned)i,
                                         revert_to(w, s, s->good[s->n_good - MAX_OF(i, 1)])))
                        break;
}

static bool is_last_good(const struct world *w, const struct service *s) {
        return s->n_good > 0 && state_at(w, s, s->good[s->n_good - 1]) == state_at(w, s, w->now);
}

static struct facts gather(const struct world *w, const struct service *s, const struct node *n,
                           struct peer *peers) {
        const int change = change_of(w, s);
        struct facts f = {.settled = n->change == change,
                          .has_turn = s->turn == n,
                          .loaded = n->loaded == state_at(w, s, w->now),
                          .fallback = s->reverted == change || is_last_good(w, s),
                          .isolated = s->targets,
                          .on_trial = n->trial,
                          .blocked = s->condemned == change,
                          .may_revert = n->taken_back != change,
                          .peers = peers};

        for (const struct node *p = s->nodes; p < s->nodes + NODES; p++) {
                const bool done = p->change == change && p->last >= ACTION_REST_BLOCKED;
                if (p != n && !p->dead)
                        peers[f.n_peers++] =
                                (struct peer){.health = p->standing.health,
                                              .first = p->standing.first,
                                              .awaited = !done,
                                              .running = p->reloading,
                                              .current = done && p->last == ACTION_REST_CURRENT,
                                              .held = done && p->last == ACTION_REST_BLOCKED,
                                              .informed = p->change == change};
        }
        return f;
}

static void learn(struct node *n, const struct facts *f, enum event e) {
        n->standing = decision_after(n->standing, f, e);
}

static void restore(struct world *w, struct service *s, struct node *n, const struct facts *f) {
        if (!n->trial)
                return;
        n->trial = false;
        n->runs = n->copy;
        if (is_healthy(w, s, n)) {
                n->loaded = n->copy;
                learn(n, f, EVENT_RESTORED);
        } else {
                n->standing = decision_after_own_fault(n->standing, HEALTH_DOWN);
                n->standing.tried = false;
        }
}

static void judge(struct world *w, struct service *s, struct node *n, const struct facts *f,
                  enum health symptom) {
        if (!decision_condemns(n->standing, f, symptom))
                restore(w, s, n, f);
        if (w->variant == ALWAYS_CONDEMNS || decision_condemns(n->standing, f, symptom)) {
                s->condemned = n->change;
                learn(n, f, EVENT_CONDEMNED);
        } else {
                n->standing = decision_after_own_fault(n->standing, symptom);
                n->standing.tried = w->variant != RETRIES_FOR_EVER;
        }
}

static void begin_turn(struct world *w, struct service *s, struct node *n, const struct facts *f) {
        w->work++;
        require(w, s->turn == n && s->condemned != n->change, "a load was not allowed");
        if (flaw_of(w, s, state_at(w, s, w->now)) == HEALTH_FAILS_CHECK) {
                judge(w, s, n, f, HEALTH_FAILS_CHECK);
                return;
        }
        if (!n->standing.first)
                learn(n, f, is_healthy(w, s, n) ? EVENT_HEALTHY_BEFORE : EVENT_UNHEALTHY_BEFORE);
        if (decision_yields(n->standing, f))
                return;
        learn(n, f, EVENT_RELOADING);
        n->loaded = -1;
        n->runs = state_at(w, s, w->now);
        n->trial = s->targets;
        n->reloading = true;
}

static void end_turn(struct world *w, struct service *s, struct node *n, const struct facts *f) {
        n->reloading = false;
        if (is_healthy(w, s, n) && (f->settled || s->targets)) {
                n->loaded = n->copy = n->runs;
                n->trial = false;
                learn(n, f, EVENT_LOADED);
        } else if (f->settled) {
                judge(w, s, n, f, flaw_of(w, s, n->runs) ?: HEALTH_DOWN);
        }
        restore(w, s, n, f);
}

static void step(struct world *w) {
        struct service *s = &w->services[pick(w, SERVICES)];
        struct node *n = &s->nodes[pick(w, NODES)];
        struct peer peers[NODES];
        const struct facts f = gather(w, s, n, peers);

        if (n->dead || w->violation)
                return;
        if (n->reloading) {
                end_turn(w, s, n, &f);
                return;
        }
        if (!f.settled)
                learn(n, &f, EVENT_CHANGED);
        n->change = change_of(w, s);
        n->standing.verified |= w->variant == NEVER_PROBES;
        n->last = decision_next(n->standing, &f);
        if (n->last == ACTION_TAKE_TURN) {
                s->turn = s->turn ?: n;
        } else if (n->last == ACTION_LOAD) {
                begin_turn(w, s, n, &f);
        } else if (n->last == ACTION_PROBE) {
                learn(n, &f, is_healthy(w, s, n) ? EVENT_PROBE_PASSED : EVENT_PROBE_FAILED);
        } else if (n->last == ACTION_RESTORE) {
                restore(w, s, n, &f);
        } else if (n->last == ACTION_REVERT) {
                n->taken_back = n->change;
                revert(w, s);
        } else if (n->last != ACTION_INFORM && s->turn == n) {
                s->turn = NULL;
        }
        if (n->last == ACTION_REST_CURRENT && decision_is_good(&f) && !is_last_good(w, s)) {
                require(w, !flaw_of(w, s, state_at(w, s, w->now)), "a bad state became good");
                s->good[s->n_good++] = w->now;
        }
}

/* --- faults */

static void kill_runner(struct service *s, struct node *n, bool boot) {
        s->turn = s->turn == n ? NULL : s->turn;
        n->dead = true;
        n->reloading = false;
        n->change = n->taken_back = 0;
        if (boot) {
                n->standing = (struct runner_standing){0};
                n->loaded = -1;
        }
}

static void deploy(struct world *w, const struct service *s) {
        const int version = w->now + 1, files = 1 + pick(w, 3);

        for (int i = 0; i < SERVICES; i++)
                w->services[i].flaw[version] =
                        pick(w, 3) ? HEALTH_SOUND : (enum health)(HEALTH_DOWN + pick(w, 3));
        w->needs[version] = files == 3 ? version : 0;
        commit(w, s, files & 1 ? version : w->tree[w->now][s->id],
               files & 2 ? version : w->tree[w->now][SHARED], false);
}

static void disturb(struct world *w) {
        struct service *s = &w->services[pick(w, SERVICES)];
        struct node *n = &s->nodes[pick(w, NODES)];
        const int kind = pick(w, 10);

        if (kind < 4)
                deploy(w, s);
        else if (kind < 6)
                n->down = !n->down;
        else if (kind < 8)
                kill_runner(s, n, kind == 7);
        for (int i = 0; kind >= 8 && i < NODES; i++) {
                if (kind == 9)
                        kill_runner(s, &s->nodes[i], true);
                s->nodes[i].dead = false;
        }
        if (kind == 9 && w->variant == FORGETS_GOOD)
                s->n_good = 0;
}

/* --- checkers */

/* Each round begins as `wait` does, with a request for health tests. */
static void settle(struct world *w) {
        for (int round = 0; round < 4; round++) {
                w->work = 0;
                for (int i = 0; i < SERVICES * NODES; i++) {
                        struct node *n = &w->services[i / NODES].nodes[i % NODES];
                        n->dead = n->standing.verified = false;
                }
                for (int i = 0; i < 400; i++)
                        step(w);
        }
        require(w, w->work == 0, "no rest");
}

static void check_rest(struct world *w, const struct service *s) {
        const int state = state_at(w, s, w->now);
        const bool fallback = s->reverted == change_of(w, s) || is_last_good(w, s);

        for (const struct node *n = s->nodes; n < s->nodes + NODES; n++) {
                require(w, n->last >= ACTION_REST_BLOCKED && !s->turn, "no rest");
                require(w,
                        n->last != ACTION_REST_CURRENT || (n->runs == state && is_healthy(w, s, n)),
                        "current, but not loaded and healthy");
                require(w, !s->targets || !flaw_of(w, s, n->runs), "a bad copy stayed");
                require(w, !fallback || n->last != ACTION_REST_BLOCKED,
                        "an unhealthy node held others");
        }
}

/* A valid change must reach the healthy nodes, although another one has just gone down. */
static void check_progress(struct world *w, struct service *s) {
        for (int round = 0; round < 2; round++) {
                const int version = w->now + 1, down = round ? pick(w, NODES) : -1;
                for (int i = 0; i < SERVICES * NODES; i++)
                        w->services[i / NODES].nodes[i % NODES].down = i % NODES == down;
                commit(w, &w->services[!s->id], version, version, false);
                commit(w, s, version, version, false);
                settle(w);
                check_rest(w, s);
                for (const struct node *n = s->nodes; n < s->nodes + NODES; n++)
                        require(w,
                                n->down || (n->last == ACTION_REST_CURRENT &&
                                            n->runs % POSITIONS == version),
                                "an unhealthy node held others");
        }
}

static const char *play(uint64_t seed, enum variant variant) {
        struct world w = {.variant = variant, .random = seed};

        for (int i = 0; i < SERVICES; i++)
                w.services[i] = (struct service){.id = i, .n_good = 1, .targets = pick(&w, 2)};
        for (int faults = 1 + pick(&w, 20); faults > 0; faults--) {
                disturb(&w);
                for (int steps = pick(&w, 200); steps > 0; steps--)
                        step(&w);
        }
        settle(&w);
        for (int i = 0; i < SERVICES; i++)
                check_rest(&w, &w.services[i]);
        check_progress(&w, &w.services[0]);
        return w.violation;
}

START_TEST(every_rollout_comes_to_rest) {
        for (unsigned seed = 0; seed < SEEDS; seed++) {
                const char *violation = play(seed, RIGHT);
                ck_assert_msg(!violation, "seed %u: %s", seed, violation);
        }
}
END_TEST

START_TEST(the_checkers_catch_broken_variants) {
        static const char *const expected[] = {
                [UNDOES_REVERTS] = "a revert was reverted",
                [NEVER_PROBES] = "current, but not loaded and healthy",
                [ALWAYS_CONDEMNS] = "an unhealthy node held others",
                [RETRIES_FOR_EVER] = "no rest",
                [FORGETS_GOOD] = "the last good state was lost",
        };

        for (enum variant v = RIGHT + 1; v < ARRAY_LEN(expected); v++) {
                unsigned seed = 0;
                while (seed < SEEDS && strcmp(play(seed, v) ?: "", expected[v]) != 0)
                        seed++;
                ck_assert_msg(seed < SEEDS, "never found: %s", expected[v]);
        }
}
END_TEST

static Suite *schedules_suite(void) {
        const TTest *const tests[] = {every_rollout_comes_to_rest,
                                      the_checkers_catch_broken_variants};

        return suite_of("schedules", tests, ARRAY_LEN(tests));
}
UNIT_SUITE(schedules_suite)
