/* rule_users.h (private to admin): applies core/hand_over.h to the members of the control group,
 * and words the results. Functions that take a tree need it locked. Give strings to g_free. */
#pragma once

#include "admin/settings.h"
#include "core/hand_over.h"

#include <jansson.h>

/* To whom a rule can hand a directory over; see RULE_USAGE. */
struct rule_users {
        bool has_group;
        bool takes_from_all;
        const char *outsiders; /* uids and commas; borrowed */
};
struct rule_users rule_users_of(struct mount_settings *settings);
bool rule_users_take_word(struct rule_users *users, const char *word); /* false: not one of ours */

/* Why the change must be refused; else NULL. */
char *rule_users_refusal(struct rule_users users, const struct tree *t, const struct op *change);
/* The directories (struct hand_over) to take back with the change. The first *ret_marked are only
 * left over from an earlier one. */
GPtrArray *rule_users_taken(struct rule_users users, const struct tree *t, const struct op *change,
                            const char *rule, guint *ret_marked);
json_t *rule_users_faults(struct rule_users users, const struct tree *t);
char *rule_users_describe(const struct hand_over *h); /* the directory "/a" of user 7 */
