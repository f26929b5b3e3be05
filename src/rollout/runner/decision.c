/* decision.c: see decision.h. */
#include "rollout/decision.h"

#define FOR_PEERS(p, f) for (const struct peer *p = (f)->peers; p < (f)->peers + (f)->n_peers; p++)

/* A node that a change has broken goes first, so that a second bad change breaks no second node.
 * One on standby cannot judge the change, and could be started with it, so it follows those that
 * run the service. One that is unhealthy anyway goes last. */
static int rank(enum health health, bool defers, bool first) {
        return health != HEALTH_SOUND ? 3 : defers ? 2 : !first;
}

bool decision_yields(struct runner_standing s, const struct facts *f) {
        FOR_PEERS (p, f) {
                if (p->awaited &&
                    rank(p->health, p->defers, p->first) < rank(s.health, s.defers, s.first))
                        return true;
                if (p->awaited && p->running && !f->has_turn)
                        return true; /* each request for the lease would be an operation */
        }
        return false;
}

static bool runs_elsewhere(const struct facts *f) {
        FOR_PEERS (p, f)
                if (p->current && !p->standby)
                        return true;
        return false;
}

static enum action follow_failure(const struct facts *f) {
        if (f->may_revert)
                return f->has_turn ? ACTION_REVERT : ACTION_TAKE_TURN;
        FOR_PEERS (p, f)
                if (f->has_turn && p->awaited && !p->informed)
                        return ACTION_INFORM;
        if (f->may_catch_up)
                return f->has_turn ? ACTION_CATCH_UP : ACTION_TAKE_TURN;
        return f->may_recheck && !f->has_turn ? ACTION_RECHECK : ACTION_REST_BLOCKED;
}

enum action decision_next(struct runner_standing s, const struct facts *f) {
        const bool sound = s.health == HEALTH_SOUND;
        const bool due = sound ? !f->loaded : !s.tried;

        if (f->on_trial)
                return ACTION_RESTORE;
        if (f->blocked)
                return follow_failure(f);
        if (!f->settled)
                return ACTION_WAIT;
        if (!s.verified && (f->loaded || !due))
                return ACTION_PROBE;
        if (!due)
                return sound ? ACTION_REST_CURRENT : ACTION_REST_UNHEALTHY;
        if (decision_yields(s, f))
                return ACTION_WAIT;
        return f->has_turn ? ACTION_LOAD : ACTION_TAKE_TURN;
}

struct runner_standing decision_after(struct runner_standing s, const struct facts *f,
                                      enum event e) {
        switch (e) {
        case EVENT_CHANGED:
                return (struct runner_standing){
                        s.health == HEALTH_SUSPECT ? HEALTH_SOUND : s.health, .first = s.first};
        case EVENT_RETRY_DUE:
                s.tried = f->loaded;
                break;
        case EVENT_PROBE_PASSED:
                s.verified = true;
                s.tried = f->loaded || s.retried;
                s.retried |= !f->loaded;
                s.health = f->loaded ? HEALTH_SOUND : s.health;
                break;
        case EVENT_PROBE_FAILED:
                s.verified = true;
                s.health = MAX_OF(s.health, HEALTH_DOWN);
                break;
        case EVENT_ON_STANDBY:
                s.defers = true;
                s.first = false;
                break;
        case EVENT_HEALTHY_BEFORE:
                s.health = s.health == HEALTH_FAILS_RELOAD ? s.health : HEALTH_SOUND;
                break;
        case EVENT_UNHEALTHY_BEFORE:
                const enum health least = f->isolated ? HEALTH_DOWN : HEALTH_SUSPECT;
                s.health = MAX_OF(s.health, least);
                s.tried = false;
                break;
        case EVENT_RELOADING:
                s.health = s.health == HEALTH_FAILS_CHECK ? HEALTH_SOUND : s.health;
                s.first = s.health == HEALTH_SOUND;
                break;
        case EVENT_LOADED:
                return (struct runner_standing){
                        .verified = true, .tried = true, .retried = s.retried};
        case EVENT_CONDEMNED:
                s.first |= s.health == HEALTH_SUSPECT;
                s.health = s.health == HEALTH_SUSPECT ? HEALTH_SOUND : s.health;
                break;
        case EVENT_RESTORED:
                s.health = HEALTH_SOUND;
                s.first = false;
                break;
        }
        return s;
}

bool decision_condemns(struct runner_standing s, const struct facts *f, enum health symptom) {
        if (f->fallback || (s.health != HEALTH_SOUND && runs_elsewhere(f)))
                return false;
        /* A check needs no running service. */
        return symptom == HEALTH_FAILS_CHECK ? s.health != symptom : s.health <= HEALTH_SUSPECT;
}

/* A change can end a service so that no reload brings it back. It must not do so on every node. */
bool decision_acquits(const struct facts *f, bool survives) {
        return survives || f->fallback || runs_elsewhere(f);
}

struct runner_standing decision_after_own_fault(struct runner_standing s, enum health symptom) {
        return (struct runner_standing){symptom, .verified = true, .tried = true,
                                        .retried = s.retried};
}

bool decision_is_good(const struct facts *f) {
        const bool runs = !f->standby || runs_elsewhere(f);

        FOR_PEERS (p, f)
                if (p->awaited || p->held || (!runs && p->health != HEALTH_SOUND))
                        return false;
        return true;
}

/* Paths that were left alone for long became good before the history begins, hence candidate 1. It
 * comes second, because the per-node files of an absent node may have changed before it. A good
 * state is given up only if another revert has withdrawn a part of it. */
bool decision_tries_next(unsigned index, enum attempt result) {
        return result == ATTEMPT_WOULD_UNDO || (result == ATTEMPT_FAILED && index == 0);
}
