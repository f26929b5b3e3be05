/* world.h: a model on which the real runner (rollout/runner.h) and the real plan of an installation
 * (rollout/target_plan.h) run. It has three nodes with one service, a tree, a lease and a clock.
 *
 * A content is a number that is used only once, and 0 is a missing file. Each runner is a coroutine
 * that can be killed wherever it waits. world.c is its host, and world_disk.c installs. */
#pragma once

#include "rollout/runner.h"
#include "rollout/target_plan.h"

#include <ucontext.h>

enum { NODES = 3, FILES = 4, CONTENTS = 512, POSITIONS = 256 };

/* Each of the broken variants lacks one safeguard. */
enum variant {
        RIGHT,
        MERGES_NOTHING,
        SAVES_NOTHING,
        RESTORES_LAST_GOOD,
        CHECKS_ONCE,
        NEVER_CONFIRMS,
        HAS_SHORT_LEASE,
        FORGETS_FAILURES,
        FORGETS_TRIAL,
        FORGETS_GOOD_STATE,
        NEVER_RETRIES,
        SETTLES_BY_WRITES,
        HIDES_ENDED_SERVICE,
        VARIANTS
};

/* What a content does, as bits. */
enum flaw { FAILS_CHECK = 1, FAILS_RELOAD = 2, FAILS_HEALTH = 4, CUTS_OFF = 8, ENDS_SERVICE = 16 };

struct files {
        int content[FILES];
};

struct disk {
        struct files now, installed;
        GTree *pending, *found;    /* the record of an open turn */
        struct files wanted, back; /* the same for the checkers; `back` is as the turn found it */
};

struct machine {
        struct world *world;
        struct disk disk;
        struct files runs, staged;
        bool standby, dns_down, disk_full, refuses_reloads, unplugged;
        bool is_ended; /* no reload revives the service */
        bool has_stray_file;
        int position; /* of its copy of the tree */
        uint64_t writes;

        struct runner runner;
        struct report published; /* in the daemon, and on disk */
        bool has_report, is_killed, is_idle, is_installing;
        uint64_t wake_ms, published_ms;
        struct paths_digests digests;
        ucontext_t context;
        void *stack;
};

struct world {
        enum variant variant;
        uint64_t random, now_ms;
        struct definition definition;
        bool check_is_blind; /* to the preview, as in a container */
        struct machine machines[NODES];

        struct files tree[POSITIONS];
        int position;
        uint64_t writes, written_ms; /* also those of the same content */

        uint64_t spread_ms; /* as in struct paths_digests */

        struct machine *turn;
        uint64_t turn_ends_ms, turn_ttl_ms;
        bool turn_is_released; /* by a node that cannot tell the others yet */

        int n_contents;
        unsigned flaws[CONTENTS];
        bool is_local[CONTENTS], is_saved[CONTENTS];

        bool is_traced; /* prints what the runners say */
        unsigned reloads;
        unsigned cut_offs; /* since the last change, or the last fault that excuses another one */
        const char *violation;
        ucontext_t context;
};

#define FOR_MACHINES(m, w) for (struct machine *m = (w)->machines; m < (w)->machines + NODES; m++)

int world_pick(struct world *w, unsigned n);
void world_require(struct world *w, bool condition, const char *violation);
unsigned world_flaws(const struct world *w, const struct files *files);
bool world_has_quorum(const struct world *w);
void world_commit(struct world *w, struct files files); /* the same content makes no position */

void world_start(struct world *w);
void world_run(struct world *w, uint64_t ms);
void world_done(struct world *w);
/* The runner starts again a second later. A boot also ends the daemon and the service. */
void machine_kill(struct machine *m, bool boot);
bool machine_wait(struct machine *m, unsigned ms); /* in the runner; false: it was killed */
bool machine_is_connected(const struct machine *m);

bool disk_install(struct machine *m);
void disk_keep(struct machine *m);
void disk_go_back(struct machine *m, bool at_once);
struct files disk_preview(struct machine *m);
void disk_edit(struct machine *m, int file, int content); /* as the administrator */
void disk_done(struct disk *d);
