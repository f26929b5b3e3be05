/* engine_repair.c: see engine/scrub.h. */
#include "engine/scrub.h"
#include "engine_internal.h"

#include "base/log.h"
#include "engine/note.h"
#include "store/whole.h"

#include <malloc.h>
#include <stdio.h>
#include <string.h>

struct engine_repair {
        void (*report)(void *ctx, const struct repair_report *report);
        void *ctx;
        bool skips_last_scrub;

        /* Of the store's thread, and of the runner at the end of a job: */
        uint8_t note[REPL_NOTE_SIZE]; /* as last written or read; zeros: there is none */
        bool has_written_note;
        struct repair_report last;

        struct scrub_call *call; /* the runner's: waits for the next repair to end */
        _Atomic bool note_damaged;
};

struct scrub_call {
        struct store_job job;
        struct scrub_result *result;
        bool done; /* protected by the engine's lock */
};

static const struct state *hold_state(void *state) {
        return shared_state_read(state);
}

static void release_state(void *state) {
        shared_state_done_read(state);
}

void engine_enable_repair(struct engine *e,
                          void (*report)(void *ctx, const struct repair_report *report),
                          void *ctx) {
        PRE(!e->started);
        e->repair = NEW(struct engine_repair);
        e->repair->report = report;
        e->repair->ctx = ctx;
        memcpy(e->repair->note, e->config.repl.note, REPL_NOTE_SIZE);
        if (!atomic_load(&e->damaged)) /* else when it has healed */
                engine_watch_store(e, e->config.store);
}

void engine_watch_store(struct engine *e, struct store *store) {
        const struct store_memory_access access = {hold_state, release_state, e->config.state};

        if (e->repair)
                store_enable_repair(store, &access, true);
}

void engine_skip_last_scrub(struct engine *e) {
        if (e->repair)
                e->repair->skips_last_scrub = true;
}

bool engine_is_damaged(const struct engine *e) {
        return e->repair && !e->config.read_only_reason &&
               (atomic_load(&e->repair->note_damaged) || store_is_damaged(e->config.store, NULL));
}

/* --- on the store's thread */

void engine_remember_note(struct engine *e, const uint8_t note[REPL_NOTE_SIZE]) {
        if (!e->repair)
                return;
        memcpy(e->repair->note, note, REPL_NOTE_SIZE);
        e->repair->has_written_note = true;
}

static errint_t renew_note_run(struct engine *e, struct store_job *job) {
        (void)job;
        if (e->repair->has_written_note && note_was_copied(e->config.note_db))
                note_renew(e->config.note_db, e->repair->note);
        return 0;
}

static bool note_is_sound(const struct engine *e) {
        static const uint8_t none[REPL_NOTE_SIZE];
        const uint8_t *note = e->repair->note;

        return !e->config.note_db || memcmp(note, none, sizeof(none)) == 0 ||
               note_matches(e->config.note_db, note);
}

static void describe_damage(const struct engine *e, char ret[STORE_DAMAGE_MAX]) {
        if (!store_is_damaged(e->config.store, ret) && atomic_load(&e->repair->note_damaged))
                (void)snprintf(ret, STORE_DAMAGE_MAX, "%s" NOTE_SUFFIX ": is damaged or missing",
                               e->config.note_db);
}

static errint_t repair_store(struct engine *e, struct repair_report *report) {
        struct scrub_findings findings = {0};
        errint_t r = store_repair(e->config.store, &report->lost_versions, &findings);

        report->damaged_versions = findings.damaged_versions;
        if (findings.damage[0])
                (void)snprintf(report->failure, sizeof(report->failure),
                               "the new files cannot be read back: %.400s", findings.damage);
        else if (r < 0)
                (void)snprintf(report->failure, sizeof(report->failure), "%s",
                               r == -EBUSY       ? "another process uses a database at that path"
                               : r == -ENOMEDIUM ? "its filesystem was unmounted; mount it again"
                                                 : strerror(-r));
        return r;
}

static errint_t repair_note(struct engine *e, struct repair_report *report) {
        errint_t r = note_is_sound(e) ? 0 : note_replace(e->config.note_db, e->repair->note);

        if (r == 0 && !note_is_sound(e))
                r = -EIO;
        if (r < 0)
                (void)snprintf(report->failure, sizeof(report->failure),
                               "cannot write the note: %s", strerror(-r));
        atomic_store(&e->repair->note_damaged, r < 0);
        return r;
}

