/* invariant.h: assertions that only the tests evaluate.
 *
 * A failed assertion ends the daemon, so a check that users do not need for the safety of their
 * data belongs here, and not in PRE or POST. The sanitizer builds, the unit tests and the simulator
 * evaluate these checks. Other programs never do, and link-time optimization removes them from the
 * daemons of the packages.
 *
 * The switch is a constant in an object of its own, so that the simulator can link the same
 * libraries as the daemon. A test program that defines it as true replaces that object. */
#pragma once

#include "base/base.h"

/* Test it before a function that does nothing but check. */
extern const bool invariants_are_checked;

/* The condition must have no side effects. */
#define INVARIANT(cond)                                                                            \
        ((!invariants_are_checked || (cond))                                                       \
                 ? (void)0                                                                         \
                 : base_assert_fail("invariant", #cond, __FILE__, __LINE__))
