/* obstacles.h: the changes that are in the way of an undo of several others (parts.h).
 *
 * A change is in the way if it has touched a path after the state to which that path would return,
 * so that its work would be lost. Changes that cancel each other out are not, and neither is one
 * that has restored that state already. No I/O. */
#pragma once

#include "history/list/recent.h"

/* For each such change, oldest first, one struct row of it that would be lost. Unref the array. */
GPtrArray *obstacles_find(const struct recent *r, const GPtrArray *parts);