static errint_t repair(struct engine *e, bool *ret_rewrote_store) {
        struct repair_report *report = &e->repair->last;

        *report = (struct repair_report){0};
        describe_damage(e, report->damage);
        engine_trace(e, "repair: begins");
        *ret_rewrote_store = store_is_damaged(e->config.store, NULL);
        errint_t r = *ret_rewrote_store ? repair_store(e, report) : 0;
        if (r == 0)
                r = repair_note(e, report);
        engine_trace(e, "repair: ended: %d", r);
        if (r == 0)
                log_warning("store: repaired from memory: %s; check the disk", report->damage);
        if (report->lost_versions > 0)
                log_warning("store: the repair could not keep %llu old versions of the history",
                            (unsigned long long)report->lost_versions);
        e->repair->report(e->repair->ctx, report);
        (void)malloc_trim(0); /* as after a checkpoint */
        return r;
}

static errint_t repair_run(struct engine *e, struct store_job *job) {
        bool rewrote_store = false;
        errint_t r = repair(e, &rewrote_store);

        job->kind = rewrote_store ? CHECKPOINT_RESCUE : CHECKPOINT_NORMAL;
        return r;
}

static errint_t check_note_run(struct engine *e, struct store_job *job) {
        (void)job;
        if (!note_is_sound(e))
                atomic_store(&e->repair->note_damaged, true);
        return 0;
}

/* --- as the runner */

static void end_call(struct engine *e, struct scrub_call *call) {
        engine_lock(e);
        call->done = true;
        (void)pthread_cond_broadcast(&e->quiet_cond);
        engine_unlock(e);
}

/* Their outcome is unknown: they are in memory, and reach the disk if a later repair succeeds. */
static void fail_begun_requests(struct engine *e) {
        for (struct engine_request *q; (q = request_table_take_early(e->requests, false));)
                engine_finish(e, q, &(struct op_result){.error = -EIO});
        if (e->hooks.invalidate_all) /* the kernel takes a failed operation for one not applied */
                e->hooks.invalidate_all(e->hooks.ctx, NULL);
}

static void become_unrepaired(struct engine *e) {
        const struct repair_report *report = &e->repair->last;
        g_autofree char *reason = g_strdup_printf("cannot repair the database (%s): %s",
                                                  report->failure, report->damage);

        engine_lock(e);
        bool news = !g_str_has_prefix(reason, e->store_reason) || !e->store_reason[0];
        (void)g_strlcpy(e->store_reason, reason, sizeof(e->store_reason));
        e->trouble.retry_at = 0;
        e->waits_for_room = false;
        atomic_store(&e->failed, true);
        bool was = atomic_exchange(&e->unrepaired, true);
        engine_unlock(e);
        if (news)
                log_error("store: %s; the mount is read-only, and memory has the only good copy on "
                          "this node: fix the cause, then run coterie scrub",
                          reason);
        if (was)
                return;
        engine_suspend_net(e, true); /* the others would wait for a node that cannot answer */
        engine_refuse_waiting(e, -EROFS);
        waiters_done(steal_pointer(&e->checkpoints.waiters), -EROFS);
        maintenance_abandon(e);
        erase_abandon(e, -EROFS);
        fail_begun_requests(e);
        if (e->hooks.role)
                e->hooks.role(e->hooks.ctx, false, reason);
}

static void repair_done(struct engine *e, struct store_job *job, errint_t error) {
        struct scrub_call *call = steal_pointer(&e->repair->call);

        if (error < 0) {
                become_unrepaired(e);
        } else {
                engine_lock(e);
                e->store_reason[0] = '\0';
                atomic_store(&e->failed, false);
                bool was_unrepaired = atomic_exchange(&e->unrepaired, false);
                engine_unlock(e);
                e->trouble.no_room = false;
                if (job->kind == CHECKPOINT_RESCUE)
                        engine_checkpointed(e, job->seq);
                engine_end_trouble(e); /* other trouble shows again at the next write */
                if (was_unrepaired && engine_primary_epoch(e) != 0 && e->hooks.role)
                        e->hooks.role(e->hooks.ctx, true, "");
        }
        if (call) {
                memcpy(call->result->findings.damage, e->repair->last.damage, STORE_DAMAGE_MAX);
                memcpy(call->result->failure, e->repair->last.failure, STORE_DAMAGE_MAX);
                if (job->kind == CHECKPOINT_RESCUE && error == 0)
                        call->result->findings.damaged_versions = e->repair->last.damaged_versions;
                call->result->lost_versions = e->repair->last.lost_versions;
                end_call(e, call);
        }
        free(job);
}

void engine_start_repair(struct engine *e) {
        struct store_job *job = NEW(struct store_job);

        *job = (struct store_job){.run = repair_run,
                                  .done = repair_done,
                                  .exclusive = true,
                                  .is_database_work = true,
                                  .seq = e->shared->pos.seq};
        engine_job_start(e, job);
}

