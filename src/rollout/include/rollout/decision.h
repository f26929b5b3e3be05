/* decision.h: the rules of a rollout (docs/reference/rollouts.md) as pure functions. The runner
 * gathers the facts, carries out the action, and passes on what happened. Any thread. */
#pragma once

#include "base/base.h"

/* What is known of the service on a node, apart from the present change. Reports hold the number.
 */
enum health {
        HEALTH_SOUND,
        HEALTH_SUSPECT, /* it was unhealthy before the reload, but could already see the change */
        HEALTH_DOWN,    /* the health test fails with a state that has worked */
        HEALTH_FAILS_RELOAD,
        HEALTH_FAILS_CHECK,
};

/* What a runner carries from one decision to the next. It begins as zeros. */
struct runner_standing {
        enum health health;
        bool first;    /* a change may have broken the service, so the next one is tried here */
        bool defers;   /* its turn with this change found the service on standby */
        bool verified; /* the last health test is recent enough */
        bool tried;    /* no further reload is due for this change */
        bool retried;  /* the one reload after a recovery is used up */
};

struct peer {
        enum health health;
        bool first, defers, standby;
        bool awaited;                /* it has yet to finish with the change, and is alive */
        bool running, current, held; /* the last two only if it has finished */
        bool informed;               /* its report has the failure that blocks the change */
};

struct facts {
        bool settled, has_turn, standby;
        bool loaded;       /* the service has loaded the state that the tree holds */
        bool fallback;     /* that state is the last good one, or the result of its revert */
        bool isolated;     /* the service reads only targets, and they have a good copy */
        bool on_trial;     /* the targets hold a copy that has not proved good */
        bool blocked;      /* a node has condemned the change */
        bool may_revert;   /* on_failure says so, and this runner has not tried yet */
        bool may_recheck;  /* the check has refused the change here, and is due to run again */
        bool may_catch_up; /* this node has missed the last good state, and is due to load it */
        const struct peer *peers;
        unsigned n_peers;
};

enum action {
        ACTION_WAIT,
        ACTION_TAKE_TURN,
        ACTION_LOAD,
        ACTION_CATCH_UP, /* load the last good state, while the tree holds a failed change */
        ACTION_PROBE,    /* test the health without a reload */
        ACTION_RECHECK,  /* run the check that has refused the change */
        ACTION_RESTORE,  /* the last good copy */
        ACTION_REVERT,
        ACTION_INFORM, /* keep the turn until the others know of the failure */
        ACTION_REST_BLOCKED,
        ACTION_REST_UNHEALTHY,
        ACTION_REST_CURRENT,
};

enum event {
        EVENT_CHANGED,
        EVENT_RETRY_DUE,
        EVENT_PROBE_PASSED,
        EVENT_PROBE_FAILED,
        EVENT_ON_STANDBY,     /* in its turn */
        EVENT_HEALTHY_BEFORE, /* the reload */
        EVENT_UNHEALTHY_BEFORE,
        EVENT_RELOADING,
        EVENT_LOADED,
        EVENT_CONDEMNED,
        EVENT_RESTORED,
};

enum action decision_next(struct runner_standing s, const struct facts *f);
struct runner_standing decision_after(struct runner_standing s, const struct facts *f,
                                      enum event e);
/* Whether a failed step counts against the change. `symptom` is what it says of the node if not. */
bool decision_condemns(struct runner_standing s, const struct facts *f, enum health symptom);
/* For a service that has also failed after going back: whether that clears the change. `survives`:
 * it passes its health test. */
bool decision_acquits(const struct facts *f, bool survives);
struct runner_standing decision_after_own_fault(struct runner_standing s, enum health symptom);
bool decision_yields(struct runner_standing s, const struct facts *f); /* another node goes first */
/* For a node that is current: whether its state becomes the last good one. */
bool decision_is_good(const struct facts *f);

/* What came of an attempt to revert to one position. ATTEMPT_OVERTAKEN: the transaction was
 * applied, but somebody else's change came just before it. */
enum attempt { ATTEMPT_DONE, ATTEMPT_FAILED, ATTEMPT_WOULD_UNDO, ATTEMPT_OVERTAKEN };
/* The candidates are 0: where the good state began, 1: where it was last seen, and from 2 on the
 * good states before it, newest first. Returns whether to go on to the one after `index`. */
bool decision_tries_next(unsigned index, enum attempt result);
