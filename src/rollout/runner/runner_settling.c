/* runner_settling.c: see runner_private.h.
 *
 * A rollout begins when the content of the paths has stayed the same for `settle`, or when the
 * same files have kept changing for too long. While further files join them, it may be a deployment
 * that is half done.
 *
 * A write that leaves the content as it is can mean two things. After a
 * pause of `settle`, it is a request to try again, as by touch(1). Sooner than that, it is taken
 * for the work of a program that rewrites its files all the time, and all that was known of the
 * former change holds for the new one. */
#include "runner_private.h"

#define OVERDUE_MIN_MS UINT64_C(30000)
#define OVERDUE_FACTOR 5U /* times `settle` */
#define DOUBLINGS_MAX  7U

static uint64_t longest_wait_ms(const struct runner *r) {
        return MAX_OF(OVERDUE_MIN_MS, r->definition->settle_ms * OVERDUE_FACTOR)
               << MIN_OF(r->settling.failed_turns, DOUBLINGS_MAX);
}

bool runner_is_overdue(const struct runner *r) {
        const struct settling *s = &r->settling;

        return s->pending_ms &&
               s->changed_ms >= MAX_OF(s->pending_ms, s->spread_ms) + longest_wait_ms(r);
}

bool runner_is_reverted(const struct runner *r) {
        const struct report_revert *revert = &r->report.revert;

        return revert->after[0] && strcmp(revert->paths.list, r->report.paths.list) == 0 &&
               revert_stands(revert, runner_tree(r));
}

static void note_rewrite(struct runner *r, const char *change) {
        struct report *report = &r->report;
        char *const digests[] = {report->failure.change, report->failure.after,
                                 report->revert.after, r->taken_back, r->pardoned};

        for (size_t i = 0; i < ARRAY_LEN(digests); i++)
                if (strcmp(digests[i], report->change) == 0)
                        report_copy_text(digests[i], STATE_TEXT, change);
        REPORT_SET(report->change, change);
        r->settling.written_ms = runner_now(r);
}

static void note_touch(struct runner *r, const char *change) {
        /* The other nodes need a moment to let go of the failure too. */
        if (r->facts.blocked)
                r->settling.changed_ms = runner_now(r);
        runner_learn(r, EVENT_CHANGED);
        r->retry = (struct runner_retry){0};
        REPORT_SET(r->report.change, change);
        r->settling.written_ms = runner_now(r);
}

static void note_new_content(struct runner *r, const struct paths_digests *now) {
        struct settling *s = &r->settling;
        const bool resumes = !s->changed_ms && strcmp(now->change, r->report.change) == 0;

        if (!s->pending_ms || runner_now(r) - s->changed_ms >= longest_wait_ms(r)) {
                s->pending_ms = runner_now(r);
                s->pending_at = r->sight->position;
        }
        s->changed_ms = s->written_ms = runner_now(r);
        REPORT_SET(s->state, now->state);
        REPORT_SET(r->report.change, now->change);
        runner_learn(r, EVENT_CHANGED);
        r->report.standing.tried = resumes && r->report.loaded.state[0]; /* by the last runner */
        r->retry = (struct runner_retry){0};
        r->good_is_known = false;
}

/* A rewrite can come between a revert and the next look. */
static void recognize_revert(struct report *report, const struct paths_digests *now) {
        if (report->revert.state[0] && strcmp(report->revert.state, now->state) == 0) {
                REPORT_SET(report->revert.after, now->change);
                REPORT_SET(report->failure.after, now->change);
        }
        report->revert.state[0] = '\0';
}

bool runner_observe(struct runner *r) {
        const struct paths_digests now = *r->host->read(r->ctx, &r->sight->paths);
        const struct settling *s = &r->settling;
        const bool differs = !s->changed_ms || !now.state[0] || strcmp(now.state, s->state) != 0 ||
                             strcmp(r->report.paths.list, r->sight->paths.list) != 0;

        r->report.paths = r->sight->paths;
        r->report.checked = r->sight->checked;
        r->settling.is_secret = r->sight->is_secret || now.is_secret;
        r->settling.spread_ms = now.spread_ms;
        recognize_revert(&r->report, &now);
        if (differs)
                note_new_content(r, &now);
        else if (strcmp(now.change, r->report.change) == 0)
                return false;
        else if (runner_now(r) - s->written_ms < r->definition->settle_ms)
                note_rewrite(r, now.change);
        else
                note_touch(r, now.change);
        return differs;
}

bool runner_has_settled(const struct runner *r, bool differs) {
        if (runner_is_overdue(r))
                return r->settling.state[0];
        return !differs && (runner_is_reverted(r) ||
                            runner_now(r) - r->settling.changed_ms >= r->definition->settle_ms);
}

bool runner_is_unchanged(struct runner *r) {
        r->host->read_again(r->ctx);
        const struct paths_digests now = *r->host->read(r->ctx, &r->report.paths);

        if (!now.state[0] || strcmp(now.state, r->settling.state) != 0)
                return false;
        if (strcmp(now.change, r->report.change) != 0)
                note_rewrite(r, now.change);
        return true;
}

bool runner_has_spread(struct runner *r) {
        r->host->read_again(r->ctx);
        return r->host->read(r->ctx, &r->report.paths)->spread_ms > r->settling.spread_ms;
}
