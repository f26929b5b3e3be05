/* scrub.h: verifying a node's files, and repairing them from memory (store/scrub.h).
 *
 * A repair takes the place of a rescue checkpoint: nothing is stepped meanwhile. It follows a scrub
 * that found damage, or a barrier or checkpoint that did. If it fails, the node is unrepaired: it
 * refuses requests and leaves the group, but keeps its state, and the next scrub tries again. */
#pragma once

#include "engine/engine.h"
#include "store/scrub.h"

struct repair_report {
        char damage[STORE_DAMAGE_MAX];
        char failure[STORE_DAMAGE_MAX]; /* empty: it succeeded */
        uint64_t lost_versions;         /* of the history: it could not keep them */
        uint64_t damaged_versions;      /* it has kept them as they were */
        bool from_peers;                /* a healing; else from memory */
};
/* Call before engine_start, for a store that store/scrub.h accepts. `report` follows each attempt
 * to repair, up to the end of engine_stop, on the thread that has made it. */
void engine_enable_repair(struct engine *e,
                          void (*report)(void *ctx, const struct repair_report *report), void *ctx);

struct scrub_result {
        struct scrub_findings findings;
        uint64_t lost_versions;
        char failure[STORE_DAMAGE_MAX]; /* why the damage is not repaired; else empty */
};
/* Verifies the store and the note, and waits for the repair of any damage. Errors are those of
 * store_verify. One thread at a time, none of the engine's, and not during engine_stop. */
errint_t engine_scrub(struct engine *e, const struct scrub_request *request,
                      struct scrub_result *ret);
/* After a chmod or chown, a start would take the note for a restored copy. This has it written
 * again, and does not wait for that. */
void engine_renew_note(struct engine *e);
/* The caller has just scrubbed, so engine_stop need not. */
void engine_skip_last_scrub(struct engine *e);

/* Call before engine_start. `forgotten` is called under the state's write lock for each request of
 * `coterie history forget` that is applied. */
void engine_watch_forgets(struct engine *e, void (*forgotten)(void *ctx, const struct op *op),
                          void *ctx);
/* Also under the state's lock. */
void engine_cluster_id(struct engine *e, uint8_t ret[CLUSTER_ID_SIZE]);
/* Runs store_erase for the request once a checkpoint has its operation `seq`. `done` is called from
 * any thread, and the next call must wait for that. */
void engine_erase(struct engine *e, const char *request, uint64_t seq,
                  void (*done)(void *ctx, errint_t error), void *ctx);
