/* engine_jobs.c: what the store's thread does while the runner steps nothing: epochs, another history, another level; and reading the log
 * back. */
#include "engine_internal.h"

#include "expendable.h"
#include "engine/note.h"
#include <stdio.h>
#include <string.h>

/* A failed job is done again after the rescue: the machine waits for its answer. */
static bool retry_later(struct engine *e, struct store_job *job, errint_t error, const char *what) {
        if (error == 0)
                return false;
        if (atomic_load(&e->failed)) {
                waiters_done(job->waiters, error);
                free(job);
                return true;
        }
        job->next = e->trouble.failed_jobs;
        e->trouble.failed_jobs = job;
        if (++job->tries >= ENGINE_JOB_TRIES && !disk_is_full(error) && !engine_is_damaged(e)) {
                engine_failed(e, error); /* a rescue works, this never does */
                return true;
        }
        engine_trouble(e, error, what);
        if (job->tries >= ENGINE_JOB_TRIES && !engine_is_damaged(e))
                engine_disk_full(e); /* with pauses from now on */
        return true;
}

static errint_t persist_run(struct engine *e, struct store_job *job) {
        struct store *store = e->config.store;

        if (atomic_load(&e->damaged)) /* the test write of an expelled member: it promises nothing before it has healed */
                return 0;
        errint_t error = job->promised ? store->ops->set_promised(store, job->promised) : 0;

        if (error == 0 && job->has_cluster_id) /* behind the promise: who has the id and promised nothing is the founder */
                error = store->ops->set_cluster_id(store, job->cluster_id);
        return error == 0 && job->adopted ? store->ops->set_adopted(store, job->adopted) : error;
}

static void post_persisted(struct engine *e, uint64_t promised, uint64_t adopted) {
        struct event *ev = event_new(EVENT_REPL, 0);
        ev->repl.kind = REPL_PERSISTED;
        ev->repl.persisted.promised = promised;
        ev->repl.persisted.adopted = adopted;
        engine_post(e, ev, false);
}

static void persist_done(struct engine *e, struct store_job *job, errint_t error) {
        if (retry_later(e, job, error, "recording the epoch"))
                return;
        if (job->promised)
                watermark_set_promised(e->config.watermark, job->promised);
        if (job->has_cluster_id)
                watermark_set_cluster(e->config.watermark, job->cluster_id);
        if (job->adopted) { /* a record behind the operations, flushed with them */
                engine_lock(e);
                engine_mark_written(e, atomic_load(&e->appended_seq));
                engine_mark_flushed(e, atomic_load(&e->appended_seq));
                engine_unlock(e);
        }
        post_persisted(e, job->promised, job->adopted);
        free(job);
}

static void exclusive_start(struct engine *e, struct store_job *job) {
        engine_write_out(e);
        job->exclusive = true;
        engine_job_start(e, job);
}

void engine_persist(struct engine *e, const struct repl_effect *f) {
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = persist_run, .done = persist_done, .promised = f->persist.promised, .adopted = f->persist.adopted};
        if (f->persist.cluster_id) {
                job->has_cluster_id = true;
                memcpy(job->cluster_id, f->persist.cluster_id, sizeof(job->cluster_id));
        }
        exclusive_start(e, job);
}

static void replace_captured(void *ctx) {
        struct engine *e = ctx;
        shared_state_done_read(e->config.state);
}

static errint_t replace_run(struct engine *e, struct store_job *job) {
        struct store *store = e->config.store;

        if (e->hooks.keep_conflicts)
                e->hooks.keep_conflicts(e->hooks.ctx);
        if (disk_is_full(job->error)) /* of the last try: the rescue since has written the tree, and a second copy may not fit */
                return 0;
        const struct state *state = shared_state_read(e->config.state);
        job->seq = state->pos.seq;
        const errint_t r = store->ops->replace(store, state, job->adopted, replace_captured, e);
        if (disk_is_full(r) && e->store_work.backed_up.seq > 0 && e->hooks.remove_backup)
                e->hooks.remove_backup(e->hooks.ctx, e->store_work.backed_up);
        e->store_work.backed_up = (struct position){};
        return r;
}

static errint_t keep_run(struct engine *e, struct store_job *job) {
        (void)job;
        if (e->hooks.keep_conflicts)
                e->hooks.keep_conflicts(e->hooks.ctx);
        return 0;
}
void engine_keep_conflicts(struct engine *e) {
        struct store_job *job = NEW(struct store_job);

        *job = (struct store_job){.run = keep_run};
        engine_job_start(e, job);
}

