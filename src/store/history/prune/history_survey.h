/* history_survey.h (private to store): counts the stored versions into their queues, after an older
 * release has written the tables or the record of their usage was lost.
 *
 * It goes through the versions in the order of their ids, and stores its progress. A version
 * without a label needs its path, which only a pass over all paths can find. So each such pass
 * collects the paths of as many of the next versions as fit into a few MiB.
 *
 * The caller holds home_lock, and has begun a transaction. */
#pragma once

#include "base/base.h"

struct pruning;
struct survey; /* the paths of one pass; they stay valid across transactions, also failed ones */
void survey_free(struct survey *s);

/* Does some of that work. *survey begins as NULL, and is NULL again at the end. */
errint_t survey_continue(struct pruning *p, struct survey **survey);
