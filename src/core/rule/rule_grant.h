/* rule_grant.h: finds the grants (core/delegation.h) among the rules. Private to core. */
#pragma once

#include "core/delegation.h"
#include "rule_set.h"

/* The top that pattern `index` hands over, to be given to g_free; NULL if it is no grant. */
char *grant_top(const struct rule_set *set, unsigned index);
/* Takes `top`, which pattern `index` of the tree's rules has given. */
struct grant grant_examine(const struct tree *t, unsigned index, char *top);
/* Whether the pattern can match at, above or below the top. */
bool grant_is_concerned(const char *top, const struct rule_pattern *p);
/* After any operation: if it may have changed a stamp, puts all into its list of versions. */
void grants_after_apply(struct apply *a);

static inline uint32_t grant_owner(const struct rule_set *set, unsigned index) {
        return set->lines[set->patterns[index].line].forced.uid;
}

/* delegation.c: the rules that it has judged by; NULL if there are none. */
const struct rule_set *delegation_rules(const struct delegation *d);