static void keep_call(struct engine *e, void *ctx) {
        (void)ctx;
        engine_keep_conflicts(e);
}

/* It gets a number above those of all requests, by which the records of one position are sorted. */
void engine_keep_lost(void *engine, const struct op *op) {
        struct engine *e = engine;
        const uint64_t number = (UINT64_C(1) << 62) + atomic_fetch_add(&e->submissions.next_token, 1);
        CLEANUP(enc_done) struct enc head;
        struct op lost = *op;

        lost.origin = (struct op_origin){e->node, e->config.repl.incarnation, number, number};
        enc_init(&head, OP_HEAD_MAX);
        if (!e->hooks.conflict || op_encode_head(&lost, &head) < 0)
                return;
        const struct state *s = shared_state_read(e->config.state);
        e->hooks.conflict(e->hooks.ctx,
                          &(struct engine_conflict){.pos = s->pos, .head = head.data, .head_len = head.len, .payload = op->payload, .old = s});
        shared_state_done_read(e->config.state);
        metric_add(e->config.metrics, METRIC_CONFLICTS, 1);
        engine_post_call(e, keep_call, NULL);
}

static errint_t save_run(struct engine *e, struct store_job *job) {
        if (!e->hooks.save_discarded)
                return -ENOSYS;
        const bool alarms = expendable_keep_quietly(e->config.state, e->lazy.paths, job->discarded);
        const bool backup = alarms && job->backup;
        if (backup)
                e->store_work.backed_up = job->discarded->pos;
        return e->hooks.save_discarded(e->hooks.ctx, job->discarded, backup);
}

static void save_done(struct engine *e, struct store_job *job, errint_t error) {
        const char *text = strerror(-error);
        struct event *ev = event_new(EVENT_REPL, strlen(text) + 1);

        for (size_t i = 0; error == 0 && i < job->discarded->n; i++)
                metric_add(e->config.metrics, METRIC_CONFLICTS, !job->discarded->items[i].precaution);
        ev->repl.kind = REPL_SAVED;
        ev->repl.saved.tag = job->tag;
        ev->repl.saved.error = error < 0 ? memcpy(ev->data, text, strlen(text) + 1) : NULL;
        engine_post(e, ev, false);
        discarded_free(job->discarded);
        free(job);
}

void engine_save(struct engine *e, const struct repl_effect *f) {
        struct store_job *job = NEW(struct store_job);

        *job = (struct store_job){.run = save_run, .done = save_done, .tag = f->save.tag, .discarded = f->save.list, .backup = f->save.backup};
        engine_job_start(e, job);
}

static errint_t note_run(struct engine *e, struct store_job *job) {
        engine_remember_note(e, job->note);
        note_write(e->config.note_db, job->note, job->flush);
        return 0;
}

void engine_note(struct engine *e, const struct repl_effect *f) {
        if (!e->config.note_db)
                return;
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = note_run, .flush = f->note.flush};
        memcpy(job->note, f->note.data, sizeof(job->note));
        engine_job_start(e, job);
}

/* The new history is on the disk and nobody's cache shows the old one. What is known of positions of the old one means nothing any more. */
static void replace_over(struct engine *e) {
        struct store_job *job = steal_pointer(&e->replacing);

        e->checkpoints.seq = job->seq;
        e->asked_seq = job->seq;
        engine_lock(e);
        e->pending_written = e->pending_flushed = e->pending_invalidated = 0;
        e->flushed_seq = job->seq;
        e->dirty_since_ms = e->lazy.since_ms = 0;
        atomic_store(&e->lazy.last_lazy, 0);
        atomic_store(&e->lazy.last_other, 0);
        atomic_store(&e->appended_seq, job->seq);
        atomic_store(&e->written_seq, job->seq);
        watermark_set_seq(e->config.watermark, job->seq);
        engine_unlock(e);
        post_persisted(e, 0, job->adopted);
        e->exclusive--;
        engine_update_stall(e);
        free(job);
}

static void replace_done(struct engine *e, struct store_job *job, errint_t error) {
        if (retry_later(e, job, error, "taking over another history"))
                return;
        e->exclusive++; /* until the caches are clear as well */
        e->replacing = job;
        if (e->all_cleared >= job->tag)
                replace_over(e);
}

