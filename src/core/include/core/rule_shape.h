/* rule_shape.h: tells a client what the path rules will make of a transaction's entry. Pure. */
#pragma once

#include "core/txn.h"

struct tree;
struct rule_shaper;
struct rule_shaper *rule_shaper_new(void);
struct rule_shaper *rule_shaper_of_tree(const struct tree *t); /* with a copy of its rules */
void rule_shaper_free(struct rule_shaper *s);
DEFINE_FREEP(rule_shaper_free, struct rule_shaper)

errint_t rule_shaper_add(struct rule_shaper *s, const char *name, const char *text);
/* Forces the owner and mode, and drops ACLs, as apply will. The node's xattrs may then point into
 * the shaper, until the next call. */
errint_t rule_shape(struct rule_shaper *s, const char *path, struct txn_node *node);
bool rule_shaper_allows_type(const struct rule_shaper *s, const char *path, uint32_t mode);
/* Whether a `unique` line covers an entry of that type there; whether one line covers both. */
bool rule_shaper_is_unique(const struct rule_shaper *s, const char *path, uint32_t mode);
bool rule_shaper_share_unique(const struct rule_shaper *s, const char *path, uint32_t mode,
                              const char *other, uint32_t other_mode);
/* Whether the rule of that name can match at, above or below the path. */
bool rule_shaper_concerns(const struct rule_shaper *s, const char *name, const char *path);
bool rule_shaper_has_modes(const struct rule_shaper *s);
/* The user from whom that path is still being taken back (core/hand_over.h), or 0. */
uint32_t rule_shaper_taken_from(const struct rule_shaper *s, const char *path);
/* Whether the path is in a directory that a rule hands over to that user, if a member. */
bool rule_shaper_hands_over(const struct rule_shaper *s, const char *path, uint32_t uid);
bool rule_shaper_has_locks(const struct rule_shaper *s);
/* Whether a directory at that path is a lock. */
bool rule_shaper_is_lock(const struct rule_shaper *s, const char *path);
