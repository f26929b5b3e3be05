/* runner.h: keeps one service on one node in step with the tree (docs/reference/rollouts.md).
 *
 * This is all of the runner's logic. It reaches the tree, the cluster, the targets and the clock
 * only through its host, which is `coterie service run` or a model in the tests. One thread. */
#pragma once

#include "rollout/report.h"

#define RUNNER_BUSY_MS  100
#define RUNNER_RETRY_MS 500
#define RUNNER_IDLE_MS  30000

enum step {
        STEP_PREPARE, /* finds what would stop any installation on this node */
        STEP_STAGE,   /* reads the paths that have targets */
        STEP_PREVIEW, /* `check`, which sees the staged files at the targets */
        STEP_CHECK,   /* `check`, which sees the targets as they are */
        STEP_STANDBY,
        STEP_HEALTH,
        STEP_INSTALL,
        STEP_RELOAD,
        STEP_CONFIRM, /* one attempt to get an answer from most of the members of this look */
        STEP_KEEP,    /* the installed files become the last good copy */
        STEP_RESTORE, /* undoes all that was installed since then */
};

enum renewal { RENEWAL_DONE, RENEWAL_UNCONFIRMED, RENEWAL_LOST };

/* All of these get the runner's `ctx`. */
struct runner_host {
        uint64_t (*now_ms)(void *ctx); /* monotonic, and never 0 */
        void (*sleep)(void *ctx, unsigned ms);
        bool (*is_stopping)(void *ctx);

        const struct paths_digests *(*read)(void *ctx, const struct path_set *paths);
        void (*read_again)(void *ctx); /* until then, `read` answers as of this look */
        /* Takes the report's failure back, and notes that in its `revert`; see rollback.h. */
        enum attempt (*revert)(void *ctx, struct position to, char **ret_problem);

        /* The turn is a lease. The others wait for ttl_ms if this node drops out. */
        bool (*take_turn)(void *ctx, uint64_t ttl_ms);
        enum renewal (*renew_turn)(void *ctx);
        void (*release_turn)(void *ctx);

        /* Calls runner_tick about ten times a second. If that returns false, a command is
         * canceled, while work on files goes on. */
        void (*run)(void *ctx, enum step step, struct command_result *ret);
        /* As STEP_STAGE, with the paths as they were at `at`. Returns whether they differ from what
         * is installed; false after a failure. */
        bool (*stage_at)(void *ctx, struct position at, struct command_result *ret);
        /* Whether this node has published a part of the staged change. May be NULL. */
        bool (*is_publisher)(void *ctx);
        void (*unstage)(void *ctx);

        bool (*publish)(void *ctx); /* the report */
        /* To this node's journal, and with a severity also to the cluster log, but there without
         * the private `detail`. Both may be NULL. */
        void (*say)(void *ctx, const char *severity, const char *text, const char *detail);
        void (*describe)(void *ctx,
                         struct failure *f); /* adds `name`, `author` and `not_to_revert` */
        void (*note_good)(void *ctx);        /* the state has just become good */
        void (*survey)(void *ctx, struct findings *f); /* at rest, or after a failure */
        /* Returns true, once, if a local change that may have been loaded is gone, so that no
         * report names it. It returns false beside a later one, which may be unfinished. May be
         * NULL. */
        bool (*notice_withdrawal)(void *ctx);
};

/* What the host has seen in one look. */
struct sight {
        uint64_t self;
        bool writable, clustered;
        const char *tree; /* its id; "" if unknown */
        struct position position;
        struct position read_at; /* from before the paths were read */
        uint64_t patience_ms;    /* outlasts a membership change */
        uint64_t asked;          /* the highest request of `wait`, from before all else */
        struct path_set paths;
        bool is_secret;          /* they lie in a private directory */
        struct position checked; /* for the report */
        const char *problem;     /* why the definition cannot be used, or NULL */
        const struct node_report *nodes;
        size_t n_nodes;
};

/* How the paths have changed, by this runner's clock. */
struct settling {
        char state[STATE_TEXT];     /* "" if they cannot be read */
        bool is_secret;             /* not every user can read all of that state */
        uint64_t changed_ms;        /* their content; 0 before the first look */
        uint64_t written_ms;        /* anything, even with the same content */
        uint64_t spread_ms;         /* as in struct paths_digests */
        uint64_t pending_ms;        /* the first change that no turn has followed, or 0 */
        struct position pending_at; /* and where that was */
        unsigned failed_turns;      /* in a row, that could not wait for the paths to settle */
};

struct runner_retry {
        uint64_t due_ms; /* 0: none is planned */
        unsigned count;
        enum step step; /* that has failed */
        bool reloads;   /* the attempt that failed has reloaded the service */
};

struct runner {
        const struct runner_host *host;
        void *ctx;
        const struct definition *definition;
        struct report report; /* the host fills it before the first look, and keeps `nodes` */
        uint64_t asked;       /* the request of `wait` that is being answered */

        const struct sight *sight; /* private from here */
        struct facts facts;        /* of this look */
        struct settling settling;
        struct runner_retry retry,
                catch_up;          /* of the change; of the last good state while that is held */
        struct position caught_up; /* the good state that this runner has fetched */
        bool has_turn, in_turn;    /* it has the lease; the running step ends with it */
        bool probe_passed, good_is_known;
        uint64_t renewed_ms, ttl_ms, beat_ms, good_ms, probed_ms, restored_ms;
        char taken_back[STATE_TEXT]; /* the change that this runner last tried to revert */
        char pardoned[STATE_TEXT];   /* one that has passed the check here after all */
};

/* Call it once, when `report` holds what the last runner has left. */
void runner_begin(struct runner *r);
/* Does what is due, which may be a whole turn. Returns for how long to wait for the next look. */
int runner_look(struct runner *r, const struct sight *sight);
/* Tells the others that this node is alive. Returns whether the running step is still wanted. */
bool runner_tick(struct runner *r);
bool runner_publish(struct runner *r);
void runner_release_turn(struct runner *r);
