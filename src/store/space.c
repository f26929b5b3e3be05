/* space.c: see space.h. */
#include "space.h"

#include "home/home.h"
#include "oplog/oplog.h"

#define ROOM_NOTICED (1 * MIB) /* free space moves by less all the time */

static bool log_has_less_than(const struct space_gauges *g, uint64_t bytes) {
        return !g->other_half_free && g->log_used + bytes > g->half_size;
}

static bool log_is_short(const struct space_gauges *g) {
        return log_has_less_than(g, (2 * g->record_max) + (g->half_size / 8));
}

static bool log_is_spent(const struct space_gauges *g) {
        return log_has_less_than(g, 2 * g->record_max);
}

/* The last record may follow a barrier, which begins a new page. */
static bool log_is_full(const struct space *space, const struct space_gauges *g) {
        if (!space->checkpoint_failed)
                return log_is_short(g);
        return log_has_less_than(g, g->record_max + OPLOG_PAGE);
}

/* Another program may have had the disk just when pruning was tried. */
static bool may_settle_again(const struct shortage *shortage, const struct space_gauges *g) {
        return shortage->crowded && g->fs_free >= shortage->crowded_free + ROOM_NOTICED;
}

static enum space_admission admission(const struct space *space, const struct space_gauges *g) {
        if (space->rescue_failed)
                return ADMIT_NOTHING;
        if (space->checkpoint_failed && log_is_spent(g))
                return ADMIT_BEGUN;
        if (g->has_ballast)
                return ADMIT_WRITES;
        if (space->checkpoint_failed && log_is_short(g))
                return ADMIT_DELETIONS;
        if (space->shortage.crowded && !may_settle_again(&space->shortage, g))
                return ADMIT_DELETIONS;
        if (g->fs_free < g->headroom / 2)
                return ADMIT_DELETIONS;
        return ADMIT_WRITES;
}

/* Another program may take what the filesystem is given, so the last of it must have appeared.
 * That program may have stopped, so there is one more try when the log runs short. */
static bool may_prune(const struct shortage *shortage, const struct space_gauges *g) {
        return g->own_room >= shortage->expected || (log_is_short(g) && !shortage->log_was_short);
}

/* Each entry may add a page to the journal, which gets a sixteenth of the ballast's room. */
static bool has_many_entries(const struct space_gauges *g) {
        return g->dirty_entries > 2 * g->half_size / 16 / HOME_PAGE_SIZE;
}

struct space_verdict space_judge(const struct space *space, const struct space_gauges *g) {
        const bool works = !space->checkpoint_failed;
        const bool scarce = !g->has_ballast || space->tight;

        return (struct space_verdict){
                .admits = admission(space, g),
                .log_is_short = log_is_short(g),
                .log_is_full = log_is_full(space, g),
                .may_divert = works && !space->rescue_failed && !scarce,
                .may_prune = may_prune(&space->shortage, g),
                .may_settle_again = may_settle_again(&space->shortage, g),
                .checkpoints_work = works,
                .may_checkpoint = works || g->log_used >= space->retry_used,
                .frees_extents = space->refused || (works && scarce),
                .stores_any_change =
                        (space->refused && !g->has_ballast) || (works && space->shortage.crowded),
                .outgrows_room = works && !g->has_ballast && has_many_entries(g),
        };
}

void space_write_begins(struct space *space) {
        if (!space->refused)
                space->tight = false;
}

void space_reservation_refused(struct space *space) {
        space->refused = true;
        space->tight = true;
}

static void forget_rescue(struct space *space) {
        space->rescue_failed = false;
        space->rescue_bytes = 0;
}

void space_checkpoint_failed(struct space *space, const struct space_gauges *g) {
        forget_rescue(space);
        space->checkpoint_failed = true;
        space->refused = false;
        space->retry_used =
                MIN_OF(g->log_used + (g->half_size / 16), g->half_size - (2 * g->record_max));
}

void space_rescue_failed(struct space *space, uint64_t content_bytes) {
        space->rescue_failed = true;
        space->rescue_bytes = content_bytes;
}

void space_failed_otherwise(struct space *space) {
        forget_rescue(space);
}

void space_checkpoint_succeeded(struct space *space) {
        forget_rescue(space);
        space->checkpoint_failed = false;
        space->refused = false;
}

void space_checkpoint_is_owed(struct space *space) {
        space->checkpoint_failed = true;
        space->retry_used = 0;
}

void space_ballast_made(struct space *space) {
        space->checkpoint_failed = false; /* one may try again */
        space->shortage = (struct shortage){0};
}
