#include "base/invariant.h"

/* Nothing else may be defined in this file: see the header. */
#ifdef COTERIE_SANITIZED
const bool invariants_are_checked = true;
#else
const bool invariants_are_checked = false;
#endif
