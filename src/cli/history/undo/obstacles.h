/* obstacles.h: the changes that are in the way of an undo of one or several others (parts.h).
 *
 * A change is in the way if it has touched a path after the state to which that path would return,
 * so that its work would be lost. No I/O. */
#pragma once

#include "history/list/recent.h"

enum obstacle_rule {
        /* For an answer to the list. Changes that cancel each other out are not in the way, and
         * neither is one that has restored that state already. */
        OBSTACLES_LOST_WORK,
        /* For scripts, and for a change that is not from the list: those count too. But what came
         * after a chosen change is left to range_changed_since, which compares states. */
        OBSTACLES_ANY_MEANWHILE,
};

/* The rows of those changes that would be taken back, oldest first. Unref the array. */
GPtrArray *obstacles_find(const struct recent *r, const GPtrArray *parts, enum obstacle_rule rule);
