/* revert_prepare.h: works out what a revert has to do, and suspends pruning meanwhile
 * (store/history.h). It changes nothing in the tree. */
#pragma once

#include "revert_state.h"

/* Makes r->restoration anew. Fails if a version is missing, unless the request is partial. */
int revert_prepare(struct revert *r);
/* Lets pruning go on. */
void revert_release_hold(const struct revert *r);
