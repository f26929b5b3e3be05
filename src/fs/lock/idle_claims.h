/* idle_claims.h: the files whose mapping claim this node keeps although it has closed them, so
 * that opening them again costs no operation. mapping.h says when such a claim is released.
 *
 * Private to fs. Any thread; its lock is a leaf. Add and take an inode under its node's lock. */
#pragma once

#include "base/base.h"

#define IDLE_CLAIMS_MAX   64u
#define IDLE_CLAIMS_SHARE 1024u /* they count as locks: a node keeps at most locks_max / this */

struct idle_claims;
struct idle_claims *idle_claims_new(void);
void idle_claims_free(struct idle_claims *c);

void idle_claims_add(struct idle_claims *c, uint64_t ino);
/* Removes the inode. False: it was not listed. */
bool idle_claims_take(struct idle_claims *c, uint64_t ino);
/* The inode that has been idle the longest, if more than `keep` are listed; otherwise 0. */
uint64_t idle_claims_surplus(struct idle_claims *c, size_t keep);
