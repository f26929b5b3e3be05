/* prune.h: removes old backups, and the chunks that no remaining backup needs. */
#pragma once

#include "repo/backups.h"

enum keep_rule {
        KEEP_LAST,
        KEEP_HOURLY,
        KEEP_DAILY,
        KEEP_WEEKLY,
        KEEP_MONTHLY,
        KEEP_YEARLY,
        KEEP_RULES
};
#define KEEP_ANYWAY (1u << KEEP_RULES) /* no rule given, at a fork, or "latest" needs it */
#define KEEP_NAMED  (2u << KEEP_RULES)

/* For each tree, host and set of marks by itself: the best whole backup (repo/ranking.h) in each of
 * keep[rule] periods, in local time. An incomplete backup is kept by the same rules, but takes no
 * whole one's place. Nor does a named backup, which always stays. ret: for each backup, a bit for
 * each rule that keeps it; 0: remove it. */
void prune_decide(GArray *backups, const bool *whole, const uint64_t keep[KEEP_RULES],
                  unsigned *ret);

struct prune_result {
        GArray *backups;   /* as backups_list gives them */
        unsigned *reasons; /* as prune_decide gives them */
        bool *whole;
        uint64_t chunks, bytes;
};
void prune_result_done(struct prune_result *p);

/* The repository must be open exclusively, unless this is a dry run. */
errint_t prune(struct chunks *c, const uint64_t keep[KEEP_RULES], bool dry_run,
               struct prune_result *result);
/* Removes one index, even a damaged one. Its chunks stay until the next prune. */
errint_t prune_backup(struct repo *repo, const struct backup *b);
