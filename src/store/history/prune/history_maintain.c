/* history_maintain.c: brings the tables within their limits, in steps of bounded effort.
 *
 * A checkpoint does the first step in its own transaction, which costs no flush. That step grows
 * with the versions that the checkpoint adds, so it is usually the only one. The rest is done by
 * transactions that change only the history, and checkpoints go first. Each step derives what is
 * left to do from the tables, so a stop, a crash or a failed commit loses no more than that step.
 *
 * Effort is counted in rows and blocks (history_rows.h), not in time. */
#include "history_evict.h"
#include "history_survey.h"

#include "base/failpoint.h"

#define SHED_LIMIT_MIN (256 * KIB)

static const uint64_t shed_efforts[] = {
        [SHED_ORDINARY] = EFFORT_STEP,
        [SHED_SHORT] = 256 * EFFORT_REMOVAL,
        [SHED_SHORTEST] = 16 * EFFORT_REMOVAL,
};

/* --- age */

/* The first version above that id, if it is from before the history's beginning; else -ENOENT. */
static errint_t next_expired(struct pruning *p, uint64_t after, struct history_row *ret) {
        errint_t r = history_rows_next(&p->rows, after, ret);

        if (r == 0 && position_cmp(ret->version.at.pos, p->meta.span.begin.pos) > 0)
                return -ENOENT;
        return r;
}

static errint_t evict_expired(struct pruning *p) {
        CLEANUP(eviction_freep) struct eviction *e = eviction_new();

        for (uint64_t id = 0; prune_may_go_on(p);) {
                CLEANUP(history_row_done) struct history_row row = {0};
                errint_t r = next_expired(p, id, &row);
                if (r == -ENOENT)
                        break;
                if (r < 0)
                        return r;
                eviction_add(e, &row);
                p->rows.effort += EFFORT_REMOVAL;
                id = row.id;
        }
        return eviction_run(e, p);
}

/* After an error too, which the eviction then meets. */
static bool has_expired(struct pruning *p) {
        CLEANUP(history_row_done) struct history_row row = {0};

        return next_expired(p, 0, &row) != -ENOENT;
}

/* --- a step */

/* No version has to make room for the bare rows that a sweep is about to merge. */
static uint64_t excess_bytes(const struct pruning *p) {
        const uint64_t bare = p->usage.bare_bytes;
        const uint64_t allowed = p->limits.bytes + bare - MIN_OF(bare, sweep_bare_allowance(p));

        return p->meta.bytes - MIN_OF(p->meta.bytes, allowed);
}

enum task { TASK_NONE, TASK_SURVEY, TASK_EXPIRE, TASK_SHRINK, TASK_SWEEP };

static enum task next_task(struct pruning *p) {
        if (p->usage.sweep.counts)
                return TASK_SWEEP;
        if (p->usage.counted_to != USAGE_ALL_COUNTED)
                return TASK_SURVEY;
        if (has_expired(p))
                return TASK_EXPIRE;
        if (p->limits.versions < p->meta.versions_max)
                return TASK_SWEEP;
        if (excess_bytes(p) > 0 && history_usage_largest(&p->usage, USAGE_BY_LIMIT))
                return TASK_SHRINK;
        return sweep_is_due(p) ? TASK_SWEEP : TASK_NONE;
}

static errint_t work_on(struct history *h, struct pruning *p, enum task task) {
        switch (task) {
        case TASK_SURVEY:
                return survey_continue(p, &h->survey);
        case TASK_EXPIRE:
                return evict_expired(p);
        case TASK_SHRINK:
                return prune_queue(p, history_usage_largest(&p->usage, USAGE_BY_LIMIT),
                                   excess_bytes(p));
        case TASK_SWEEP:
                return sweep_continue(p, EFFORT_STEP);
        case TASK_NONE:
                break;
        }
        return 0;
}

enum store_maintenance maintain_what_is_left(struct pruning *p) {
        if (next_task(p) == TASK_NONE)
                return MAINTENANCE_NONE;
        if (excess_bytes(p) > 0 || p->limits.versions < p->meta.versions_max)
                return MAINTENANCE_OVER_LIMIT;
        return MAINTENANCE_WANTED;
}

errint_t maintain_step(struct history *h, struct pruning *p, uint64_t effort) {
        errint_t r = 0;

        sweep_note_limit(p);
        p->effort_max = p->rows.effort + effort;
        while (r == 0 && prune_may_go_on(p)) {
                const enum task task = next_task(p);
                if (task == TASK_NONE)
                        break;
                failpoint_pause("history.prune");
                r = work_on(h, p, task);
        }
        return r;
}