struct all_cleared {
        struct engine *e;
        uint64_t serial;
};

static void all_cleared_call(struct engine *e, void *ctx) {
        struct all_cleared *all = ctx;

        e->all_cleared = MAX_OF(e->all_cleared, all->serial);
        free(all);
        if (e->replacing && e->all_cleared >= e->replacing->tag)
                replace_over(e);
}

void engine_all_invalidated(void *done_ctx) {
        struct all_cleared *all = done_ctx;

        if (!all) /* nobody waits for it */
                return;
        engine_post_call(all->e, all_cleared_call, all);
}

static uint64_t invalidate_all(struct engine *e) {
        struct all_cleared *all = NEW(struct all_cleared);
        uint64_t serial = ++e->all_serial;

        *all = (struct all_cleared){.e = e, .serial = serial};
        if (e->hooks.invalidate_all)
                e->hooks.invalidate_all(e->hooks.ctx, all);
        else
                engine_all_invalidated(all);
        return serial;
}

static errint_t rebuild_run(struct engine *e, struct store_job *job) {
        struct engine_rebuild what = {.state = shared_state_read(e->config.state),
                                      .cluster_id = job->cluster_id,
                                      .promised = job->promised,
                                      .adopted = job->adopted,
                                      .captured = replace_captured,
                                      .ctx = e};

        job->seq = what.state->pos.seq;
        return e->hooks.rebuild(e->hooks.ctx, &what, &job->rebuilt);
}

static void rebuild_done(struct engine *e, struct store_job *job, errint_t error) {
        atomic_store(&e->damaged, false);
        if (error < 0) {
                engine_failed(e, error);
                engine_lock(e);
                (void)snprintf(e->store_reason, sizeof(e->store_reason), "healing the damaged database has failed: %s", strerror(-error));
                engine_unlock(e);
                free(job);
                return;
        }
        watermark_set_cluster(e->config.watermark, job->cluster_id);
        engine_watch_store(e, job->rebuilt);
        engine_lock(e);
        e->config.store = job->rebuilt;
        e->store_reason[0] = '\0';
        e->config.read_only_reason = NULL;
        atomic_store(&e->failed, false);
        engine_unlock(e);
        replace_done(e, job, 0);
}

void engine_replace(struct engine *e, const struct repl_effect *f) {
        struct store_job *job = NEW(struct store_job);

        *job = (struct store_job){.run = replace_run, .done = replace_done, .adopted = f->replace.adopted, .tag = invalidate_all(e)};
        job->place = JOB_ALONE;
        if (f->replace.cluster_id) {
                job->run = rebuild_run;
                job->done = rebuild_done;
                job->promised = f->replace.promised;
                memcpy(job->cluster_id, f->replace.cluster_id, sizeof(job->cluster_id));
        }
        exclusive_start(e, job);
}

/* --- founding a cluster */

static errint_t found_run(struct engine *e, struct store_job *job) {
        return e->config.store->ops->set_cluster_id(e->config.store, job->cluster_id);
}

static void found_done(struct engine *e, struct store_job *job, errint_t error) {
        if (error == 0) {
                struct repl_event ev = {.kind = REPL_FOUND, .now_ms = engine_now_ms(e)};
                memcpy(ev.found.cluster_id, job->cluster_id, sizeof(ev.found.cluster_id));
                watermark_set_cluster(e->config.watermark, job->cluster_id);
                engine_step(e, &ev);
        }
        waiters_done(job->waiters, error);
        free(job);
}

static void found_call(struct engine *e, void *ctx) {
        struct store_job *job = ctx;
        struct repl_status status;

        (void)pthread_mutex_lock(&e->repl_lock);
        repl_status(e->repl, &status);
        (void)pthread_mutex_unlock(&e->repl_lock);
        if (status.founded || atomic_load(&e->failed)) {
                waiters_done(job->waiters, status.founded ? -EEXIST : -EROFS);
                free(job);
                return;
        }
        exclusive_start(e, job);
}

void engine_found(struct engine *e, const uint8_t cluster_id[CLUSTER_ID_SIZE], void (*done)(void *ctx, errint_t error), void *ctx) {
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = found_run, .done = found_done, .waiters = waiter_new(done, ctx)};
        memcpy(job->cluster_id, cluster_id, sizeof(job->cluster_id));
        engine_post_queued_call(e, found_call, job);
}