/* Trouble makes the runner start the repair as soon as no other job is in its way. */
static void check_note_done(struct engine *e, struct store_job *job, errint_t error) {
        struct scrub_call *call = CONTAINER_OF(job, struct scrub_call, job);

        (void)error;
        if (!engine_is_damaged(e)) { /* it was not, or a barrier has had it repaired since */
                end_call(e, call);
        } else if (atomic_load(&e->failed) && !atomic_load(&e->unrepaired)) {
                (void)g_strlcpy(call->result->failure, "the store has failed", STORE_DAMAGE_MAX);
                end_call(e, call);
        } else {
                e->repair->call = call;
                e->trouble.no_room = false;
                atomic_store(&e->troubled, true);
                if (engine_may_checkpoint(e))
                        engine_start_repair(e);
        }
}

void engine_abandon_repair(struct engine *e) {
        struct scrub_call *call = e->repair ? steal_pointer(&e->repair->call) : NULL;

        if (!call)
                return;
        (void)g_strlcpy(call->result->failure, "the store has failed", STORE_DAMAGE_MAX);
        end_call(e, call);
}

static void scrub_call(struct engine *e, void *ctx) {
        engine_job_start(e, &((struct scrub_call *)ctx)->job);
}

static errint_t check_files_run(struct engine *e, struct store_job *job) {
        return e->config.store->ops->barrier(e->config.store, &job->seq);
}

static void check_files_done(struct engine *e, struct store_job *job, errint_t error) {
        if (error < 0)
                engine_trouble(e, error, "flushing the log");
        free(job);
}

static void check_files_call(struct engine *e, void *ctx) {
        (void)ctx;
        if (atomic_load(&e->failed))
                return;
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){
                .run = check_files_run, .done = check_files_done, .exclusive = true};
        engine_job_start(e, job);
}

static void renew_note_call(struct engine *e, void *ctx) {
        struct store_job *job = NEW(struct store_job);

        (void)ctx;
        job->run = renew_note_run;
        engine_job_start(e, job);
}

/* --- on other threads */

void engine_renew_note(struct engine *e) {
        if (e->repair)
                engine_post_call(e, renew_note_call, nullptr);
}

/* The machine answers a barrier at once if everything was flushed before, perhaps to a file that
 * is gone by now. So the request waits behind a barrier of the store. */
void engine_check_files(struct engine *e) {
        if (e->repair && !atomic_load(&e->failed) && store_files_changed(e->config.store))
                engine_post_queued_call(e, check_files_call, NULL);
}

errint_t engine_scrub(struct engine *e, const struct scrub_request *request,
                      struct scrub_result *ret) {
        struct scrub_result result = {0};
        struct scrub_call call = {.job = {.run = check_note_run, .done = check_note_done},
                                  .result = &result};
        errint_t r = store_verify(e->config.store, request, &result.findings);

        (void)malloc_trim(0); /* of the second state */
        if (r < 0)
                return r;
        engine_post_call(e, scrub_call, &call);
        engine_lock(e);
        while (!call.done)
                (void)pthread_cond_wait(&e->quiet_cond, &e->lock);
        engine_unlock(e);
        *ret = result;
        return 0;
}

static errint_t stop_cleanly(struct engine *e) {
        struct store *store = e->config.store;

        if (e->repair && whole_stop_beside_reader(store)) {
                log_notice("store: another program is reading the database, so it is closed "
                           "without a checkpoint, and the next start replays the log");
                return 0;
        }
        errint_t r = store->ops->checkpoint_prepare(store, shared_state_read(e->config.state),
                                                    CHECKPOINT_CLEAN_STOP);
        shared_state_done_read(e->config.state);
        return r < 0 ? r : store->ops->checkpoint_run(store);
}

/* The scrub comes after the checkpoint, when the log need not be read any more. */
errint_t engine_close_store(struct engine *e) {
        struct scrub_findings findings;
        bool rewrote_store = false;
        errint_t r = stop_cleanly(e);

        if (!e->repair)
                return r;
        if (r == 0 && !e->repair->skips_last_scrub) {
                (void)store_verify(e->config.store,
                                   &(struct scrub_request){.exclusive = true, .quick = true},
                                   &findings); /* the store remembers any damage */
                (void)check_note_run(e, NULL);
        }
        if (!engine_is_damaged(e))
                return r;
        errint_t failure = repair(e, &rewrote_store);
        if (failure < 0)
                log_error("store: stopping with a database that could not be repaired (%s): %s",
                          e->repair->last.failure, e->repair->last.damage);
        return failure < 0 ? failure : rewrote_store ? stop_cleanly(e) : r;
}
