/* scope.h (private to admin): the paths and the time that a member of the control group may see,
 * and the words in which the rest is refused. core/delegation.h decides. Any thread. */
#pragma once

#include "core/delegation.h"
#include "ctl/server.h"
#include "fs/fs.h"
#include "store/history.h"

struct scope;
/* Takes the state's lock. `history` may be NULL; nothing of the past is visible then. */
struct scope *scope_new(struct shared_state *state, struct history *history, uint32_t uid);
void scope_free(struct scope *s);
DEFINE_FREEP(scope_free, struct scope)

const struct delegation *scope_delegation(const struct scope *s);
/* Since when the user may see that grant's paths. False: it is not in force, or not yet known. */
bool scope_grant_start(const struct scope *s, size_t grant, struct history_mark *ret);
/* Whether the user may see what the operation at that position did to the path. */
bool scope_shows(const struct scope *s, const char *path, size_t len, struct position pos);
/* Ask this after reading anything for the user. If not, root has changed a grant meanwhile, and
 * what was read must be withheld. */
bool scope_still_holds(const struct scope *s);

/* The files go first, because a change of that rule would give them to the user. */
#define SCOPE_DIVIDED_REMEDY                                                                       \
        "move such files out of the directory, and then make that rule match only outside it"

/* Answers the call. If a rule is missing, it names one for `directory`, but only if
 * delegation_is_vacant says that this would take nothing from anybody. Takes the state's lock. */
void scope_refuse(struct ctl_call *c, struct shared_state *state, const struct delegation *d,
                  const char *path, const char *directory, struct judgement judgement);
/* The same for a caller that has the tree. */
void scope_refuse_in(struct ctl_call *c, const struct tree *tree, const struct delegation *d,
                     const char *path, const char *directory, struct judgement judgement);