struct proposal {
        struct repl_event event;
        uint32_t nodes[];
};

static void propose_call(struct engine *e, void *ctx) {
        cleanup_free struct proposal *p = ctx;

        p->event.now_ms = engine_now_ms(e);
        if (!atomic_load(&e->failed))
                engine_step(e, &p->event);
}

void engine_found_if_needed(struct engine *e, const uint8_t cluster_id[CLUSTER_ID_SIZE], const uint32_t *nodes, size_t n) {
        struct proposal *p = xmalloc(sizeof(*p) + n * sizeof(*nodes));

        p->event = (struct repl_event){.kind = REPL_FOUND_IF_NEEDED, .found = {.nodes = p->nodes, .n_nodes = n}};
        memcpy(p->event.found.cluster_id, cluster_id, CLUSTER_ID_SIZE);
        memcpy(p->nodes, nodes, n * sizeof(*nodes));
        engine_post_queued_call(e, propose_call, p);
}

/* --- another sync level */

static errint_t level_run(struct engine *e, struct store_job *job) {
        struct store *store = e->config.store;
        return store->ops->set_level(store, job->level.level, job->level.method, job->level.direct, job->level.padding);
}

static void level_done(struct engine *e, struct store_job *job, errint_t error) {
        if (error == 0) {
                engine_lock(e);
                e->level = job->level.level;
                engine_mark_written(e, atomic_load(&e->appended_seq)); /* a change of level begins with a barrier */
                engine_mark_flushed(e, atomic_load(&e->appended_seq));
                engine_unlock(e);
        } else if (error != -EINVAL && error != -EOPNOTSUPP && !atomic_load(&e->failed)) {
                engine_trouble(e, error, "changing the sync level");
        }
        waiters_done(job->waiters, error);
        free(job);
}

static void level_call(struct engine *e, void *ctx) {
        struct store_job *job = ctx;
        if (atomic_load(&e->failed)) {
                waiters_done(job->waiters, -EROFS);
                free(job);
                return;
        }
        exclusive_start(e, job);
}

void engine_set_level(struct engine *e, const struct engine_level *level, void (*done)(void *ctx, errint_t error), void *ctx) {
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = level_run, .done = level_done, .place = JOB_ALONE, .level = *level, .waiters = waiter_new(done, ctx)};
        engine_post_queued_call(e, level_call, job);
}

/* --- the log, for members that catch up */

struct log_reader {
        struct engine *e;
        struct store_job *job;
};

static struct event *log_part_event(const struct store_job *job, size_t extra) {
        struct event *ev = event_new(EVENT_REPL, extra);
        ev->repl.kind = REPL_LOG_PART;
        ev->repl.log_part.tag = job->read.tag;
        return ev;
}

static bool log_record(void *ctx, struct position pos, const void *head, size_t head_len, const void *payload, size_t payload_len) {
        struct log_reader *r = ctx;
        struct event *ev = log_part_event(r->job, head_len + payload_len);

        memcpy(ev->data, head, head_len);
        if (payload_len > 0)
                memcpy(ev->data + head_len, payload, payload_len);
        ev->repl.log_part.pos = pos;
        ev->repl.log_part.head = ev->data;
        ev->repl.log_part.head_len = head_len;
        ev->repl.log_part.payload = ev->data + head_len;
        ev->repl.log_part.payload_len = payload_len;
        engine_post_async(r->e, ev, false);
        return repl_log_read_takes(&r->job->read, pos.seq, head_len + payload_len);
}

static errint_t read_log_run(struct engine *e, struct store_job *job) {
        struct store *store = e->config.store;
        struct log_reader r = {.e = e, .job = job};
        return store->ops->read_log(store, job->read.from_seq, log_record, &r);
}

static void read_log_done(struct engine *e, struct store_job *job, errint_t error) {
        struct event *ev = log_part_event(job, 0);
        ev->repl.log_part.end = true;
        ev->repl.log_part.error = error;
        engine_post(e, ev, false);
        free(job);
}

void engine_read_log(struct engine *e, const struct repl_log_read *read) {
        struct store_job *job = NEW(struct store_job);
        *job = (struct store_job){.run = read_log_run, .done = read_log_done, .read = *read};
        engine_job_start(e, job);
}