/* --- transactions that change only the history */

enum store_maintenance history_maintenance(struct history *h) {
        if (!h)
                return MAINTENANCE_NONE;
        const enum store_maintenance left = atomic_load(&h->maintenance);
        if (left == MAINTENANCE_NONE && atomic_load(&h->skews_changed))
                return MAINTENANCE_WANTED;
        return left;
}

void history_suspend_maintenance(struct history *h) {
        atomic_store(&h->maintenance, MAINTENANCE_NONE);
        atomic_store(&h->skews_changed, false);
}

void history_resume_maintenance(struct history *h) {
        CLEANUP(pruning_freep) struct pruning *p = pruning_new(h, PURPOSE_MAINTENANCE);

        if (!h->unowned && pruning_begin(h, p) == 0)
                atomic_store(&h->maintenance, maintain_what_is_left(p));
}

errint_t history_maintain(struct history *h) {
        CLEANUP(pruning_freep) struct pruning *p = pruning_new(h, PURPOSE_MAINTENANCE);

        if (h->unowned)
                return -ESTALE;
        errint_t r = pruning_begin(h, p);
        if (r == -ENOENT)
                return history_put_skews(h, p->meta.span.end.pos);
        if (r == 0)
                r = history_put_skews(h, p->meta.span.end.pos);
        if (r == 0)
                r = maintain_step(h, p, EFFORT_STEP);
        if (r == 0)
                r = pruning_end(h, p);
        return r;
}

/* The usage leaves out the rest of each unit, so only a "yes" can be taken from it. */
bool history_may_cover(struct history *h, const struct history_need *need) {
        CLEANUP(pruning_freep) struct pruning *p = pruning_new(h, PURPOSE_FULL_DISK);
        g_autoptr(GArray) extents = g_array_new(FALSE, FALSE, sizeof(struct oplog_extent));
        uint64_t stored = 0, occupied = 0;

        if (h->unowned || pruning_begin(h, p) < 0)
                return true;
        for (guint i = 0; i < p->usage.queues->len; i++)
                stored += g_array_index(p->usage.queues, struct history_queue, i).extent_bytes;
        if (need->pages)
                occupied = p->meta.bytes - MIN_OF(p->meta.bytes, stored);
        if (stored + occupied > need->missing || history_db_extents(p->home, extents) < 0)
                return true;
        for (guint i = 0; i < extents->len; i++)
                occupied += content_bytes_begun(&g_array_index(extents, struct oplog_extent, i));
        return occupied > 0 && occupied >= need->missing;
}

errint_t history_shed(struct history *h, const struct history_need *need) {
        CLEANUP(pruning_freep) struct pruning *p = pruning_new(h, PURPOSE_FULL_DISK);
        errint_t r = h->unowned ? -EBADMSG : pruning_begin(h, p);
        const uint64_t target = p->meta.bytes - MIN_OF(p->meta.bytes, need->bytes);
        const uint64_t effort = shed_efforts[need->step];
        const enum usage_measure by = need->pages ? USAGE_BY_DISK : USAGE_BY_CONTENT_FILE;
        const uint64_t before = p->meta.bytes;
        unsigned kind = QUEUE_NONE;

        p->effort_max = effort;
        /* The disk is the limit now, which lowers the allowance of bare rows. */
        p->limits.bytes = MIN_OF(p->limits.bytes, MAX_OF(before, SHED_LIMIT_MIN));
        while (r == 0 && p->meta.bytes > target && prune_may_go_on(p)) {
                struct history_queue *q = history_usage_largest(&p->usage, by);
                /* The last large versions may have been enough, or the small ones may not be. */
                if (q && !need->pages && q->key.kind != kind && p->meta.bytes < before)
                        break;
                kind = q ? q->key.kind : kind;
                if (need->pages && sweep_is_due(p))
                        r = sweep_continue(p, effort);
                else if (q)
                        r = prune_queue(p, q, p->meta.bytes - target);
                else if (p->usage.counted_to != USAGE_ALL_COUNTED)
                        r = survey_continue(p, &h->survey);
                else if (p->meta.bytes < before)
                        break;
                else
                        r = -ENODATA;
                if (q && p->meta.bytes == before) /* sparing takes no room in the journal */
                        p->effort_max = p->rows.effort + effort;
        }
        if (r == 0)
                r = pruning_end(h, p);
        return r;
}
