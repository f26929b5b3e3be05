/* rule_grant.h: finds the grants (core/delegation.h) among the rules. Private to core. */
#pragma once

#include "core/delegation.h"
#include "rule_set.h"

/* The one path that a pattern matches, to be given to g_free; NULL if there are others. */
char *grant_only_path(const struct rule_pattern *p);
/* The top that pattern `index` hands over, to be given to g_free; NULL if it is no grant. */
char *grant_top(const struct rule_set *set, unsigned index);
/* Takes `top`, which pattern `index` of the tree's rules has given. */
struct grant grant_examine(const struct tree *t, unsigned index, char *top);
/* Whether the pattern can match at, above or below the top. */
bool grant_is_concerned(const char *top, const struct rule_pattern *p);
/* Whether these forced values let that user own, read and write a path. */
bool grant_is_owners(struct rule_forced forced, uint32_t uid);
/* Whether pattern `index` can keep a path below the top from that user. */
bool grant_is_divided_by(const struct rule_set *set, unsigned index, const char *top, uint32_t uid);
/* After any operation: if it may have changed a stamp, puts all into its list of versions. */
void grants_after_apply(struct apply *a);

static inline uint32_t grant_owner(const struct rule_set *set, unsigned index) {
        return set->lines[set->patterns[index].line].forced.uid;
}

/* hand_over.c. The rules that a rule_op would leave, to be given to free(); NULL if there would be
 * none. A NULL change leaves them as they are. -E2BIG, -ENOMEM. */
errint_t hand_over_rules_after(const struct tree *t, const struct op *change,
                               struct rule_set **ret);
uint32_t hand_over_taken_from(const struct rule_set *set, const char *path); /* see rule_shape.h */
bool hand_over_path_within(const char *path, const char *top); /* it is the top, or below it */

/* delegation.c: the rules that it has judged by; NULL if there are none. */
const struct rule_set *delegation_rules(const struct delegation *d);
